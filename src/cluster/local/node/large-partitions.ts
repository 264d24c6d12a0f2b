/**
 * The partitions that a large group has made much larger than the others. Everything that estimates the size of a
 * partition takes the mean of the rest, and adds their excess. Only the directories of the SSTables are read.
 */
import { isGroupedName } from "../../../base/bucket-name.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { Turns } from "../../../base/concurrency/turns.ts";
import {
  type Message,
  type ValueOf,
  bytesUpTo,
  list,
  message,
  struct,
  text,
  varint,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { bucketNameOf, bucketPrefix, internalPrefixBytes } from "../../../ring/partition.ts";
import type { Store } from "../../../storage/store.ts";
import { hear, survey } from "../../peers/topics.ts";
import { NAME_BYTES_MAX } from "../buckets/bucket-entry.ts";
import type { NodeWith } from "./local-node.ts";
import { boundsIn } from "../keyspace/partition-scan.ts";

/** A node reports the largest ones. The others count towards its mean. */
const REPORTED_MAX = 64;
/** A large partition has this many times the bytes of the median one. */
const LARGE_FACTOR = 4;
const EXCESS_BYTES_MIN = 1024 * 1024;
/** A sample is empty unless the partition has more runs of blocks than that. */
const SAMPLE_SIZES = [15, 3, 1];
/** A longer name is cut off. */
const GROUP_BYTES_MAX = 64;
const SLASH = 0x2f;
const ANSWER_TIMEOUT_MS = 1000;

/** `group` is the most frequent one, with its slash. */
const LARGE = struct({
  partition: varint,
  excessBytes: varint,
  bucket: text(NAME_BYTES_MAX),
  group: bytesUpTo(GROUP_BYTES_MAX),
});
export type LargePartition = ValueOf<typeof LARGE>;
export const LARGE_PARTITIONS: Message<readonly LargePartition[]> = message(
  list(LARGE, REPORTED_MAX),
);

/** The largest comes first. */
export async function ownLargePartitions({
  store,
  view,
  clock,
}: NodeWith<"store" | "view" | "clock">): Promise<readonly LargePartition[]> {
  const slice = Turns.of(clock).begin();
  const sizes: { partition: number; bytes: number }[] = [];
  for (const partition of view.held(view.layout.n)) {
    sizes.push({ partition, bytes: store.ranges.bytesIn(boundsIn(partition)) });
    if (slice.add(0)) await slice.next();
  }
  sizes.sort((a, b) => b.bytes - a.bytes);
  const medianBytes = sizes[sizes.length >> 1]?.bytes ?? 0;
  return sizes
    .slice(0, REPORTED_MAX)
    .filter(({ bytes }) => bytes >= LARGE_FACTOR * medianBytes + EXCESS_BYTES_MIN)
    .map(({ partition, bytes }) => ({
      partition,
      excessBytes: bytes - medianBytes,
      ...mainGroupIn(store, partition),
    }));
}

/** The bucket is "" if no sampled key is in a group. */
function mainGroupIn(store: Store, partition: number): Pick<LargePartition, "bucket" | "group"> {
  const { lower, upper } = boundsIn(partition);
  const segments = SAMPLE_SIZES.flatMap((count) => store.sample(lower, upper, count));
  const found = segments.flatMap(({ lower: internalKey }) => {
    const bucket = bucketNameOf(internalKey);
    if (!isGroupedName(bucket)) return [];
    const key = internalKey.subarray(internalPrefixBytes(bucketPrefix(bucket)));
    return { bucket, group: key.slice(0, Math.min(GROUP_BYTES_MAX, key.indexOf(SLASH) + 1)) };
  });
  const byGroup = Map.groupBy(found, ({ bucket, group }) => `${bucket} ${group.toHex()}`);
  const [most] = [...byGroup.values()].sort((a, b) => b.length - a.length);
  return most?.[0] ?? { bucket: "", group: EMPTY_BYTES };
}

type NodeParts = NodeWith<"store" | "view" | "clock" | "cluster" | "buckets">;

const RUNNING_SURVEYS = new WeakMap<Store, Promise<Imbalance>>();

/** The large partitions of the members that respond. */
export class Imbalance {
  readonly byNode: ReadonlyMap<NodeId, readonly LargePartition[]>;
  readonly #excessBytes = new Map<number, number>();

  constructor(byNode: ReadonlyMap<NodeId, readonly LargePartition[]> = new Map()) {
    this.byNode = byNode;
    for (const { partition, excessBytes } of [...byNode.values()].flat())
      this.#excessBytes.set(partition, Math.max(excessBytes, this.excessIn(partition)));
  }

  /** Concurrent callers share one survey, and a cluster without a grouped bucket needs none. */
  static async of(node: NodeParts): Promise<Imbalance> {
    const { store } = node;
    const begin = (): Promise<Imbalance> =>
      Imbalance.#survey(node).finally(() => RUNNING_SURVEYS.delete(store));
    return node.buckets.mayHaveGroups
      ? RUNNING_SURVEYS.getOrInsertComputed(store, begin)
      : new Imbalance();
  }

  static async #survey(node: NodeParts): Promise<Imbalance> {
    const { view, cluster } = node;
    const up = view.layout.members.map(({ id }) => id).filter((id) => view.isUp(id));
    const question = { topic: "partitions", body: EMPTY_BYTES } as const;
    return new Imbalance(
      await survey(up, (id) =>
        id === view.self
          ? ownLargePartitions(node)
          : hear(cluster.relay, id, question, LARGE_PARTITIONS, ANSWER_TIMEOUT_MS, "client"),
      ),
    );
  }

  /** Only the partitions whose main group is in one of these buckets. */
  within(hasBucket: (bucket: string) => boolean): Imbalance {
    const kept = [...this.byNode].map(
      ([node, large]) => [node, large.filter(({ bucket }) => hasBucket(bucket))] as const,
    );
    return new Imbalance(new Map(kept));
  }

  excessIn(partition: number): number {
    return this.#excessBytes.get(partition) ?? 0;
  }

  /** The part of a node's bytes that is spread evenly over its partitions. */
  evenBytesOf(node: NodeId, bytes: number): number {
    const large = this.byNode.get(node) ?? [];
    return Math.max(
      0,
      large.reduce((rest, { excessBytes }) => rest - excessBytes, bytes),
    );
  }
}
