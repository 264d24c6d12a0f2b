/**
 * Responds to a scan from the local store: one page of durable records in key order, bounded in keys and bytes.
 *
 * The page comes from one snapshot, and the caller resumes after its last key with another. Opening costs about one
 * seek per partition, so a long scan asks to keep it open (`kept-scans.ts`).
 *
 * A busy replica responds in time, because silence would make its reader ask another one. It refuses with `overloaded`
 * if it gets no memory, and ends a slow page early. A page that ends among dead keys has the last of them, without a
 * record, to show how far it has come.
 */
import { pooledCopy } from "../../../base/collections/byte-pool.ts";
import { EMPTY_BYTES, concatBytes } from "../../../base/bytes.ts";
import { withoutExpired } from "../../../causality/expired.ts";
import { isSingleWithoutExpiry } from "../../../causality/record.ts";
import type { Clock } from "../../../ports/clock.ts";
import { isSummary } from "./key-summary.ts";
import { BucketScan, HELD_BYTES_MAX } from "./bucket-scan.ts";
import { KeptScans } from "./kept-scans.ts";
import { digestOf } from "./record-digest.ts";
import { DIGESTED_BYTES_MIN } from "../../keys/request/known-digest.ts";
import { type KeyRange } from "../../local/keyspace/key-scan.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { ScanMessage, ScanReply, ScannedEntry } from "../../peers/peer-messages.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { expectFilled } from "./filled-partitions.ts";
import { Turns } from "../../../base/concurrency/turns.ts";
import { LiveScan, SCANNED_KEYS_MAX } from "./live-scan.ts";
import { ScanMemory } from "./scan-memory.ts";

type NodeParts = NodeWith<
  "identity" | "clock" | "store" | "work" | "view" | "buckets" | "data" | "ports"
>;

/** The limits of a page, whatever the request says. A single entry may exceed the byte limit. */
export const PAGE_KEYS_MAX = 4096;
export const PAGE_BYTES_MAX = 1024 * 1024;
/** A node that takes longer is replaced by another replica. That includes this node if its disk is slow. */
export const SCAN_TIMEOUT_MS = 2000;
/** The shares of its time after which a page stops waiting for memory, and ends early. */
const WAITING_SHARE = 1 / 4;
const READING_SHARE = 1 / 2;
/** The blocks under the iterators of one partition. */
const PARTITION_BYTES = 16 * 1024;
const ZERO = new Uint8Array([0]);

type LocalScan = BucketScan | PartitionScan;

export class ScanAnswers {
  readonly kept: KeptScans;
  readonly memory: ScanMemory;
  readonly #node: NodeParts;

  constructor(node: NodeParts) {
    this.#node = node;
    this.kept = new KeptScans(node.clock);
    this.memory = new ScanMemory(node, "sources");
  }

  /**
   * Throws `CorruptionError` if an entry is unreadable. The SSTable is then taken out of service, and later scans
   * report its range as lost.
   */
  async answer(message: ScanMessage, budgetMs = SCAN_TIMEOUT_MS): Promise<ScanReply> {
    const { clock, store, work } = this.#node;
    const partitions = new PartitionSet(message.partitions);
    const page = new ScannedPage(message, clock, clock.monoMs() + READING_SHARE * budgetMs);
    const bytes = page.bytesMax + Math.min(HELD_BYTES_MAX, PARTITION_BYTES * partitions.size);
    const waiting = this.memory.take(message.bucket, bytes, {
      deadlineMs: clock.monoMs() + WAITING_SHARE * budgetMs,
      signal: undefined,
    });
    if (waiting !== undefined) await waiting;
    const { reader } = message;
    let scan: LocalScan | undefined;
    let soughtCount: number | undefined;
    try {
      if (reader !== "")
        scan = this.kept.take(reader, message.isReverse ? message.upper : message.lower);
      scan ??= this.#open(message, partitions);
      await page.fill(scan);
      if (scan instanceof BucketScan) soughtCount = scan.soughtCount;
      if (
        reader !== "" &&
        page.isLikelyContinued &&
        scan instanceof BucketScan &&
        this.kept.keep(reader, page.end, scan)
      )
        scan = undefined;
    } catch (thrown) {
      store.reportDamage(thrown);
      throw thrown;
    } finally {
      scan?.[Symbol.dispose]();
      this.memory.release(bytes);
    }
    if (page.durable !== undefined) await work.inTime(page.durable, SCAN_TIMEOUT_MS);
    return soughtCount === undefined ? page.reply : { ...page.reply, soughtCount };
  }

  #open(message: ScanMessage, partitions: PartitionSet): LocalScan {
    const { store, clock, identity, buckets } = this.#node;
    const { bucket: name, lower, upper, isReverse } = message;
    const range: KeyRange = { lower, upper: upper.length === 0 ? undefined : upper };
    if (name === "") {
      const known = partitions.members().filter((partition) => partition < identity.q);
      return new PartitionScan(store, known, range, isReverse);
    }
    expectFilled(this.#node, name, partitions);
    const bucket = buckets.get(name);
    return message.content !== "records"
      ? new LiveScan(this.#node, bucket, range, message, partitions)
      : new BucketScan(store, clock, bucket.prefix, identity.q, range, isReverse, partitions);
  }
}

class ScannedPage {
  readonly bytesMax: number;
  hasMore = false;
  durable: Promise<void> | undefined = undefined;
  readonly #message: ScanMessage;
  readonly #clock: Clock;
  readonly #untilMs: number;
  readonly #isForNames: boolean;
  readonly #digested: PartitionSet;
  readonly #entries: ScannedEntry[] = [];
  #bytes = 0;
  #skippedCount = 0;
  #isLate = false;
  #isIncomplete = false;

  constructor(message: ScanMessage, clock: Clock, untilMs: number) {
    this.#message = message;
    this.#clock = clock;
    this.#untilMs = untilMs;
    this.#isForNames = message.content === "names";
    this.#digested = new PartitionSet(message.digested);
    this.bytesMax = Math.min(message.bytesMax, PAGE_BYTES_MAX);
  }

  /** A page of values that has all its keys is usually all that its reader wanted. */
  get isLikelyContinued(): boolean {
    const message = this.#message;
    const isForValues = message.content === "values";
    return this.hasMore && !(isForValues && this.#entries.length >= message.keysMax);
  }

  /** The bound of the next page. Requires `hasMore`. */
  get end(): Uint8Array {
    const { key } = this.#entries.at(-1)!;
    return this.#message.isReverse ? key : concatBytes(key, ZERO);
  }

  get reply(): ScanReply {
    const { hasMore } = this;
    const reply = {
      kind: "scan",
      entries: this.#entries,
      hasMore,
      isIncomplete: this.#isIncomplete,
    } as const;
    return this.#skippedCount === 0 ? reply : { ...reply, skippedCount: this.#skippedCount };
  }

  async fill(scan: LocalScan): Promise<void> {
    const slice = Turns.of(this.#clock).begin(this.#message.bucket);
    let sequenceMax = 0;
    for (let isLast = false; ;) {
      const hasEntry = scan.hasEntry();
      if (hasEntry !== true) {
        if (hasEntry === false || !(await hasEntry)) break;
        this.#isLate =
          this.#entries.length + this.#skippedCount > 0 && this.#clock.monoMs() >= this.#untilMs;
      }
      if (isLast || this.#isFullBefore(scan)) break;
      isLast = this.#isLate || this.#skippedCount >= SCANNED_KEYS_MAX;
      if (scan.sequence > sequenceMax) sequenceMax = scan.sequence;
      if (!slice.add(this.#take(scan, isLast))) continue;
      await slice.next();
      this.#isLate = this.#clock.monoMs() >= this.#untilMs;
    }
    this.hasMore = scan.isValid;
    this.#isIncomplete = scan.isIncomplete;
    this.durable = scan.whenDurable(sequenceMax);
  }

  #isFullBefore(scan: LocalScan): boolean {
    const count = this.#entries.length;
    if (count === 0) return false;
    if (count >= Math.min(this.#message.keysMax, PAGE_KEYS_MAX)) return true;
    return this.#bytes + (this.#isForNames ? 0 : scan.valueLength) > this.bytesMax;
  }

  /** Moves the scan past its entry, and returns the bytes that were read. */
  #take(scan: LocalScan, isLast: boolean): number {
    const { value } = scan;
    if (scan instanceof LiveScan && value.length === 0) {
      if (isLast) this.#entries.push({ key: scan.key, record: EMPTY_BYTES });
      const before = scan.skippedCount;
      scan.next();
      this.#skippedCount += 1 + scan.skippedCount - before;
      return 0;
    }
    const key = scan instanceof BucketScan ? scan.key : scan.key.slice();
    this.#entries.push({
      key,
      record: this.#isForNames && isSummary(value) ? value : this.#sent(scan, value),
    });
    this.#bytes += key.length + value.length;
    scan.next();
    return value.length;
  }

  /** The clock of the asking node decides, so a replica whose clock is ahead hides no live value. */
  #sent(scan: LocalScan, stored: Uint8Array): Uint8Array {
    const record = trimmed(stored, this.#message.expiredByMs);
    const isDigested =
      scan instanceof BucketScan &&
      record.length >= DIGESTED_BYTES_MIN &&
      this.#digested.has(scan.partition);
    return isDigested ? digestOf(record) : pooledCopy(record);
  }
}

export function trimmed(stored: Uint8Array, expiredByMs: number): Uint8Array {
  if (expiredByMs === 0 || isSingleWithoutExpiry(stored)) return stored;
  const record = decodeStored(stored);
  const rest = withoutExpired(record, expiredByMs);
  return rest === record ? stored : encodeState(rest);
}
