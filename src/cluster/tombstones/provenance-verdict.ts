/**
 * The verdict on a suspect entry, as a pure function of the responses of its key's replicas (provenance).
 *
 *   real         A quorum of replicas has the entry, so this node missed it. Or one replica has it that has held the
 *                partition continuously since before the write: all replicas had a tombstone before any dropped it, so
 *                that replica cannot have missed one. Or the replicas that have it and those that were removed from
 *                the cluster are a quorum: no quorum can lack it then, and every quorum read returns it already.
 *   superseded   A replica knows that the entry was replaced or deleted, and that replica's state must spread instead.
 *   doubtful     A quorum lacks the entry, and no replica that has it can vouch for it.
 *   open         Too few replicas have responded.
 *
 * Only serving replicas vote. On the others, an absent value is no evidence, and a present one may itself be suspect.
 * The exception is a hint for a syncing node. Such a node serves only after its hints, so syncing replicas would wait
 * for each other forever. Their lack of the value counts: it can only quarantine the hint, and removes no stored value.
 */
import type { AskedEntry, HeldAnswer } from "./held-messages.ts";

export type Verdict = "real" | "superseded" | "doubtful" | "open";

/** The replicas that decide on an entry. */
export interface Electorate {
  /** The number of replicas in the read layout. */
  readonly ownerCount: number;
  /** Those of them that were removed from the cluster, and will never respond. */
  readonly removedCount: number;
  /** A syncing replica that lacks the entry counts as lacking it. */
  readonly includesSyncing: boolean;
}

/** @param index of the entry in the responses */
export function verdictOf(
  entry: AskedEntry,
  index: number,
  answers: readonly HeldAnswer[],
  { ownerCount, removedCount, includesSyncing }: Electorate,
): Verdict {
  const quorum = Math.floor(ownerCount / 2) + 1;
  const count = { lists: 0, lacks: 0, superseded: 0 };
  let isVouchedFor = false;
  for (const { isServing, ownedSince, knowledge } of answers) {
    const word = knowledge[index];
    const isVote = isServing || (includesSyncing && word === "lacks");
    if (!isVote || word === undefined) continue;
    count[word]++;
    if (word === "lists" && isContinuous(ownedSince, entry)) isVouchedFor = true;
  }
  if (count.superseded > 0) return "superseded";
  if (isVouchedFor || (count.lists > 0 && count.lists + removedCount >= quorum)) return "real";
  return count.lacks >= quorum ? "doubtful" : "open";
}

/** Has a node with this `ownedSince` held the partition continuously since before the values were written? */
export function isContinuous(ownedSince: number, { counters }: AskedEntry): boolean {
  return ownedSince > 0 && counters.every((counter) => ownedSince < counter);
}
