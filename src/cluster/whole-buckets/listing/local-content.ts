/**
 * Checks whether this node holds data of a bucket, as a replica or as hints. A write at consistency ONE may exist
 * nowhere else.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Record } from "../../../causality/record.ts";
import { internalKeyOf } from "../../../ring/partition.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { HINTS, decodeHint } from "../../local/hints/hint-format.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { BucketScan } from "./bucket-scan.ts";
import { Turns } from "../../../base/concurrency/turns.ts";

type NodeParts = NodeWith<"identity" | "clock" | "store" | "data">;

/** The first hint of a bucket usually decides. */
const HINTS_AHEAD = 16;

type RecordTest = (record: Record) => boolean;

/** Throws if a hint may have been lost to corruption. */
export async function hasHint(
  node: NodeParts,
  { name, prefix }: Bucket,
  counts: RecordTest,
): Promise<boolean> {
  let isFound = false;
  const visit = (_: Uint8Array, value: Uint8Array): boolean =>
    !(isFound = counts(decodeStored(decodeHint(value).record)));
  for (const target of node.data.hints.targets())
    for (let partition = 0; partition < node.identity.q; partition++) {
      const range = HINTS.under(Uint8Array.fromHex(target)).under(
        internalKeyOf(partition, prefix, EMPTY_BYTES),
      );
      await range.whenCached(node.store, HINTS_AHEAD, Infinity);
      const isWhole = range.read(node.store, visit);
      if (isFound) return true;
      if (!isWhole)
        throw new HutchError(
          "unavailable",
          `Cannot tell whether bucket "${name}" is empty: hints are damaged; retry when they are repaired`,
        );
    }
  return false;
}

/** Throws if a record may have been lost to corruption. */
export async function hasReplica(
  node: NodeParts,
  bucket: Bucket,
  counts: RecordTest,
): Promise<boolean> {
  const { store, clock, identity } = node;
  const range = { lower: EMPTY_BYTES, upper: undefined };
  try {
    using scan = new BucketScan(store, clock, bucket.prefix, identity.q, range, false);
    for (const slice = Turns.of(clock).begin(); ; scan.next()) {
      await scan.settle();
      if (!scan.isValid) break;
      if (counts(decodeStored(scan.value))) return true;
      if (slice.add(scan.value.length)) await slice.next();
    }
    if (scan.gap !== undefined) throw scan.gap;
    return false;
  } catch (thrown) {
    store.reportDamage(thrown);
    throw thrown;
  }
}
