/**
 * One slice of a sweep: copies of the records in a range of a partition that have been dead for long enough. The scan
 * reads only blocks whose summaries say that something in them is due. It can therefore meet a dead record whose newer
 * version lies in a skipped block, so a point read confirms each one.
 */
import { equalBytes } from "../../../base/bytes.ts";
import { newestDot } from "../../../causality/provenance.ts";
import { deathOf } from "../../../causality/retention.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import { isLinked } from "./collect-answers.ts";
import type { CollectItem } from "./collect-messages.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { CollectionDue } from "./collection-due.ts";

type NodeParts = NodeWith<"config" | "store" | "buckets" | "view" | "nowMs" | "parameters">;

const SLICE_BYTES = 1024 * 1024;

export interface DeadRecord extends CollectItem {
  readonly record: Uint8Array;
}

/** Records whose buckets have the same replicas. */
export interface DeadGroup {
  /** The replication factor of the buckets. */
  readonly n: ReplicaCount;
  /** The name of the bucket, if it is linked. Such a group has only one bucket. */
  readonly linkedBucket: string | undefined;
  readonly records: DeadRecord[];
}

export interface DeadPage {
  /** At most `collectPageKeys` records in all. */
  readonly groups: readonly DeadGroup[];
  /** The key at which to resume, or `undefined` at the end of the partition. */
  readonly next: Uint8Array | undefined;
  /** The bytes that were read. */
  readonly bytes: number;
}

/**
 * Reports to `due` every record that is dead or will expire, but cannot be collected yet. Rejects with
 * `CorruptionError`, also if part of the range is lost.
 */
export async function readDead(
  node: NodeParts,
  due: CollectionDue,
  partition: number,
  lower: Uint8Array,
): Promise<DeadPage> {
  const diedBeforeMs = node.nowMs() - node.config.gcDelayMs;
  const isDue = (diedAtMs: number): boolean => {
    if (diedAtMs >= diedBeforeMs) due.noteDeath(partition, diedAtMs);
    return diedAtMs < diedBeforeMs;
  };
  const range = { lower, upper: undefined };
  using scan = new PartitionScan(node.store, [partition], range, false, { wants: isDue });
  const { collectSliceEntries, collectPageKeys } = node.parameters;
  const candidates: DeadRecord[] = [];
  let bytes = 0;
  for (let entries = 0; await scan.hasEntry(); scan.next(), entries++) {
    const isFull = entries >= collectSliceEntries || bytes >= SLICE_BYTES;
    if (isFull || candidates.length >= collectPageKeys) break;
    bytes += scan.key.length + scan.value.length;
    if (isDue(deathOf(scan.value)))
      candidates.push(deadRecord(scan.key.slice(), scan.value.slice()));
  }
  const next = scan.isValid ? scan.key.slice() : undefined;
  await node.store.whenAllCached(candidates.map(({ internalKey }) => internalKey));
  return {
    groups: groupsOf(
      node,
      candidates.filter((dead) => isCurrent(node, dead)),
    ),
    next,
    bytes,
  };
}

function isCurrent({ store }: NodeParts, { internalKey, record }: DeadRecord): boolean {
  const stored = store.get(internalKey);
  return stored !== undefined && equalBytes(stored.value, record);
}

function groupsOf(node: NodeParts, records: readonly DeadRecord[]): DeadGroup[] {
  const groups: DeadGroup[] = [];
  for (const record of records) {
    const place = node.buckets.locate(record.internalKey);
    const linkedBucket = isLinked(place) ? place.bucket.name : undefined;
    groupOf(groups, node.view.copiesOf(place.bucket), linkedBucket).records.push(record);
  }
  return groups;
}

function deadRecord(internalKey: Uint8Array, record: Uint8Array): DeadRecord {
  const newest = newestDot(decodeStored(record));
  return { internalKey, record, newest, digest: stateDigest(record) };
}

function groupOf(
  groups: DeadGroup[],
  n: ReplicaCount,
  linkedBucket: string | undefined,
): DeadGroup {
  const known = groups.find((group) => group.n === n && group.linkedBucket === linkedBucket);
  if (known !== undefined) return known;
  const group = { n, linkedBucket, records: [] };
  groups.push(group);
  return group;
}
