/**
 * Protection against resurrection (provenance). A state that could undo a garbage-collected tombstone is split: the
 * safe entries are merged, and the other replicas are asked about the rest (`provenance-verdict.ts`):
 *
 *   real         merged
 *   superseded   ignored, because the replica with the newer state will send it
 *   doubtful     quarantined for the operator (`suspect-keeper.ts`)
 *   refuted      likewise
 *   open         refused for now, so it stays on the node that sent it
 *
 * On the write, read and repair paths this costs one comparison with the partition's GC floor. Other replicas are asked
 * only about values that are missing here and older than a collected tombstone. The floors stay behind the horizon, so
 * such a value comes from a disk that was restored or damaged, or meets a floor that a release has raised.
 *
 * `review` is the reverse: a local state that other replicas reject gets the same test, and is withdrawn if no replica
 * can vouch for it. In this way a node that was restored from a backup drops the keys that were deleted meanwhile.
 * There may be millions of them, so the other replicas keep no second copy, and a node that is rebuilding or healing
 * discards its own refuted values once its quarantine is half full.
 *
 * Invariant: a value that a quorum of replicas may have acknowledged is never discarded.
 *
 * An intact replica serves without waiting for the verdicts on its own values.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import { isSuspectEntry, newLiveCounters } from "../../../causality/provenance.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import { merge } from "../../../causality/siblings.ts";
import { unattended } from "../../../ports/logger.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { ACCEPTED, type AskedEntry, HELD, heldAnswer } from "./held-messages.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import { KeyEvidence } from "./key-evidence.ts";
import type { MergeGate, MergeOptions, StateSource } from "../../local/replica/merge-gate.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { notOwner } from "../../local/replica/replica-rules.ts";
import type { PartitionFacts } from "./partition-facts.ts";
import { type Verdict, isContinuous, verdictOf } from "./provenance-verdict.ts";
import { SuspectKeeper, quarantineFull, withoutBareContext } from "./suspect-keeper.ts";
import { SuspectStore } from "./suspect-store.ts";

/** The maximum numbers of states being verified and waiting. More are refused with `overloaded`. */
const AT_ONCE_MAX = 64;
const WAITING_MAX = 1024;
const SWEEP_EVERY_MS = 3_600_000;

/** The outcome for a suspect state. */
export type Consideration =
  "merged" | "superseded" | "quarantined" | "refused" | "no-room" | "open";

export class Suspects implements MergeGate {
  /** For the metrics: `hutch_suspect_resurrections` and others. */
  readonly counters = {
    considered: 0,
    resurrections: 0,
    superseded: 0,
    confirmed: 0,
    open: 0,
    withdrawn: 0,
    discarded: 0,
    accepted: 0,
  };
  readonly quarantine: SuspectStore;
  private readonly node: LocalNode;
  private readonly facts: PartitionFacts;
  private readonly keeper: SuspectKeeper;
  private readonly evidence: KeyEvidence;
  private readonly slots = new Semaphore(AT_ONCE_MAX);
  readonly sweeps: Routine;

  constructor(node: LocalNode, facts: PartitionFacts) {
    this.node = node;
    this.facts = facts;
    this.evidence = new KeyEvidence(node, facts);
    this.quarantine = new SuspectStore(node.store);
    this.keeper = new SuspectKeeper(node, this.quarantine, this.counters);
    const sweep = (): Promise<number> => this.quarantine.sweep(node.nowMs());
    this.sweeps = new Routine(node.clock, SWEEP_EVERY_MS, () =>
      unattended(node.logger, "suspects_not_swept", sweep),
    );
  }

  isSuspect(partition: number, before: Record, incoming: Record): boolean {
    const floor = this.facts.gcFloorOf(partition);
    // In the common case the whole state is newer than any collected tombstone.
    if (incoming.every(({ counterMax }) => counterMax > floor)) return false;
    const nowMs = this.node.nowMs();
    return incoming.some((entry) => isSuspectEntry(before, entry, floor, nowMs));
  }

  /** Would `consider` merge all of `incoming` without asking another node, whatever is stored here? */
  needsNoWitness(place: KeyPlace, incoming: Record, source: StateSource): boolean {
    const floor = this.facts.gcFloorOf(place.partition);
    return incoming.every(
      (entry) =>
        entry.counterMax > floor || this.isVouchedFor(place, this.asked([], entry), source),
    );
  }

  async consider(place: KeyPlace, incoming: Record, options: MergeOptions): Promise<void> {
    const outcome = await this.weigh(place, incoming, options);
    const purpose = options.source?.purpose ?? "write";
    // `unavailable` would end the sender's pass, and so hold back its other hints.
    if (outcome === "open" && purpose === "handoff") throw undecided("suspect-state");
    if (outcome === "no-room" && (purpose === "write" || purpose === "handoff"))
      throw new HutchError(
        "suspect-state",
        "Cannot merge the state: it may have been deleted, and the limit of suspect records is reached",
      );
    if (outcome === "no-room") throw quarantineFull();
    if (outcome === "open") throw undecided();
    if (outcome === "refused")
      throw new HutchError(
        "suspect-state",
        "Cannot merge the state: it may have been deleted, and no replica can vouch for it",
      );
    // A hint has no other destination, and is equally safe in quarantine.
    if (outcome === "quarantined" && purpose !== "handoff")
      throw new HutchError(
        "suspect-state",
        "Cannot merge the state: it may have been deleted, and no replica can vouch for it; it " +
          "is kept aside for the operator",
      );
  }

  private async weigh(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<Consideration> {
    // The caller may reuse the incoming bytes.
    const own = decodeRecord(encodeState(incoming));
    if (this.slots.waitingCount >= WAITING_MAX)
      throw new HutchError("overloaded", "Cannot ask about the state: too many are waiting");
    return this.slots.run(() => this.decide(place, own, options));
  }

  private async decide(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<Consideration> {
    this.counters.considered++;
    const verdicts = await this.verdictsOn(place, incoming, options);
    const having = (...wanted: Verdict[]): Record =>
      incoming.filter((entry) => wanted.includes(verdicts.get(entry) ?? "real"));
    const isHeldBack = having("open", "doubtful", "refuted").length > 0;
    const [merged, context] = isHeldBack
      ? withoutBareContext(having("real"))
      : [having("real"), []];
    await this.merge(place, merged, options);
    const rejected = having("doubtful", "refuted");
    if (having("open").length > 0) {
      this.counters.open++;
      return "open";
    }
    const isRefuted = rejected.length > 0 && having("doubtful").length === 0;
    if (isRefuted && this.isSalvaged(options) && this.keeper.discards()) return "refused";
    if (rejected.length > 0)
      return this.keeper.keep(place, merge(rejected, context), options.source);
    if (having("superseded").length === 0) this.counters.confirmed++;
    else this.counters.superseded++;
    return having("real").length > 0 ? "merged" : "superseded";
  }

  /** The verdicts on the suspect entries. All other entries are real. */
  private async verdictsOn(
    place: KeyPlace,
    incoming: Record,
    options: MergeOptions,
  ): Promise<ReadonlyMap<Record[number], Verdict>> {
    const { source, isHealing = false } = options;
    const { partition } = place;
    const before = this.evidence.recordOf(place, isHealing);
    const floor = this.facts.gcFloorOf(partition);
    const nowMs = this.node.nowMs();
    const open = incoming
      .filter((entry) => isSuspectEntry(before, entry, floor, nowMs))
      .map((entry) => ({ entry, asked: this.asked(before, entry) }))
      .filter(({ asked }) => !this.isVouchedFor(place, asked, source));
    if (open.length === 0) return new Map();
    const asked = open.map((one) => one.asked);
    const verdicts = await this.judge(place, asked, options);
    return new Map(open.map(({ entry }, i) => [entry, verdicts[i]!])); // one for each
  }

  /** The replicas' verdicts on the entries, in order. Their GC floors are known afterwards. */
  private async judge(
    place: KeyPlace,
    asked: readonly AskedEntry[],
    options: MergeOptions = {},
  ): Promise<Verdict[]> {
    const isHint = options.source?.purpose === "handoff";
    const includesSyncing = isHint && !this.node.view.isServing(this.node.id);
    const answers = await this.evidence.ask(place, asked, this.isSalvaged(options));
    const { view } = this.node;
    const owners = view.ownersOf(place);
    const removedCount = owners.filter((id) => view.state.removed.has(id)).length;
    const electorate = { ownerCount: owners.length, removedCount, includesSyncing };
    assert(
      answers.every(({ knowledge }) => knowledge.length === asked.length),
      "each replica votes on each entry",
    );
    return asked.map((entry, i) => verdictOf(entry, i, answers, electorate));
  }

  /** Is it this node's own state, which has survived disk damage? */
  private isSalvaged({ source, isHealing }: MergeOptions): boolean {
    return isHealing === true && source?.node === this.node.id;
  }

  private asked(before: Record, entry: Record[number]): AskedEntry {
    const counters = newLiveCounters(before, entry, this.node.nowMs());
    return { actor: entry.actor, counters };
  }

  /** Does the source send its own state, from a partition that it has held continuously? */
  private isVouchedFor(
    place: KeyPlace,
    asked: AskedEntry,
    source: StateSource | undefined,
  ): boolean {
    if (source === undefined || source.purpose === "handoff") return false;
    return (
      isContinuous(source.ownedSince, asked) &&
      this.node.view.holdersOf(place).includes(source.node)
    );
  }

  /** Answers topic `held`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    const request = HELD.decode(body);
    const fetching = this.node.store.whenCached(request.internalKey);
    if (fetching !== undefined) await fetching;
    const place = this.node.buckets.locate(request.internalKey);
    if (request.kind === "ask") {
      const { entries } = request;
      return heldAnswer(entries.length).encode(this.evidence.here(place, entries));
    }
    await this.merge(place, decodeRecord(request.record), { isFromPeer: true });
    await this.quarantine.remove(request.internalKey);
    return ACCEPTED.encode({});
  }

  private async merge(place: KeyPlace, record: Record, options: MergeOptions): Promise<void> {
    if (record.length === 0) return;
    // While the other replicas were asked, the key may have moved to another node.
    if (!this.node.cluster.isOwner(place)) throw notOwner(this.node.view, place);
    const { encoded: _, ...rest } = options;
    const how = { ...rest, isVerified: true };
    await this.node.data.replica.merge(place, record, how);
  }

  /**
   * Reviews a local state that other replicas have rejected. Values that are at or below any replica's GC floor, and
   * that no replica can vouch for, are quarantined. Rejects with `unavailable` if too few replicas respond.
   */
  async review(internalKey: Uint8Array): Promise<"kept" | "withdrawn"> {
    const { node } = this;
    await node.store.whenCached(internalKey);
    const place = node.buckets.locate(internalKey);
    const { partition } = place;
    const own = this.evidence.recordOf(place);
    const asked = own
      .map((entry) => this.asked([], entry))
      .filter(({ counters }) => counters.length > 0);
    const judged = await this.judge(place, asked);
    const verdicts = new Map(asked.map(({ actor }, i) => [actor, judged[i]]));
    const floor = this.facts.gcFloorOf(partition);
    const now = this.evidence.recordOf(place);
    const inDoubt = now.filter((entry) => isSuspectEntry([], entry, floor, node.nowMs()));
    if (inDoubt.some(({ actor }) => (verdicts.get(actor) ?? "open") === "open")) throw undecided();
    const having = (verdict: Verdict): Record =>
      inDoubt.filter(({ actor }) => verdicts.get(actor) === verdict);
    const [doubtful, refuted] = [having("doubtful"), having("refuted")];
    const leaving = inDoubt.filter((entry) => doubtful.includes(entry) || refuted.includes(entry));
    if (leaving.length === 0) return "kept";
    await this.keeper.withdraw(
      place,
      leaving,
      doubtful.length === 0 && node.data.state.phase === "rebuilding",
    );
    return "withdrawn";
  }

  /**
   * The operator vouches for a quarantined state, which is sent to all replicas. Returns false if there is no such
   * entry, and rejects if no quorum stores it.
   */
  async accept(internalKey: Uint8Array): Promise<boolean> {
    const entry = this.quarantine.get(internalKey);
    if (entry === undefined) return false;
    const place = this.node.buckets.locate(internalKey);
    const record = encodeState(entry.record);
    const body = HELD.encode({ kind: "accept", internalKey, record });
    const owners = this.node.view.ownersOf(place);
    const takers = await Promise.all(
      this.node.view.holdersOf(place).map(async (node) => {
        if (node !== this.node.id)
          return (await this.evidence.hear(node, body, ACCEPTED)) === undefined ? "" : node;
        await this.merge(place, entry.record, {});
        return node;
      }),
    );
    const count = owners.filter((node) => takers.includes(node)).length;
    if (count <= Math.floor(owners.length / 2)) throw undecided();
    await this.quarantine.remove(internalKey);
    this.counters.accepted++;
    return true;
  }
}

function undecided(code: "unavailable" | "suspect-state" = "unavailable"): HutchError {
  return new HutchError(
    code,
    "Cannot decide on a state that may have been deleted: too few replicas of its key respond",
  );
}
