/**
 * The leader of strong keys. It runs Paxos-style promise and accept phases for a linearizable register: a term is a
 * ballot, and one promise covers all keys of a group.
 *
 *   promise  Start a term, or continue the one that a majority has promised. If the local version is from an earlier
 *            term, a majority sends its versions, and the latest one is the state of the key. A leader that is up to
 *            date skips this phase (`up-to-date.ts`).
 *   decide   Evaluate the condition and the expiry, in the event loop turn in which the state is known.
 *   accept   Write to the local log and to the other replicas in parallel. The write is committed when a majority has
 *            it on disk.
 *
 * A version that was stored but not committed may still win: the leader of the next term either finds it, or it is lost
 * permanently. No client sees it before a later version that holds it is committed, so a *confirmation* writes the same
 * value again. There are no heartbeats, and the next request replaces a failed leader.
 *
 * Invariant: a version is sent only after the local store has applied it. Within a term the leader decides on its own
 * copy, so a version that other replicas hold and that copy lacks would be overwritten unseen.
 *
 * Invariant: every response follows a round, because only a round notices a later term. A decision that proposes no
 * version, because its key is absent, therefore needs the promise phase.
 *
 * A confirmation keeps the ETag, the context and the fencing token of the value. Clocks do not order writes, but
 * tombstone collection needs terms that roughly follow the clock, so a term lasts about a quarter of `gc-delay`.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import { touchedPayload } from "../../../causality/touch.ts";
import { hasExpired } from "../../../causality/expired.ts";
import { hlcOfWallMs, wallMsOfHlc } from "../../../causality/hlc.ts";
import { type Payload, tombstone } from "../../../causality/payload.ts";
import { type Dotted, copyPayload } from "../../../causality/record.ts";
import {
  type Mark,
  RETRIES_MIN,
  TERM_STEPS,
  marked,
  markOf,
  termOf,
  unmarked,
} from "../../../causality/timeline.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type OwnerSets, isMajority } from "../../../quorum/agreement.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { Signal } from "../../local/node/node-events.ts";
import type { SharedBatch } from "../../local/replica/shared-batch.ts";
import type { StrongOwners } from "./owners.ts";
import { type Heard, Round, type Tally } from "./round.ts";
import { type Copy, type StrongCopy, pooledSingle } from "./strong-copy.ts";
import { type StrongQuestion, YES } from "./strong-messages.ts";
import { UpToDate } from "./up-to-date.ts";

/** A key that this node leads for one request, with its replicas in each active layout. */
export interface LedKey {
  readonly place: KeyPlace;
  readonly sets: OwnerSets;
  readonly deadlineMonoMs: number;
}

/** A term in which this node is the leader. */
export interface Lead {
  readonly term: number;
  /** `Terms.epoch` when the term began. After a loss, `count` and the local versions may be out of date. */
  readonly epoch: number;
  /** The number of versions that it has assigned in the term. */
  count: number;
  /** The time of the latest version from an earlier term whose record may have archived retries; 0 for none. */
  inheritedHlc: number;
}

/** The result of the promise phase. */
interface Shown {
  readonly lead: Lead;
  /** `undefined` if no replica has a version. */
  readonly latest: Dotted | undefined;
}

/** The state on which the leader decides. It is valid until the next `await`, and for one proposal. */
export interface Basis {
  readonly key: LedKey;
  readonly lead: Lead;
  /** The latest version of the key; `undefined` if no replica has one. */
  readonly held: Dotted | undefined;
  /** The local copy, which may be older. */
  readonly copy: Copy;
  /** The batch for the next version, unless it needs one of its own. */
  readonly shared: SharedBatch | undefined;
}

/** A version that has its counter, and has not been sent yet. */
export interface Proposal {
  readonly key: LedKey;
  readonly lead: Lead;
  readonly single: Dotted;
  readonly record: Uint8Array;
  readonly shared: SharedBatch | undefined;
  /** Settles when the version is on the local disk. */
  readonly durable: Promise<void>;
}

export interface Stored {
  readonly single: Dotted;
  readonly record: Uint8Array;
  /** The number of replicas that have the version on disk. */
  readonly acks: number;
  /** True if a majority has it, so that it is committed. */
  readonly isDone: boolean;
}

const TRIES_MAX = 5;
const PAUSE_MS = 10;
const PAUSE_SPREAD_MS = 40;
/** A new term starts this far behind the clock, so that the following terms are not ahead of the clock. */
const LAG_MS_MAX = 60_000;
/**
 * Counters follow the clock as closely as tombstone collection requires. The limits are these fractions of gc-delay.
 */
const GC_SHARE_LAG = 8;
const GC_SHARE_TERM = 4;

export class Leader {
  /** The number of terms started, of promise phases, and of confirmations. */
  readonly counters = { terms: 0, promisePhases: 0, confirmations: 0 };
  /** For the simulator, which checks each copy of an earlier term that a leader trusts against the commits. */
  readonly trustsCopy = new Signal<Basis>();
  readonly hasCommitted = new Signal<Proposal>();
  private readonly node: LocalNode;
  private readonly copies: StrongCopy;
  private readonly owners: StrongOwners;
  /** By group. This map and the next two have at most one entry for each group that this node replicates. */
  private readonly leads = new Map<number, Lead>();
  /** Terms that are being started. Concurrent requests share one attempt. */
  private readonly taking = new Map<number, Promise<unknown>>();
  /** The highest term that other replicas have promised to other leaders. */
  private readonly heard = new Map<number, number>();
  readonly #upToDate: UpToDate<Lead>;

  constructor(copies: StrongCopy, owners: StrongOwners) {
    this.node = copies.node;
    this.copies = copies;
    this.owners = owners;
    this.#upToDate = new UpToDate(copies, owners);
    // A majority may hold a version that is rolled back here, so the next decision needs a new term.
    this.node.store.onRollback(() => this.leads.clear());
  }

  /**
   * The local copy is the state of the key if this node has written it in its present term, or is up to date. Returns
   * `undefined` otherwise, and after the deadline.
   */
  basisOf(key: LedKey, copy: Copy, shared: SharedBatch | undefined): Basis | undefined {
    if (this.node.clock.monoMs() >= key.deadlineMonoMs) return undefined;
    if (!this.node.cluster.isOwner(key.place)) return undefined;
    const lead = this.leadOf(this.copies.groupOf(key.place));
    const term = termOf(copy.counter);
    if (lead === undefined || term > lead.term) return undefined;
    const basis = { key, lead, held: copy.single, copy, shared };
    if (term === lead.term) return basis;
    if (!this.#upToDate.holdsFor(lead)) return undefined;
    if (copy.single !== undefined) inherit(lead, copy.single);
    this.trustsCopy.tell(basis);
    return basis;
  }

  /**
   * Becomes the leader of the key and learns its state. `decide` is called in the turn in which both are certain, and
   * for an absent key only after a promise phase. No shared batch may be open. Throws `unavailable` if no majority
   * accepts this node as leader.
   */
  async lead<T>(key: LedKey, decide: (basis: Basis) => T | Promise<T>): Promise<T> {
    const { clock } = this.node;
    const { random } = this.node.ports;
    const { place, deadlineMonoMs } = key;
    const group = this.copies.groupOf(place);
    for (let attempt = 0; attempt < TRIES_MAX && clock.monoMs() < deadlineMonoMs; attempt++) {
      const basis = this.basisOf(key, this.copies.read(place), undefined);
      if (basis?.held !== undefined) return decide(basis);
      this.expectReplica(key);
      const lead = this.leadOf(group);
      const others = lead === undefined ? this.taking.get(group) : undefined;
      if (others !== undefined) {
        await others;
        continue;
      }
      const shown =
        lead === undefined ? await this.takeTerm(group, key) : await this.askOwners(key, lead);
      // Since the promise phase, the layout may have changed, other requests may have advanced the key or the term,
      // and the deadline may have passed.
      this.expectReplica(key);
      const isInTime = clock.monoMs() < deadlineMonoMs;
      if (shown !== undefined && isInTime && this.leadOf(group) === shown.lead) {
        const copy = this.copies.read(place);
        const latest = later(shown.latest, copy.single);
        const term = termOf(latest?.counter ?? 0);
        if (term <= shown.lead.term) {
          if (latest !== undefined) inherit(shown.lead, latest);
          return decide({ key, lead: shown.lead, held: latest, copy, shared: undefined });
        }
        // A hint or a repair has delivered a version of a later term, whose promise this node has missed.
        this.leads.delete(group);
      }
      await clock.sleep(PAUSE_MS + (random.u32() % PAUSE_SPREAD_MS));
    }
    throw noMajority(this.node, key.sets);
  }

  /** A term outlives the drop of its partition, because the new replicas have inherited its promise. */
  private expectReplica({ place, sets }: LedKey): void {
    if (!this.node.cluster.isOwner(place)) throw noMajority(this.node, sets, this.copies.silence);
  }

  /**
   * A term ends when this node has promised a later one or may have lost data, and before its counters run out or lag
   * too far behind.
   */
  private leadOf(group: number): Lead | undefined {
    const lead = this.leads.get(group);
    if (lead === undefined) return undefined;
    const { term, node } = this.node.data.terms.of(group);
    const { gcDelayMs } = this.node.config;
    const isSpent =
      lead.count >= TERM_STEPS - 1 || lead.term < this.termAgo(gcDelayMs / GC_SHARE_TERM);
    // Checked after the clock was read, because that is how a step of the clock is noticed.
    const isOver = isSpent || !this.isIntact(lead);
    if (term === lead.term && node === this.node.id && !isOver) return lead;
    this.leads.delete(group);
    return undefined;
  }

  private isIntact(lead: Lead): boolean {
    return lead.epoch === this.node.data.terms.epoch;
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

  /** A term begins with this node's own promise, which is made last and only once. */
  private async beginTerm(group: number, key: LedKey): Promise<Shown | undefined> {
    const { place } = key;
    const { silence } = this.copies;
    if (silence !== undefined) throw noMajority(this.node, key.sets, silence);
    const floor = await this.passedFloor();
    const lagMs = Math.min(LAG_MS_MAX, this.node.config.gcDelayMs / GC_SHARE_LAG);
    const known = Math.max(
      this.node.data.terms.of(group).term,
      termOf(this.copies.read(place).single?.counter ?? 0),
      this.heard.get(group) ?? 0,
      floor,
    );
    const lead: Lead = {
      term: Math.max(known + 1, this.termAgo(lagMs)),
      epoch: this.node.data.terms.epoch,
      count: 0,
      inheritedHlc: 0,
    };
    const shown = await this.askOwners(key, lead);
    if (shown === undefined || this.node.data.terms.of(group).term >= lead.term) return undefined;
    const { isYes } = await this.copies.promise(place, lead.term, this.node.id);
    if (!isYes || this.node.data.terms.of(group).term !== lead.term) return undefined;
    this.leads.set(group, lead);
    this.counters.terms++;
    this.node.logger.debug("strong_term_begun", {
      group,
      term: lead.term,
      bucket: place.bucket.name,
    });
    return shown;
  }

  /** The floor of new terms. No replica promises a term ahead of its clock, so this may wait for a second. */
  private async passedFloor(): Promise<number> {
    const { clock } = this.node;
    const { terms } = this.node.data;
    const { floor } = terms;
    const present = this.termAgo(0);
    // A floor in the future comes from a clock that has been corrected since.
    if (floor > present) return 0;
    if (floor === present)
      await clock.sleep(Math.max(0, wallMsOfHlc((floor + 1) * TERM_STEPS) - this.node.nowMs()) + 1);
    return floor;
  }

  /** Returns `undefined` if no majority promises the term, counting this node's own promise as given. */
  private async askOwners(
    { place, sets, deadlineMonoMs }: LedKey,
    lead: Lead,
  ): Promise<Shown | undefined> {
    const { id } = this.node;
    const group = this.copies.groupOf(place);
    const { internalKey } = place;
    const comparison = this.#upToDate.compare(lead, place);
    const question: StrongQuestion =
      comparison === undefined
        ? { kind: "promise", term: lead.term, internalKey }
        : { kind: "compare", term: lead.term, internalKey, root: comparison.root };
    this.counters.promisePhases++;
    const isEnough = (heard: Heard): boolean =>
      isMajority(sets, (owner) => owner === id || heard.get(owner)?.isYes === true);
    const heard = await this.owners.ask(question, holdersOf(sets), isEnough, deadlineMonoMs);
    comparison?.count(heard);
    let latest: Dotted | undefined;
    for (const { isYes, record } of heard.values())
      if (isYes && record !== undefined)
        latest = later(latest, this.copies.versionIn(place, record));
    this.learn(group, lead, heard);
    return isEnough(heard) ? { lead, latest } : undefined;
  }

  /** A replica that has promised a later term ends this one. */
  private learn(group: number, lead: Lead, heard: Heard): void {
    for (const { isYes, promised } of heard.values()) {
      if (isYes || promised.term <= lead.term) continue;
      this.heard.set(group, Math.max(promised.term, this.heard.get(group) ?? 0));
      if (this.leads.get(group) === lead) this.leads.delete(group);
    }
  }

  /**
   * Stores the next version of the key locally, and throws if that fails at once or no majority is up. The caller
   * passes the result to `replicate` in the same turn.
   */
  propose(basis: Basis, payload: Payload, markFor: (counter: number) => Mark): Proposal {
    const { key, lead, copy, shared } = basis;
    this.expectMajorityUp(key);
    const counter = lead.term * TERM_STEPS + lead.count + 1;
    const actor = this.copies.actorOf(key.place);
    const single = { actor, counter, payload: marked(payload, counter, markFor(counter)) };
    const record = pooledSingle(single);
    assert(termOf(counter) === lead.term, "a counter stays within its term");
    assert(counter > copy.counter, "a leader's version is later than its own copy");
    const durable = this.copies.store(key.place, copy, record, shared);
    lead.count++;
    return { key, lead, single, record, shared, durable };
  }

  /** A term outlives its majority. A version that is stored then cannot be committed, but may win later. */
  private expectMajorityUp({ place, sets }: LedKey): void {
    const set = this.node.cluster.replicaSets.of(place);
    if (!isMajority(sets, (owner) => !set.isDown(owner))) throw noMajority(this.node, sets);
  }

  /**
   * Proposes the value of the key again, or a tombstone if it has expired. An expiry is no write, so that tombstone
   * keeps the edition and the expiry of its value.
   *
   * @param ttlMs of a touch; 0 leaves the expiry as it is
   */
  confirm(basis: Basis, held: Dotted, ttlMs = 0): Proposal {
    this.counters.confirmations++;
    const { edition, retries } = markOf(held);
    const kept = copyPayload(unmarked(held.payload));
    const payload =
      ttlMs === 0 ? kept : touchedPayload(kept, ttlMs, this.node.time.trusted.nowMsForWrite());
    if (!hasExpired(payload, this.node.nowMs()))
      return this.propose(basis, payload, () => ({ edition, retries }));
    const end = { ...tombstone(this.node.tick()), expiresAtMs: payload.expiresAtMs };
    return this.propose(basis, end, () => ({ edition, retries }));
  }

  /** Sends a version to the other replicas. Throws, and sends nothing, if the store has refused its batch. */
  replicate(proposal: Proposal, waiter: Waiter<Stored>): void {
    const { key, record, shared, durable } = proposal;
    assert(shared?.isOpen !== true, "a version is sent only after it is applied");
    if (shared?.refusal !== undefined) throw shared.refusal;
    const question = { kind: "accept", internalKey: key.place.internalKey, record } as const;
    const round = new Round(this.node, key.deadlineMonoMs, new AcceptPhase(this, proposal, waiter));
    round.begin(question, holdersOf(key.sets), { word: YES, durable });
  }

  /** The result of the accept phase. */
  storedOf(proposal: Proposal, heard: Heard): Stored {
    const { key, lead, single, record } = proposal;
    this.learn(this.copies.groupOf(key.place), lead, heard);
    let acks = 0;
    for (const owner of key.sets[0]!) if (heard.get(owner)?.isYes === true) acks++;
    // A replica also says yes to a counter that it has passed, which a leader that went back in time repeats.
    const isDone = isAccepted(key, heard) && this.isIntact(lead);
    if (isDone) this.hasCommitted.tell(proposal);
    else this.#upToDate.forget();
    return { single, record, acks, isDone };
  }

  /** Commits and returns the state of the key; `undefined` if no replica has a version. */
  async settle(key: LedKey): Promise<Stored | undefined> {
    // The term may have ended unnoticed. The next term then confirms the same value.
    for (let attempt = 0; attempt < TRIES_MAX; attempt++) {
      const stored = await this.lead(key, (basis) => this.commitAgain(basis));
      if (stored === undefined || stored.isDone) return stored;
    }
    throw noMajority(this.node, key.sets);
  }

  private commitAgain(basis: Basis): Promise<Stored> | undefined {
    const { held } = basis;
    return (
      held &&
      new Promise((resolve, reject) =>
        this.replicate(this.confirm(basis, held), { resolve, reject }),
      )
    );
  }
}

/** Waits until a majority has accepted a proposal. */
class AcceptPhase implements Tally {
  readonly #leader: Leader;
  readonly #proposal: Proposal;
  readonly #waiter: Waiter<Stored>;

  constructor(leader: Leader, proposal: Proposal, waiter: Waiter<Stored>) {
    this.#leader = leader;
    this.#proposal = proposal;
    this.#waiter = waiter;
  }

  isEnough(heard: Heard): boolean {
    return isAccepted(this.#proposal.key, heard);
  }

  ended(heard: Heard): void {
    this.#waiter.resolve(this.#leader.storedOf(this.#proposal, heard));
  }
}

function isAccepted({ sets }: LedKey, heard: Heard): boolean {
  return isMajority(sets, (owner) => heard.get(owner)?.isYes === true);
}

/** The replicas of the key in all active layouts. */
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

/** A replica that is down also keeps a silent one from voting again (`recall.ts`), so the message names it. */
export function noMajority({ view }: LocalNode, sets: OwnerSets, silence?: string): HutchError {
  const why = silence ?? "a majority of its replicas does not respond";
  const down = holdersOf(sets).find((owner) => !view.isUp(owner));
  const remedy =
    down === undefined
      ? ""
      : `; node "${view.nameOf(down)}" is down: start it, or run \`hutch remove\` if it is lost for good`;
  return new HutchError("unavailable", `Cannot decide on the strong key: ${why}${remedy}`);
}
