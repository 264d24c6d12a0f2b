/**
 * Responds to a scan from the local store: one page of durable records in key order, bounded in keys and bytes.
 *
 * The page comes from one snapshot, and the caller resumes after its last key with another. Opening costs about one
 * seek per partition, so a long scan asks to keep it open (`kept-scans.ts`).
 */
import { pooledCopy } from "../../../base/collections/byte-pool.ts";
import { concatBytes } from "../../../base/bytes.ts";
import { withoutExpired } from "../../../causality/expired.ts";
import { isSingleWithoutExpiry } from "../../../causality/record.ts";
import { bucketPrefix } from "../../../ring/partition.ts";
import { BucketScan } from "./bucket-scan.ts";
import type { KeptScans } from "./kept-scans.ts";
import { digestOf } from "./record-digest.ts";
import { DIGESTED_BYTES_MIN } from "../../keys/replicated/coordinate-get.ts";
import { type KeyRange } from "../../local/keyspace/key-scan.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { ScanMessage, ScanReply, ScannedEntry } from "../../peers/peer-messages.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { expectFilled } from "./filled-partitions.ts";
import { Turns } from "../../../base/concurrency/turns.ts";

type NodeParts = NodeWith<"identity" | "clock" | "store" | "work" | "view" | "buckets">;

/** The limits of a page, whatever the request says. A single entry may exceed the byte limit. */
export const PAGE_KEYS_MAX = 4096;
export const PAGE_BYTES_MAX = 1024 * 1024;
/** A node that takes longer is replaced by another replica. That includes this node if its disk is slow. */
export const SCAN_TIMEOUT_MS = 2000;
const ZERO = new Uint8Array([0]);

/**
 * Throws `CorruptionError` if an entry is unreadable. The SSTable is then taken out of service, and later scans report
 * its range as lost.
 */
export async function answerScan(
  node: NodeParts,
  message: ScanMessage,
  kept?: KeptScans,
): Promise<ScanReply> {
  const reader = message.kind === "resume" && !message.isReverse ? message.reader : undefined;
  let scan: BucketScan | PartitionScan | undefined;
  try {
    if (reader !== undefined) scan = kept?.take(reader, message.lower);
    scan ??= openScan(node, message);
    const reply = await answerFrom(scan, node, message);
    if (reader !== undefined && reply.hasMore && scan instanceof BucketScan) {
      const lower = concatBytes(reply.entries.at(-1)!.key, ZERO); // a full page has an entry
      if (kept?.keep(reader, lower, scan) === true) scan = undefined;
    }
    return reply;
  } catch (thrown) {
    node.store.reportDamage(thrown);
    throw thrown;
  } finally {
    scan?.[Symbol.dispose]();
  }
}

function openScan(
  node: NodeParts,
  { bucket, partitions, lower, upper, isReverse }: ScanMessage,
): BucketScan | PartitionScan {
  const { store, clock, identity } = node;
  const set = new PartitionSet(partitions);
  const range: KeyRange = { lower, upper: upper.length === 0 ? undefined : upper };
  if (bucket !== "") {
    expectFilled(node, bucket, set);
    return new BucketScan(store, clock, bucketPrefix(bucket), identity.q, range, isReverse, set);
  }
  const known = set.members().filter((partition) => partition < identity.q);
  return new PartitionScan(store, known, range, isReverse);
}

async function answerFrom(
  scan: BucketScan | PartitionScan,
  node: NodeParts,
  message: ScanMessage,
): Promise<ScanReply> {
  const keysMax = Math.min(message.keysMax, PAGE_KEYS_MAX);
  const bytesMax = Math.min(message.bytesMax, PAGE_BYTES_MAX);
  const entries: ScannedEntry[] = [];
  const slice = Turns.of(node.clock).begin();
  const digested = message.kind === "resume" ? new PartitionSet(message.digested) : undefined;
  let bytes = 0;
  let sequenceMax = 0;
  for (; ; scan.next()) {
    const hasEntry = scan.hasEntry();
    if (hasEntry !== true && !(await hasEntry)) break;
    const { key } = scan;
    const entryBytes = key.length + scan.valueLength;
    const isFull = entries.length >= keysMax || bytes + entryBytes > bytesMax;
    if (isFull && entries.length > 0) break;
    const record = sentRecord(scan.value, message);
    const isDigested =
      scan instanceof BucketScan &&
      record.length >= DIGESTED_BYTES_MIN &&
      digested?.has(scan.partition);
    entries.push({ key: key.slice(), record: isDigested ? digestOf(record) : pooledCopy(record) });
    bytes += entryBytes;
    if (scan.sequence > sequenceMax) sequenceMax = scan.sequence;
    if (slice.add(entryBytes)) await slice.next();
  }
  const { isValid: hasMore, isIncomplete } = scan;
  const durable = scan.whenDurable(sequenceMax);
  if (durable !== undefined) await node.work.inTime(durable, SCAN_TIMEOUT_MS);
  return { kind: "scan", entries, hasMore, isIncomplete };
}

/** The clock of the asking node decides, so a replica whose clock is ahead hides no live value. */
function sentRecord(stored: Uint8Array, message: ScanMessage): Uint8Array {
  if (message.kind === "scan" || isSingleWithoutExpiry(stored)) return stored;
  const record = decodeStored(stored);
  const trimmed = withoutExpired(record, message.expiredByMs);
  return trimmed === record ? stored : encodeState(trimmed);
}
