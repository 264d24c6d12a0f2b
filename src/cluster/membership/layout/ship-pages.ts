/**
 * The durable records of one tree in key order, cut into pages for shipping. Pages that follow each other share a scan,
 * so that its read-ahead goes on. A scan pins a snapshot, and is therefore renewed after `SCAN_MS_MAX`.
 */
import { EMPTY_BYTES, equalBytes, prefixSuccessor, startsWith } from "../../../base/bytes.ts";
import { bucketNameOf, bucketPrefix, internalKeyOf } from "../../../ring/partition.ts";
import {
  RECORD_BYTES_MAX,
  RECORDS_MAX,
  type TreeId,
} from "../../repair/anti-entropy/exchange-codec.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { Slices } from "../../peers/pacing/slices.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";
import type { ShipPage } from "./ship-messages.ts";

type NodeParts = NodeWith<"clock" | "store" | "cluster" | "work">;

/** A page fills at most this part of a table, unless it has a single record. */
const PAGE_SHARE = 1 / 8;
/** No page begins in an older scan. */
const SCAN_MS_MAX = 1000;
/** Records are copied into buffers of this size: an allocation for each would cost more than the copy. */
const BUFFER_BYTES = 64 * 1024;

export class ShipPages {
  private readonly node: NodeParts;
  private readonly tree: TreeId;
  private readonly pageBytes: number;
  private scan: PartitionScan | undefined;
  private scanBeganMs = 0;
  /** The key prefix of the last bucket seen of this tree. */
  private bucketStart: Uint8Array | undefined;
  private buffer: Uint8Array = EMPTY_BYTES;
  private usedBytes = 0;

  constructor(node: NodeParts, tree: TreeId) {
    this.node = node;
    this.tree = tree;
    this.pageBytes = Math.min(RECORD_BYTES_MAX, node.store.ingestion.tableBytes * PAGE_SHARE);
  }

  /** The page that begins at `lower`; one at a time. Throws `CorruptionError`. */
  async read(lower: Uint8Array): Promise<ShipPage> {
    const { clock } = this.node;
    const { pace } = this.node.work;
    const scan = this.scanFrom(lower);
    const records: ScannedEntry[] = [];
    let slices = new Slices(clock, pace);
    let sequenceMax = 0;
    for (let bytes = 0; ;) {
      let hasEntry = scan.hasEntry();
      if (typeof hasEntry !== "boolean") {
        // Waiting for the disk is no work of the event loop.
        [hasEntry] = await Promise.all([hasEntry, slices.rest()]);
        slices = new Slices(clock, pace);
      }
      if (!hasEntry) break;
      const { key, value } = scan;
      const behind = this.endOfOtherBucket(key);
      if (behind === undefined) {
        bytes += key.length + value.length;
        if (records.length >= RECORDS_MAX || (records.length > 0 && bytes > this.pageBytes)) break;
        records.push({ key: this.copy(key), record: this.copy(value) });
        sequenceMax = Math.max(sequenceMax, scan.sequence);
        scan.next();
      } else scan.skipTo(behind);
      const rest = slices.add(value.length);
      if (rest !== undefined) await rest;
    }
    await scan.whenDurable(sequenceMax);
    return { lower, upper: scan.position ?? EMPTY_BYTES, records };
  }

  /** Closes the scan; the next page opens another. */
  release(): void {
    this.scan?.[Symbol.dispose]();
    this.scan = undefined;
  }

  [Symbol.dispose](): void {
    this.release();
  }

  private scanFrom(lower: Uint8Array): PartitionScan {
    const { clock, store } = this.node;
    const position = this.scan?.position;
    const isThere = position !== undefined && equalBytes(position, lower);
    if (!isThere || clock.monoMs() - this.scanBeganMs > SCAN_MS_MAX) this.release();
    if (this.scan === undefined) this.scanBeganMs = clock.monoMs();
    const range = { lower, upper: undefined };
    return (this.scan ??= new PartitionScan(store, [this.tree.partition], range, false));
  }

  /** Returns `undefined` for a key of this tree. For a bucket with another replication factor, returns its end. */
  private endOfOtherBucket(key: Uint8Array): Uint8Array | undefined {
    if (this.bucketStart !== undefined && startsWith(key, this.bucketStart)) return undefined;
    const name = bucketNameOf(key);
    const start = internalKeyOf(this.tree.partition, bucketPrefix(name), EMPTY_BYTES);
    if (this.node.cluster.copies.copiesOf(name) !== this.tree.n) return prefixSuccessor(start);
    this.bucketStart = start;
    return undefined;
  }

  private copy(bytes: Uint8Array): Uint8Array {
    if (this.usedBytes + bytes.length > this.buffer.length) {
      this.buffer = new Uint8Array(Math.max(bytes.length, Math.min(BUFFER_BYTES, this.pageBytes)));
      this.usedBytes = 0;
    }
    this.buffer.set(bytes, this.usedBytes);
    this.usedBytes += bytes.length;
    return this.buffer.subarray(this.usedBytes - bytes.length, this.usedBytes);
  }
}
