/**
 * The implementation of `/v1/admin/repair` and `/v1/admin/scrub`.
 *
 *   repair   one immediate round of anti-entropy between this node and all others
 *   scrub    every SSTable is read from disk and verified, and corrupt data is healed from the other replicas; a
 *            single node only detects it
 */
import { HutchError } from "../../../base/errors.ts";
import type { ScrubProgress, Store } from "../../../storage/store.ts";
import type { AntiEntropy } from "../../repair/anti-entropy/anti-entropy.ts";
import type { RepairRound } from "../../repair/anti-entropy/repair-log.ts";
import type { Healer } from "../../repair/healing/healer.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { OnProgress } from "./admin-jobs.ts";

type NodeParts = NodeWith<"clock" | "view">;

const PROGRESS_EVERY_MS = 200;

/** Nodes appear under their configured names. */
export function repairReport({ view }: NodeParts, antiEntropy: AntiEntropy) {
  const { partitions, ...rest } = antiEntropy.report();
  const named = partitions.map((one) => ({ ...one, lastPeer: view.nameOf(one.lastPeer) }));
  return { ...rest, partitions: named };
}

export async function repairNow(
  { clock }: NodeParts,
  antiEntropy: AntiEntropy,
  onProgress: OnProgress,
): Promise<string> {
  const { round, finished } = antiEntropy.runNow();
  const isDone = finished.then(() => true);
  while (!(await Promise.race([isDone, clock.sleep(PROGRESS_EVERY_MS).then(() => false)])))
    onProgress(round.done / Math.max(1, round.total), pairsInWords(round));
  if (round.failed === 0) return pairsInWords(round);
  throw new HutchError("unavailable", `${pairsInWords(round)}; retry when all replicas are up`);
}

function pairsInWords({ done, total, differing, failed }: RepairRound): string {
  const compared = `${done} of ${total} pairs of replicas are compared, ${differing} differed`;
  return failed === 0 ? compared : `${compared}, ${failed} could not be finished`;
}

/** The share of the job that is reading. The rest is healing. */
const READING_SHARE = 0.9;

export async function scrubAndHeal(
  store: Store,
  healer: Healer,
  onProgress: OnProgress,
): Promise<string> {
  const { tables, bytes, damaged, postponed } = await store.scrub((progress) =>
    onProgress(READING_SHARE * shareOf(progress), tablesInWords(progress)),
  );
  const read = `tables read: ${tables} (${bytes} bytes), ${damaged} damaged`;
  onProgress(READING_SHARE, read);
  if (store.lostRanges.length > 0) await healer.healNow();
  if (store.lostRanges.length === 0)
    return unlessPostponed(damaged === 0 ? read : `${read} and healed`, postponed);
  const left =
    healer.report().state === "lost"
      ? ", and no other replica has them"
      : " until they can be fetched from the other replicas";
  const ranges = `${store.lostRanges.length} key ranges are lost`;
  throw new HutchError("data-corrupt", `${read}; ${ranges}${left}`);
}

/** Returns `done`, or throws `unavailable` if some SSTables could not be verified. */
function unlessPostponed(done: string, postponed: number): string {
  if (postponed === 0) return done;
  throw new HutchError(
    "unavailable",
    `Cannot verify ${postponed} of the tables: the disk is full, or too many files are open; ` +
      `fix that and run the scrub again (of the others: ${done})`,
  );
}

function shareOf({ bytes, bytesDone }: ScrubProgress): number {
  return bytes === 0 ? 1 : bytesDone / bytes;
}

function tablesInWords({ tables, tablesDone, bytes, bytesDone }: ScrubProgress): string {
  return `${tablesDone} of ${tables} tables, ${bytesDone} of ${bytes} bytes`;
}
