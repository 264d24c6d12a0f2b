/**
 * Rebuilds lost bucket entries from the stored keys (`buckets/bucket-evidence.ts`).
 *
 *   at a start   after `hutch repair --accept-loss` or from a copy, and on a lone node whose bucket table is damaged
 *   in healing   in a cluster, after the entries of another node have been merged
 *
 * A lone node with unrepaired damage keeps the inferred entries in memory only. On disk they would replace older
 * entries in the lost range, which `hutch repair --accept-loss` brings back.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { CorruptionError, HutchError, messageOf } from "../../../base/errors.ts";
import type { BucketEntry } from "../../local/buckets/bucket-entry.ts";
import {
  type BucketEvidence,
  addEvidence,
  inferEntry,
  isUnset,
  needsEvidence,
} from "../../local/buckets/bucket-evidence.ts";
import { takesChunks } from "../../local/buckets/chunk-bucket.ts";
import { PAGES_MAX, scanBuckets } from "../listing/bucket-skip-scan.ts";
import { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";

/** A start waits this often for a damaged table to be quarantined, and then goes on without the recovery. */
const ATTEMPTS_MAX = 50;
const RETRY_MS = 100;
/** A longer list of buckets takes several warnings. */
const WARNING_NAMES_MAX = 50;

/** Resolves before the node takes requests, so that no write treats a strong bucket as a plain one. */
export async function recoverBucketsAtStart(node: LocalNode): Promise<void> {
  const { buckets, logger } = node;
  const { state } = node.data;
  const isAlone = node.view.planned.size <= 1;
  // In a cluster the healer rebuilds a damaged table.
  if (buckets.isDamaged ? !isAlone : !state.hasStartedFromCopy) return;
  const serving = new Promise<void>((resolve) => state.serves.on(resolve));
  try {
    const entries = await inferWithRetries(node);
    if (buckets.isDamaged) buckets.assume(entries);
    else await buckets.merge(entries);
    if (isAlone) warnOfLostProperties(node, entries);
    else if (entries.length > 0)
      void serving
        .then(() => new BucketExchange(node).learnFromAll())
        .then(() => warnOfLostProperties(node, entries));
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    logger.error("buckets_not_rebuilt", { reason: messageOf(thrown) });
  }
}

/** The healer's step for a lost range in the bucket table. It resolves when the table is durable again. */
export async function healBucketTable(node: LocalNode, exchange: BucketExchange): Promise<void> {
  const { buckets } = node;
  await exchange.learnFromOne();
  // Damage that is found while the node runs leaves the entries in memory complete.
  if (buckets.isDamaged) {
    const entries = await inferMissingEntries(node);
    await exchange.learnFromAll();
    await buckets.merge(entries);
    warnOfLostProperties(node, entries);
  }
  await buckets.rewrite();
}

async function inferWithRetries(node: LocalNode): Promise<readonly BucketEntry[]> {
  for (let attempts = 1; ; attempts++)
    try {
      return await inferMissingEntries(node);
    } catch (thrown) {
      const isInQuarantine = thrown instanceof CorruptionError && thrown.file !== "";
      if (!isInQuarantine || attempts >= ATTEMPTS_MAX) throw thrown;
      await node.clock.sleep(RETRY_MS);
    }
}

async function inferMissingEntries(node: LocalNode): Promise<readonly BucketEntry[]> {
  const { buckets } = node;
  if (buckets.isDamaged) buckets.reload();
  // The set is fixed now, because a replicated write during the scan lists its bucket with the defaults.
  const intact = new Set(
    buckets.all().flatMap((entry) => (needsEvidence(entry) ? [] : entry.name)),
  );
  const found = await scanAll(node, (name) => !intact.has(name));
  const inferred = found.flatMap((evidence) => {
    const known = buckets.entryOf(evidence.name);
    if (intact.has(evidence.name) || (known !== undefined && !isUnset(known))) return [];
    return inferEntry(evidence, known);
  });
  return buckets.thoseWithRoom(inferred);
}

async function scanAll(
  node: LocalNode,
  shouldSample: (bucket: string) => boolean,
): Promise<readonly BucketEvidence[]> {
  const byName = new Map<string, BucketEvidence>();
  let from: Uint8Array = EMPTY_BYTES;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const { found, next } = await scanBuckets(node, from, shouldSample);
    for (const evidence of found) addEvidence(byName, evidence);
    if (next.length === 0) return [...byName.values()];
    from = next;
  }
  throw new HutchError("unavailable", `Cannot scan for buckets: more than ${PAGES_MAX} pages`);
}

/** Leaves out buckets whose real entry has arrived from another node, and those beyond the limit of the table. */
function warnOfLostProperties(node: LocalNode, inferred: readonly BucketEntry[]): void {
  const lost = inferred
    .flatMap(({ name }) => node.buckets.entryOf(name) ?? [])
    .filter(isUnset)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  for (let start = 0; start < lost.length; start += WARNING_NAMES_MAX) {
    const some = lost.slice(start, start + WARNING_NAMES_MAX);
    node.logger.warn("bucket_properties_lost", {
      buckets: namesOf(some),
      strong: namesOf(some.filter(({ explicit }) => explicit.strong)),
      large: namesOf(some.filter(takesChunks)),
      advice:
        "These buckets were rebuilt from their keys. Their other properties have the defaults now; " +
        "set them again with `hutch buckets set`.",
    });
  }
}

function namesOf(entries: readonly BucketEntry[]): string {
  return entries.map(({ name }) => name).join(",");
}
