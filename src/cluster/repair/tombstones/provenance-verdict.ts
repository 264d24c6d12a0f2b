/**
 * The verdict on a suspect entry, as a pure function of the responses of its key's replicas (provenance).
 *
 *   real         A serving replica has the entry and no quorum can lack it, so every quorum read returns it already.
 *                Or one replica has it that has held the partition continuously since before the write: all replicas
 *                had a tombstone before any dropped it, so that replica cannot have missed one.
 *   superseded   A replica knows that the entry was replaced or deleted, and that replica's state must spread instead.
 *   refuted      So many replicas lack the entry that no quorum of them can have acknowledged it, and no replica that
 *                has it can vouch for it.
 *   doubtful     No intact replica has the entry, but a quorum may have acknowledged it.
 *   open         More votes are needed, and can come.
 *
 * Only serving replicas vote. On the others, an absent value is no evidence, and a present one may itself be suspect.
 * The exception is a hint for a syncing node. Such a node serves only after its hints, so syncing replicas would wait
 * for each other forever. Their lack of the value counts: it can only quarantine the hint, and removes no stored value.
 *
 * Invariant: a verdict waits neither for a removed replica, nor for a rebuilding one that has the entry. The first
 * never responds, and the second serves only after the verdict. Once all remaining replicas have responded, an entry
 * that no intact replica has is therefore rejected, unless a quorum has it or no intact replica can contradict it.
 *
 * The first case that applies decides. A replica also counts as rebuilding for a corrupt record, and for a key that it
 * lacks after it was passed over.
 * - A serving replica knows that the value was replaced or deleted: it is ignored.
 * - A replica has it, and has held the partition at the same rank and without a loss since before the write: merged.
 * - A serving replica has it, and fewer than a quorum of the remaining ones do not: merged.
 * - A quorum of serving replicas lacks it, or all remaining ones serve and lack it: quarantined.
 * - All remaining replicas have responded, and only rebuilding ones have it. If these are a quorum, or no intact one
 *   lacks it, it is merged, because it may be a quorum write or the last copy. Otherwise it is quarantined, because a
 *   snapshot may hold deleted keys.
 * - All replicas were removed: merged.
 * - Anything else is retried later.
 */
import { newLiveCounters } from "../../../causality/provenance.ts";
import type { Record as State } from "../../../causality/record.ts";
import type { AskedEntry, HeldAnswer, Knowledge } from "./held-messages.ts";

export type Verdict = "real" | "superseded" | "refuted" | "doubtful" | "open";

/** The replicas that decide on an entry. */
export interface Electorate {
  /** The number of replicas in the read layout. */
  readonly ownerCount: number;
  /** Those of them that were removed from the cluster, and will never respond. */
  readonly removedCount: number;
  /** A syncing replica that lacks the entry counts as lacking it. */
  readonly includesSyncing: boolean;
}

/** The votes, and what the replicas know that may not vote. */
interface Tally extends Record<Knowledge, number> {
  isVouchedFor: boolean;
  rebuildingHolders: number;
  /** These have lost no data, and will vote when they serve. */
  syncingHolders: number;
  /** The replicas that lack the entry and are not rebuilding, whether they serve or not. */
  intactLacks: number;
}

/** @param index of the entry in the responses */
export function verdictOf(
  entry: AskedEntry,
  index: number,
  answers: readonly HeldAnswer[],
  { ownerCount, removedCount, includesSyncing }: Electorate,
): Verdict {
  const quorum = Math.floor(ownerCount / 2) + 1;
  const tally = tallyOf(entry, index, answers, includesSyncing);
  const { lists, lacks, intactLacks, rebuildingHolders, syncingHolders } = tally;
  if (tally.superseded > 0) return "superseded";
  const mayLack = ownerCount - removedCount - lists - rebuildingHolders;
  if (tally.isVouchedFor || (lists > 0 && mayLack < quorum)) return "real";
  if (lacks >= quorum) return "refuted";
  const haveAllResponded = answers.length + removedCount >= ownerCount;
  if (!haveAllResponded || lists + syncingHolders > 0) return "open";
  if (rebuildingHolders >= quorum || removedCount === ownerCount) return "real";
  if (rebuildingHolders === 0) return lacks === answers.length ? "doubtful" : "open";
  if (intactLacks === 0) return "real";
  return ownerCount - intactLacks < quorum ? "refuted" : "doubtful";
}

/** An entry that so many serving replicas list is real, whether the others lack it or do not respond. */
export function listsNeeded(ownerCount: number, removedCount: number): number {
  return Math.max(1, ownerCount - removedCount - Math.floor(ownerCount / 2));
}

function tallyOf(
  entry: AskedEntry,
  index: number,
  answers: readonly HeldAnswer[],
  includesSyncing: boolean,
): Tally {
  const votes = { lists: 0, lacks: 0, superseded: 0 };
  const others = { rebuildingHolders: 0, syncingHolders: 0, intactLacks: 0 };
  const tally = { ...votes, ...others, isVouchedFor: false };
  for (const answer of answers) {
    const { isServing, ownedSince, knowledge } = answer;
    const word = knowledge[index]!; // one for each entry
    if (isServing || (includesSyncing && word === "lacks")) tally[word]++;
    if (word === "lacks" && !isRebuilding(answer)) tally.intactLacks++;
    if (word !== "lists") continue;
    if (isServing) tally.isVouchedFor ||= isContinuous(ownedSince, entry);
    else if (isRebuilding(answer)) tally.rebuildingHolders++;
    else tally.syncingHolders++;
  }
  return tally;
}

function isRebuilding({ isServing, ownedSince }: HeldAnswer): boolean {
  return !isServing && ownedSince === 0;
}

/** Has a node with this `ownedSince` held the partition continuously since before the values were written? */
export function isContinuous(ownedSince: number, { counters }: AskedEntry): boolean {
  return ownedSince > 0 && counters.every((counter) => ownedSince < counter);
}

/** What is known about records from one replica. */
export interface Provenance {
  readonly gcFloor: number;
  /** The replica vouches for values that were written after this; 0 for none. */
  readonly ownedSince: number;
  readonly nowMs: number;
}

/** Would a replica that lacks the key have to ask the others about this record? */
export function needsVerdict(record: State, { gcFloor, ownedSince, nowMs }: Provenance): boolean {
  return record.some((entry) => {
    if (entry.counterMax > gcFloor) return false;
    const counters = newLiveCounters([], entry, nowMs);
    return counters.length > 0 && !isContinuous(ownedSince, { actor: entry.actor, counters });
  });
}
