/**
 * Lists a bucket's keys in pages, and exports all of them: from the local store on a single node (`bucket-scan.ts`),
 * otherwise from a quorum of every partition's replicas (`cluster-scan.ts`). Unreadable parts are reported, never
 * silently omitted.
 *
 * - Keys are in byte order, and a page of the local store comes from one snapshot. Deleted and expired keys are
 *   skipped, as are groups without a live key.
 * - With a delimiter, everything up to its first occurrence after the prefix is one entry of `prefixes`; the scan then
 *   seeks past the group instead of walking through it.
 * - A scan yields to the event loop (`Turns`). After `SCANNED_KEYS_MAX` keys the page ends early with a cursor, so a
 *   bucket full of tombstones costs many small pages rather than one endless request. A page also ends when its values
 *   reach `PAGE_VALUE_BYTES_MAX`, because 10,000 values could exhaust a node's memory.
 * - Nothing is returned before it is durable.
 */
import { EMPTY_BYTES, compareBytes, concatBytes, prefixSuccessor } from "../../../base/bytes.ts";
import { withoutExpired } from "../../../causality/expired.ts";
import { recordToJson } from "../../../causality/record-json.ts";
import type { Record } from "../../../causality/record.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { ExportedKey, ListPage, ListRequest } from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { BucketScan } from "./bucket-scan.ts";
import { BUFFERED_BYTES_MAX, ClusterScan } from "./cluster-scan.ts";
import { type KeyRange, type KeyScan } from "../../local/keyspace/key-scan.ts";
import type { ScanContent } from "../../peers/peer-messages.ts";
import { LiveScan } from "./live-scan.ts";
import { PAGE_VALUE_BYTES_MAX, PageBuilder } from "./page-builder.ts";
import { ScanMemory } from "./scan-memory.ts";
import { decodeCursor } from "./list-cursor.ts";
import { PAGE_KEYS_MAX, SCAN_TIMEOUT_MS, ScanAnswers } from "./scan-answer.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import { Turns } from "../../../base/concurrency/turns.ts";
import { isWithinGroup } from "../../../ring/partition.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { FairSlots } from "../../../base/concurrency/fair-slots.ts";
import { ExportTurn, READING_EXPORTS_MAX } from "./export-turn.ts";

/** A page begins with this much memory. Beyond these bytes of values it needs that of the largest page. */
const SMALL_PAGE = { heldBytes: 1024 * 1024, valueBytesMax: 512 * 1024 };
const LARGE_PAGE_BYTES = PAGE_VALUE_BYTES_MAX + BUFFERED_BYTES_MAX;
/** The memory of a key in a page, besides its value. */
const KEY_BYTES = 1024;
const GROUPED_KEYS = 256;

export class Listing {
  readonly answers: ScanAnswers;
  readonly memory: ScanMemory;
  /** The simulator lowers it, so that a scan of a few keys has many pages. */
  pageKeysMax = PAGE_KEYS_MAX;
  private readonly node: LocalNode;
  private readonly exportTurns: FairSlots;

  constructor(node: LocalNode) {
    this.answers = new ScanAnswers(node);
    this.memory = new ScanMemory(node, "pages");
    this.node = node;
    this.exportTurns = new FairSlots(node.clock, READING_EXPORTS_MAX);
  }

  defineMetrics(metrics: Metrics): void {
    metrics.gauge(
      "hutch_scans_waiting",
      "Pages of listings that wait for memory",
      () => this.memory.waitingCount + this.answers.memory.waitingCount,
    );
  }

  /** Throws `overloaded` if the page gets no memory or no replica's time within `request.patienceMs`. */
  async page(bucket: Bucket, request: ListRequest): Promise<ListPage> {
    const untilMs = this.node.clock.monoMs() + (request.patienceMs ?? Infinity);
    const smallBytes = SMALL_PAGE.heldBytes + KEY_BYTES * request.limit;
    const page = await this.pageWithin(smallBytes, bucket, request, untilMs);
    return page ?? (await this.pageWithin(LARGE_PAGE_BYTES, bucket, request, untilMs))!; // that size always suffices
  }

  /** Returns `undefined` if the page has outgrown its memory, and would have to wait for more. */
  private async pageWithin(
    heldBytes: number,
    bucket: Bucket,
    request: ListRequest,
    untilMs: number,
  ): Promise<ListPage | undefined> {
    const { node, memory } = this;
    const range = rangeOf(bucket, request);
    const waiting = memory.take(bucket.name, heldBytes, {
      deadlineMs: untilMs,
      signal: request.signal,
    });
    if (waiting !== undefined) await waiting;
    try {
      const content = request.withValues ? "values" : "names";
      // The bucket's replication factor may have changed during the wait.
      const current = waiting === undefined ? bucket : node.buckets.get(bucket.name);
      const readAtMs = node.nowMs();
      using scan = this.scan(
        current,
        range,
        request.isReverse,
        wantedKeysOf(request),
        content,
        untilMs,
      );
      const page = new PageBuilder(node, current, request, scan, readAtMs);
      for (const slice = Turns.of(node.clock).begin(bucket.name); page.cursor === "";) {
        const settling = scan.settle();
        if (settling !== undefined) await settling;
        if (!scan.isValid) break;
        if (slice.add(page.step())) await slice.next();
        if (page.valueBytes <= SMALL_PAGE.valueBytesMax) continue;
        if (heldBytes < LARGE_PAGE_BYTES) {
          if (!memory.tryTake(LARGE_PAGE_BYTES - heldBytes)) return undefined;
          heldBytes = LARGE_PAGE_BYTES;
        }
        request.expectRoomFor?.(page.valueBytes);
      }
      const durable = this.untilDurable(scan, page.sequenceMax);
      if (durable !== undefined) await durable;
      // The scan has judged expiry by the clock at its start, which may have been contradicted since.
      node.time.trusted.expectNotOutvoted();
      return page.finish();
    } catch (thrown) {
      node.store.reportDamage(thrown);
      throw thrown;
    } finally {
      memory.release(heldBytes);
    }
  }

  /**
   * Every key with `prefix` after `after`, with tombstones in place of expired values. Lost data is reported at the
   * end, after all readable keys.
   *
   * @param isWhole a gap is reported at once: a reader that continues after its last key would miss it otherwise
   */
  async *export(
    bucket: Bucket,
    after: Uint8Array,
    isWhole = false,
    signal?: AbortSignal,
    prefix: Uint8Array = EMPTY_BYTES,
  ): AsyncGenerator<ExportedKey> {
    const lower = greater(prefix, after.length === 0 ? after : concatBytes(after, ZERO));
    const upper = prefix.length === 0 ? undefined : prefixSuccessor(prefix);
    const expiredByMs = this.node.nowMs();
    using scan = this.scan(bucket, { lower, upper }, false, Infinity);
    using turn = new ExportTurn(this.node.clock, this.exportTurns);
    try {
      for (const slice = Turns.of(this.node.clock).begin(bucket.name); ; scan.next()) {
        const waiting = turn.beginKey(bucket.name, signal);
        if (waiting !== undefined) await waiting;
        const settling = scan.settle();
        if (settling !== undefined) await settling;
        this.node.time.trusted.expectPast(expiredByMs);
        if (!scan.isValid || (isWhole && scan.gap !== undefined)) break;
        if (slice.add(scan.value.length)) await slice.next();
        const record = recordToJson(withoutExpired(decodeStored(scan.value), expiredByMs));
        const exported = { key: scan.key.slice(), record };
        const durable = this.untilDurable(scan, scan.sequence);
        if (durable !== undefined) await durable;
        turn.endKey();
        yield exported;
      }
      if (scan.gap !== undefined) throw scan.gap;
    } catch (thrown) {
      this.node.store.reportDamage(thrown);
      throw thrown;
    }
  }

  /** The first `limit` keys with the prefix from `start` on, including deleted ones. Throws if one may be missing. */
  async storedKeys(
    bucket: Bucket,
    prefix: Uint8Array,
    start: Uint8Array,
    limit: number,
  ): Promise<readonly Uint8Array[]> {
    const upper = prefix.length === 0 ? undefined : prefixSuccessor(prefix);
    using scan = this.scan(bucket, { lower: greater(prefix, start), upper }, false, limit);
    const slice = Turns.of(this.node.clock).begin();
    const keys: Uint8Array[] = [];
    try {
      for (; ; scan.next()) {
        const settling = scan.settle();
        if (settling !== undefined) await settling;
        if (scan.gap !== undefined) throw scan.gap;
        if (!scan.isValid || keys.push(scan.key.slice()) === limit) return keys;
        if (slice.add(0)) await slice.next();
      }
    } catch (thrown) {
      this.node.store.reportDamage(thrown);
      throw thrown;
    }
  }

  /** Throws if no key was found and part of the bucket could not be read. */
  async firstKeyWhere(
    bucket: Bucket,
    isWanted: (record: Record) => boolean,
  ): Promise<Uint8Array | undefined> {
    using scan = this.scan(bucket, { lower: EMPTY_BYTES, upper: undefined }, false, Infinity);
    try {
      for (const slice = Turns.of(this.node.clock).begin(); ; scan.next()) {
        await scan.settle();
        if (!scan.isValid) break;
        if (isWanted(decodeStored(scan.value))) return scan.key.slice();
        if (slice.add(scan.value.length)) await slice.next();
      }
      if (scan.gap !== undefined) throw scan.gap;
      return undefined;
    } catch (thrown) {
      this.node.store.reportDamage(thrown);
      throw thrown;
    }
  }

  private untilDurable(scan: KeyScan, sequence: number): Promise<void> | undefined {
    const durable = scan.whenDurable(sequence);
    return durable && this.node.work.inTime(durable, SCAN_TIMEOUT_MS);
  }

  private scan(
    bucket: Bucket,
    range: KeyRange,
    isReverse: boolean,
    wantedKeys: number,
    wanted: ScanContent = "records",
    untilMs = Infinity,
  ): KeyScan {
    const { node: local, answers, pageKeysMax } = this;
    const { store, clock, identity, view } = local;
    const isOneGroup = isWithinGroup(bucket.prefix, range.lower, range.upper);
    const partition = isOneGroup ? local.buckets.placeOf(bucket, range.lower).partition : undefined;
    if (view.isWhole) {
      const only = partition === undefined ? undefined : PartitionSet.only(partition);
      return wanted === "records"
        ? new BucketScan(store, clock, bucket.prefix, identity.q, range, isReverse, only)
        : new LiveScan(
            local,
            bucket,
            range,
            {
              isReverse,
              content: wanted,
              expiredByMs: local.nowMs(),
            },
            only,
          );
    }
    const plan = {
      local,
      answers,
      bucket,
      partition,
      isReverse,
      wantedKeys,
      pageKeysMax,
      content: wanted,
      expiredByMs: Math.floor(local.nowMs()),
      untilMs,
    };
    return new ClusterScan(plan, range);
  }
}

/**
 * One extra key shows whether there are more. With a delimiter, groups are skipped, so most keys after the first few
 * would be discarded.
 */
function wantedKeysOf({ limit, delimiter }: ListRequest): number {
  return delimiter.length === 0 ? limit + 1 : Math.min(limit + 1, GROUPED_KEYS);
}

const ZERO = new Uint8Array([0]);

/** Prefix, start, end and cursor as one range. */
function rangeOf(bucket: Bucket, request: ListRequest): KeyRange {
  const { prefix, start, end, cursor, isReverse } = request;
  let lower = greater(prefix, start);
  let upper = smaller(
    prefix.length === 0 ? undefined : prefixSuccessor(prefix),
    end.length === 0 ? undefined : end,
  );
  if (cursor !== "") {
    const bound = decodeCursor(bucket.name, isReverse, cursor);
    if (isReverse) upper = smaller(upper, bound);
    else lower = greater(lower, bound);
  }
  return { lower, upper };
}

function greater(a: Uint8Array, b: Uint8Array): Uint8Array {
  return compareBytes(a, b) < 0 ? b : a;
}

function smaller(a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareBytes(a, b) < 0 ? a : b;
}
