/**
 * The leader of strong keys. It runs Paxos-style promise and accept phases for a linearizable register: a term is a
 * ballot, and one promise covers all keys of a group.
 *
 *   promise  take a term, or go on with the one that a majority has promised; where our copy is of an earlier term, a
 *            majority shows its copies, and the latest of them is what the key holds
 *   decide   condition and clock, in the turn in which that is known
 *   accept   in our own log and at the other owners at once; it is done when a majority has it on disk
 *
 * A version that was stored and not done may still be the truth: the leader of the next term finds it, or it is gone
 * for good. Nobody is told of it before a later version that holds it is done: a *confirmation* writes the same value
 * once more. There are no heartbeats: the next request replaces a leader that is not there.
 */
import { assert } from "../../base/assert.ts";
import { HutchError } from "../../base/errors.ts";
import { isDead } from "../../causality/distinct.ts";
import { hlcOfWallMs } from "../../causality/hlc.ts";
import { type Payload, tombstone } from "../../causality/payload.ts";
import { type Dotted, copyPayload } from "../../causality/record.ts";
import {
  type Mark,
  RETRIES_MIN,
  TERM_STEPS,
  marked,
  markOf,
  termOf,
  unmarked,
} from "../../causality/timeline.ts";
import type { NodeId } from "../../gossip/member.ts";
import { type OwnerSets, isMajority } from "../../quorum/agreement.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { LocalNode } from "../node/local-node.ts";
import { type Heard, StrongOwners } from "./owners.ts";
import { StrongCopy, encodedSingle } from "./strong-copy.ts";
import { YES } from "./strong-messages.ts";

/** A key that this node is to lead for one request, with its owners in each active layout. */
export interface LedKey {
  readonly place: KeyPlace;
  readonly sets: OwnerSets;
  readonly deadlineMonoMs: number;
}

/** A term that is this node's. */
export interface Lead {
  readonly term: number;
  /** Versions that it has given out. */
  count: number;
  /** The time of the latest version from an earlier term whose record may have archived retries; 0 for none. */
  inheritedHlc: number;
}

/** What a majority has shown that has promised the term. */
interface Shown {
  readonly lead: Lead;
  /** `undefined` where nobody has a copy. */
  readonly latest: Dotted | undefined;
}

export interface Stored {
  readonly single: Dotted;
  /** Owners that have it on disk. */
  readonly acks: number;
  /** A majority has. */
  readonly isDone: boolean;
}

const TRIES_MAX = 5;
const PAUSE_MS = 10;
const PAUSE_SPREAD_MS = 40;
/** New terms begin so far behind the clock, so that those after them are not ahead of it. */
const LAG_MS_MAX = 60_000;
/** Counters follow the clock as far as the collection of deletions wants it: these parts of gc-delay. */
const GC_SHARE_LAG = 8;
const GC_SHARE_TERM = 4;

export class Leader {
  /** Terms taken, and values written again to make sure of them. */
  readonly counters = { terms: 0, confirmations: 0 };
  private readonly node: LocalNode;
  private readonly copies: StrongCopy;
  private readonly owners: StrongOwners;
  /** By group; at most one for each that this node owns, as in the next two. */
  private readonly leads = new Map<number, Lead>();
  /** Terms that are being taken: of several requests one does it. */
  private readonly taking = new Map<number, Promise<unknown>>();
  /** The highest term that others have promised to others. */
  private readonly heard = new Map<number, number>();

  constructor(copies: StrongCopy, owners: StrongOwners) {
    this.node = copies.node;
    this.copies = copies;
    this.owners = owners;
  }

  /**
   * Leads the key, and knows what it holds. `decide` is called in the turn in which both are certain, and stores by
   * `store` before its first `await`. Throws `unavailable` where no majority lets this node lead.
   */
  async lead<T>(
    key: LedKey,
    decide: (lead: Lead, held: Dotted | undefined) => T | Promise<T>,
  ): Promise<T> {
    const { clock, random } = this.node;
    const { place, deadlineMonoMs } = key;
    const group = this.copies.groupOf(place);
    for (let attempt = 0; attempt < TRIES_MAX && clock.monoMs() < deadlineMonoMs; attempt++) {
      const lead = this.leadOf(group);
      const held = this.copies.read(place).single;
      if (lead !== undefined && held !== undefined && termOf(held.counter) === lead.term)
        return decide(lead, held);
      const others = lead === undefined ? this.taking.get(group) : undefined;
      if (others !== undefined) {
        await others;
        continue;
      }
      const shown =
        lead === undefined ? await this.takeTerm(group, key) : await this.askOwners(key, lead);
      // Others may have gone on with the key, or with the term, since it was shown, and nobody may wait any more.
      const isInTime = clock.monoMs() < deadlineMonoMs;
      if (shown !== undefined && isInTime && this.leadOf(group) === shown.lead) {
        const latest = later(shown.latest, this.copies.read(place).single);
        const term = termOf(latest?.counter ?? 0);
        if (term <= shown.lead.term) {
          if (latest !== undefined) inherit(shown.lead, latest);
          return decide(shown.lead, latest);
        }
        // A hint or a repair has brought a version of a later term, whose promise this node has missed.
        this.leads.delete(group);
      }
      await clock.sleep(PAUSE_MS + (random.u32() % PAUSE_SPREAD_MS));
    }
    throw noMajority();
  }

  /** A term is over when this node has promised a later one, and before its counters are used up or lag too much. */
  private leadOf(group: number): Lead | undefined {
    const lead = this.leads.get(group);
    if (lead === undefined) return undefined;
    const { term, node } = this.node.terms.of(group);
    const { gcDelayMs } = this.node.config;
    const isSpent =
      lead.count >= TERM_STEPS - 1 || lead.term < this.termAgo(gcDelayMs / GC_SHARE_TERM);
    if (term === lead.term && node === this.node.id && !isSpent) return lead;
    this.leads.delete(group);
    return undefined;
  }

  private termAgo(ms: number): number {
    return termOf(hlcOfWallMs(this.node.nowMs() - ms));
  }

  private takeTerm(group: number, key: LedKey): Promise<Shown | undefined> {
    const taking = this.beginTerm(group, key);
    const ended = taking.then(
      () => this.taking.delete(group),
      () => this.taking.delete(group),
    );
    this.taking.set(group, ended);
    return taking;
  }

  /** It begins with the promise of this node itself, which comes last, and once. */
  private async beginTerm(group: number, key: LedKey): Promise<Shown | undefined> {
    const { place } = key;
    const { silence } = this.copies;
    if (silence !== undefined || !this.node.isOwner(place)) throw noMajority(silence);
    const lagMs = Math.min(LAG_MS_MAX, this.node.config.gcDelayMs / GC_SHARE_LAG);
    const known = Math.max(
      this.node.terms.of(group).term,
      termOf(this.copies.read(place).single?.counter ?? 0),
      this.heard.get(group) ?? 0,
    );
    const lead: Lead = {
      term: Math.max(known + 1, this.termAgo(lagMs)),
      count: 0,
      inheritedHlc: 0,
    };
    const shown = await this.askOwners(key, lead);
    if (shown === undefined || this.node.terms.of(group).term >= lead.term) return undefined;
    const { isYes } = await this.copies.promise(place, lead.term, this.node.id);
    if (!isYes || this.node.terms.of(group).term !== lead.term) return undefined;
    this.leads.set(group, lead);
    this.counters.terms++;
    this.node.logger.debug("strong_term_begun", {
      group,
      term: lead.term,
      bucket: place.bucket.name,
    });
    return shown;
  }

  /** `undefined` where no majority promises the term, this node's own promise taken as given. */
  private async askOwners(
    { place, sets, deadlineMonoMs }: LedKey,
    lead: Lead,
  ): Promise<Shown | undefined> {
    const { id } = this.node;
    const group = this.copies.groupOf(place);
    const { internalKey } = place;
    const question = { kind: "promise", term: lead.term, internalKey } as const;
    const isEnough = (heard: Heard): boolean =>
      isMajority(sets, (owner) => owner === id || heard.get(owner)?.isYes === true);
    const heard = await this.owners.ask(question, holdersOf(sets), isEnough, deadlineMonoMs);
    let latest: Dotted | undefined;
    for (const { isYes, record } of heard.values())
      if (isYes && record !== undefined)
        latest = later(latest, this.copies.versionIn(place, record));
    this.learn(group, lead, heard);
    return isEnough(heard) ? { lead, latest } : undefined;
  }

  /** Owners that have promised a later term have ended this one. */
  private learn(group: number, lead: Lead, heard: Heard): void {
    for (const { isYes, promised } of heard.values()) {
      if (isYes || promised.term <= lead.term) continue;
      this.heard.set(group, Math.max(promised.term, this.heard.get(group) ?? 0));
      if (this.leads.get(group) === lead) this.leads.delete(group);
    }
  }

  /**
   * The next version of the key, here and at the other owners. To be called in the turn of `decide`; throws where
   * nothing was stored.
   */
  store(
    { place, sets, deadlineMonoMs }: LedKey,
    lead: Lead,
    payload: Payload,
    markFor: (counter: number) => Mark,
  ): Promise<Stored> {
    const { internalKey } = place;
    const group = this.copies.groupOf(place);
    const counter = lead.term * TERM_STEPS + lead.count + 1;
    const actor = this.copies.actorOf(place);
    const single = { actor, counter, payload: marked(payload, counter, markFor(counter)) };
    const record = encodedSingle(single);
    const held = this.copies.read(place);
    assert(termOf(counter) === lead.term, "a counter stays within its term");
    assert(counter > held.counter, "a leader's version is later than its own copy");
    const durable = this.copies.store(place, held, record, undefined);
    lead.count++;
    // What the others were sent is not here any more: no counter may come twice.
    const own = durable.then(
      () => YES,
      (thrown: unknown) => {
        if (this.leads.get(group) === lead) this.leads.delete(group);
        throw thrown;
      },
    );
    const question = { kind: "accept", internalKey, record } as const;
    const hasIt = (heard: Heard) => (owner: NodeId) => heard.get(owner)?.isYes === true;
    const isEnough = (heard: Heard): boolean => isMajority(sets, hasIt(heard));
    const missed = (owner: NodeId): void =>
      this.node.events.unacknowledged.tell({ owner, internalKey });
    return this.owners
      .ask(question, holdersOf(sets), isEnough, deadlineMonoMs, own, missed)
      .then((heard) => {
        this.learn(group, lead, heard);
        const acks = sets[0]!.filter(hasIt(heard)).length;
        return { single, acks, isDone: isEnough(heard) };
      });
  }

  /** Writes what the key holds once more, or its end where that has come. In the turn of `decide`. */
  confirm(key: LedKey, lead: Lead, held: Dotted): Promise<Stored> {
    this.counters.confirmations++;
    const { edition, retries } = markOf(held);
    const payload = copyPayload(unmarked(held.payload));
    if (payload.isTombstone || !isDead(payload, this.node.nowMs()))
      return this.store(key, lead, payload, () => ({ edition, retries }));
    const end = tombstone(this.node.tick());
    return this.store(key, lead, end, (counter) => ({ edition: counter, retries }));
  }

  /** What the key holds, for certain; `undefined` where nobody has anything of it. */
  async settle(key: LedKey): Promise<Stored | undefined> {
    // A term may be over without our knowing it: the next one makes sure of the same value.
    for (let attempt = 0; attempt < TRIES_MAX; attempt++) {
      const stored = await this.lead(key, (lead, held) => held && this.confirm(key, lead, held));
      if (stored === undefined || stored.isDone) return stored;
    }
    throw noMajority();
  }
}

/** Everybody who owns the key in some layout. */
export function holdersOf(sets: OwnerSets): readonly NodeId[] {
  return sets.length === 1 ? sets[0]! : [...new Set(sets.flat())];
}

function inherit(lead: Lead, version: Dotted): void {
  if (termOf(version.counter) < lead.term && markOf(version).retries.length >= RETRIES_MIN)
    lead.inheritedHlc = Math.max(lead.inheritedHlc, version.payload.hlc);
}

function later(a: Dotted | undefined, b: Dotted | undefined): Dotted | undefined {
  return (a?.counter ?? 0) >= (b?.counter ?? 0) ? a : b;
}

export function noMajority(silence?: string): HutchError {
  const why = silence ?? "a majority of its owners does not answer";
  return new HutchError("unavailable", `Cannot decide on the strong key: ${why}`);
}
