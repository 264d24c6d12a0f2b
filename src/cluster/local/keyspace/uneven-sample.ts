/** With grouped buckets, no partition stands for the others. A sample is then drawn from all that have keys. */
import type { Slice } from "../../../base/concurrency/turns.ts";
import { partitionIn } from "../../../ring/partition.ts";
import type { Segment, Store } from "../../../storage/store.ts";
import { PartitionScan } from "./partition-scan.ts";

const SEGMENTS_MAX = 32;
/** The cost of a seek, as the bytes of a scan that take as long. */
export const SEEK_BYTES = 16 * 1024;

type Range = Omit<Segment, "weight">;

/** @param ranges of internal keys, each within one partition */
export async function unevenSample(
  store: Store,
  ranges: readonly Range[],
  slice: Slice,
  pause: () => Promise<void>,
): Promise<readonly Segment[]> {
  const used: Range[] = [];
  for (const range of ranges) {
    if (slice.add(SEEK_BYTES)) await pause();
    using scan = new PartitionScan(store, [partitionIn(range.lower)], range, false);
    if (scan.isIncomplete || (await scan.hasKey())) used.push(range);
  }
  return store.sampleAll(used, SEGMENTS_MAX);
}
