/**
 * Finds the buckets of this node's stored keys, without trusting its bucket table.
 *
 * Internal keys sort by partition and then by bucket, so a skip-scan needs one seek for each bucket in each partition,
 * however many keys there are. Tombstones count as keys, and chunks count for the bucket of their value.
 */
import { EMPTY_BYTES, prefixSuccessor } from "../../../base/bytes.ts";
import { CorruptionError } from "../../../base/errors.ts";
import { incarnationOf, nodeOf } from "../../../causality/actor.ts";
import { clusterWideNode, groupOf } from "../../../causality/timeline.ts";
import { COPIES_MAX } from "../../../ring/layout.ts";
import { bucketNameOf, bucketPrefix, internalKeyOf, partitionIn } from "../../../ring/partition.ts";
import { type BucketEvidence, addEvidence } from "../../local/buckets/bucket-evidence.ts";
import { bucketOfChunks } from "../../local/buckets/chunk-bucket.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { Turns } from "../../../base/concurrency/turns.ts";

type NodeParts = NodeWith<"identity" | "clock" | "store" | "data">;

/** A page ends after this many seeks, so it also has at most this many buckets. */
export const PAGE_SEEKS_MAX = 4096;
/** Enough pages for 10,000 buckets in each of 65,536 partitions. A longer scan fails. */
export const PAGES_MAX = 200_000;
/** The scan yields to the event loop after this many seeks. */
const TURN_SEEKS_MAX = 256;

export interface EvidencePage {
  readonly found: readonly BucketEvidence[];
  /** The internal key at which the next page starts; empty after the last page. */
  readonly next: Uint8Array;
}

/**
 * Scans one page, from the internal key `from`. Throws `CorruptionError` for a damaged table, and reports it.
 *
 * @param shouldSample selects the buckets whose first record in each partition is read; a record may be large
 */
export async function scanBuckets(
  node: NodeParts,
  from: Uint8Array,
  shouldSample: (bucket: string) => boolean,
): Promise<EvidencePage> {
  const { store, identity, clock } = node;
  const partitions = PartitionSet.all(identity.q).members();
  const found = new Map<string, BucketEvidence>();
  try {
    using scan = new PartitionScan(store, partitions, { lower: from, upper: undefined }, false);
    for (let seeks = 1; (await scan.hasKey()) && seeks <= PAGE_SEEKS_MAX; seeks++) {
      const name = bucketNameOf(scan.key);
      if (name === "")
        throw new CorruptionError("Cannot list buckets: a stored key has no bucket", "", -1);
      const owner = bucketOfChunks(name);
      const isSampled = owner === undefined && shouldSample(name);
      if (isSampled) await scan.whenValueCached();
      const strongCopies = isSampled ? strongCopiesOf(node, scan) : 0;
      addEvidence(found, {
        name: owner ?? name,
        hasChunks: owner !== undefined,
        strongCopies,
        hasPlainRecord: isSampled && strongCopies === 0,
      });
      const start = internalKeyOf(partitionIn(scan.key), bucketPrefix(name), EMPTY_BYTES);
      scan.skipTo(prefixSuccessor(start)!); // The prefix ends with 0x00, so it has a successor.
      if (seeks % TURN_SEEKS_MAX === 0) await Turns.of(clock).next();
    }
    return { found: [...found.values()], next: scan.isValid ? scan.key.slice() : EMPTY_BYTES };
  } catch (thrown) {
    store.reportDamage(thrown);
    throw thrown;
  }
}

/**
 * Returns the n of the timeline that wrote the current record, or 0 if any other actor did. A record that was imported
 * from a strong bucket into a plain one keeps its actor, but that actor names the partition in the other bucket.
 */
function strongCopiesOf({ data }: NodeParts, scan: PartitionScan): number {
  const [entry, other] = decodeStored(scan.value);
  if (entry === undefined || other !== undefined) return 0;
  if (nodeOf(entry.actor) !== clusterWideNode("timeline", data.originId)) return 0;
  const copies = incarnationOf(entry.actor) - groupOf(partitionIn(scan.key), 0);
  return copies >= 1 && copies <= COPIES_MAX ? copies : 0;
}
