/**
 * The disk space that single buckets take on a node, for `space-estimate.ts`. Unlike the size that users see, it is
 * compressed, and includes tombstones and chunks, because a new replica gets those too.
 *
 * A sample of the bucket's keys gives the length of its records, and no value is read. The records that lie in SSTables
 * count for no more than the bucket's ranges take there. Those in blobs count with their whole length.
 *
 * The size that `hutch buckets` shows would refuse compressible data that fits.
 */
import { EMPTY_BYTES, prefixSuccessor } from "../../../base/bytes.ts";
import { type Slice, Turns } from "../../../base/concurrency/turns.ts";
import {
  type Message,
  list,
  message,
  optional,
  text,
  whole,
} from "../../../base/encoding/message-table.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import { bucketPrefix, internalKeyOf, partitionIn } from "../../../ring/partition.ts";
import type { Bounds } from "../../../storage/store.ts";
import { NAME_BYTES_MAX } from "../../local/buckets/bucket-entry.ts";
import { chunkBucketOf } from "../../local/buckets/chunk-bucket.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import { SEEK_BYTES, unevenSample } from "../../local/keyspace/uneven-sample.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { isExpected } from "../../peers/topics.ts";

type NodeParts = NodeWith<"store" | "view" | "clock" | "cluster" | "logger">;

/** Of more buckets, this many are counted and stand for the others. */
export const COUNTED_BUCKETS_MAX = 64;
/** The buckets that a node has not counted by then stay uncounted. */
export const COUNT_MS_MAX = 2500;
/** The cost of passing a key, as the bytes of a scan that take as long. */
const KEY_COST_BYTES = 64;

export const BUCKET_BYTES_QUESTION: Message<readonly string[]> = message(
  list(text(NAME_BYTES_MAX), COUNTED_BUCKETS_MAX),
);
/** In the order of the question. An uncounted bucket is `undefined`. */
export type BucketBytes = readonly (number | undefined)[];
export const BUCKET_BYTES: Message<BucketBytes> = message(
  list(optional(whole), COUNTED_BUCKETS_MAX),
);

export async function ownBucketBytes(
  node: NodeParts,
  names: readonly string[],
): Promise<BucketBytes> {
  const count = new BucketCount(node);
  const counts: (number | undefined)[] = [];
  for (const name of names) counts.push(await count.of(name));
  return counts;
}

class BucketCount {
  readonly #node: NodeParts;
  readonly #slice: Slice;
  readonly #deadlineMs: number;

  constructor(node: NodeParts) {
    this.#node = node;
    this.#slice = Turns.of(node.clock).begin();
    this.#deadlineMs = node.clock.monoMs() + COUNT_MS_MAX;
  }

  async of(bucket: string): Promise<number | undefined> {
    const { view, cluster, store, logger } = this.#node;
    try {
      this.#expectTime();
      const partitions = view.held(cluster.copies.copiesOf(bucket));
      const keyBytes = await this.#bytesOf(bucket, partitions);
      return Math.round(keyBytes + (await this.#bytesOf(chunkBucketOf(bucket), partitions)));
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      store.reportDamage(thrown);
      logger.debug("bucket_not_counted", { bucket, reason: messageOf(thrown) });
      return undefined;
    }
  }

  async #bytesOf(bucket: string, partitions: readonly number[]): Promise<number> {
    const { store } = this.#node;
    const ranges = partitions.map((partition) => boundsOf(bucket, partition));
    const { blobValueBytes } = store.ranges;
    let [blobBytes, recordBytes] = [0, 0];
    for (const segment of await unevenSample(store, ranges, this.#slice, () => this.#pause())) {
      if (this.#slice.add(SEEK_BYTES)) await this.#pause();
      using scan = new PartitionScan(store, [partitionIn(segment.lower)], segment, false);
      if (scan.isIncomplete)
        throw new HutchError("unavailable", "Cannot count the keys: some are being healed");
      for (; await scan.hasKey(); scan.next()) {
        const bytes = (scan.key.length + scan.valueLength) * segment.weight;
        if (scan.valueLength >= blobValueBytes) blobBytes += bytes;
        else recordBytes += bytes;
        if (this.#slice.add(KEY_COST_BYTES)) await this.#pause();
      }
    }
    return blobBytes + (recordBytes > 0 ? Math.min(recordBytes, await this.#spaceOf(ranges)) : 0);
  }

  /** Any of the unflushed writes may belong to the ranges. */
  async #spaceOf(ranges: readonly Bounds[]): Promise<number> {
    const { store } = this.#node;
    let bytes = store.ranges.unflushedBytes;
    for (const range of ranges) {
      bytes += store.ranges.fileBytesIn(range);
      if (this.#slice.add(KEY_COST_BYTES)) await this.#pause();
    }
    return bytes;
  }

  async #pause(): Promise<void> {
    await this.#slice.next();
    this.#expectTime();
  }

  #expectTime(): void {
    if (this.#node.clock.monoMs() < this.#deadlineMs) return;
    throw new HutchError("overloaded", `Cannot count the keys within ${COUNT_MS_MAX} ms`);
  }
}

function boundsOf(bucket: string, partition: number): Bounds {
  const lower = internalKeyOf(partition, bucketPrefix(bucket), EMPTY_BYTES);
  return { lower, upper: prefixSuccessor(lower)! }; // the prefix ends with a zero byte
}
