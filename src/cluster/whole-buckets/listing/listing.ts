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
import type {
  ExportedKey,
  KeyState,
  ListPage,
  ListRequest,
  ListedKey,
} from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { BucketScan } from "./bucket-scan.ts";
import { ClusterScan } from "./cluster-scan.ts";
import { type KeyRange, type KeyScan } from "../../local/keyspace/key-scan.ts";
import type { KeyAnswer } from "../../local/replica/key-state.ts";
import { KeptScans } from "./kept-scans.ts";
import { decodeCursor, encodeCursor } from "./list-cursor.ts";
import { PAGE_KEYS_MAX, SCAN_TIMEOUT_MS } from "./scan-answer.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import { TRIMMING_VERSION } from "../../peers/peer-protocol.ts";
import { sizeOf } from "../../../quorum/whole-value.ts";
import { Turns } from "../../../base/concurrency/turns.ts";

export const SCANNED_KEYS_MAX = 100_000;
/** The same as the limit of a batch. A page has at least one key. */
export const PAGE_VALUE_BYTES_MAX = 16 * 1024 * 1024;
const GROUPED_KEYS = 256;

export class Listing {
  readonly kept: KeptScans;
  /** The simulator lowers it, so that a scan of a few keys has many pages. */
  pageKeysMax = PAGE_KEYS_MAX;
  private readonly node: LocalNode;

  constructor(node: LocalNode) {
    this.kept = new KeptScans(node.clock);
    this.node = node;
  }

  async page(bucket: Bucket, request: ListRequest): Promise<ListPage> {
    const range = rangeOf(bucket, request);
    using scan = this.scan(bucket, range, request.isReverse, wantedKeysOf(request));
    try {
      const page = new PageBuilder(bucket, request, scan);
      await this.fill(page, bucket, request, scan);
      await this.untilDurable(scan, page.sequenceMax);
      return page.finish();
    } catch (thrown) {
      this.node.store.reportDamage(thrown);
      throw thrown;
    }
  }

  private async fill(
    page: PageBuilder,
    bucket: Bucket,
    request: ListRequest,
    scan: KeyScan,
  ): Promise<void> {
    const slice = Turns.of(this.node.clock).begin();
    for (let scanned = 1; ; scanned++) {
      const settling = scan.settle();
      if (settling !== undefined) await settling;
      if (!scan.isValid) return;
      if (slice.add(scan.value.length)) await slice.next();
      if (scanned > SCANNED_KEYS_MAX) return page.stopHere();
      page.see(scan.sequence);
      const value = request.withValues ? scan.value.slice() : scan.value;
      const answer = this.node.data.answers.stored(
        this.node.buckets.placeOf(bucket, scan.key),
        value,
      );
      if (!answer.isLive) scan.next();
      else if (page.isFull) return page.stopHere();
      else page.add(answer);
    }
  }

  /**
   * Every key after `after`, with tombstones in place of expired values. Lost data is reported at the end, after all
   * readable keys.
   *
   * @param isWhole a gap is reported at once: a reader that continues after its last key would miss it otherwise
   */
  async *export(bucket: Bucket, after: Uint8Array, isWhole = false): AsyncGenerator<ExportedKey> {
    const lower = after.length === 0 ? after : concatBytes(after, ZERO);
    const expiredByMs = trimmedByMs(this.node);
    using scan = this.scan(bucket, { lower, upper: undefined }, false, Infinity);
    try {
      for (const slice = Turns.of(this.node.clock).begin(); ; scan.next()) {
        const settling = scan.settle();
        if (settling !== undefined) await settling;
        if (!scan.isValid || (isWhole && scan.gap !== undefined)) break;
        if (slice.add(scan.value.length)) await slice.next();
        const record = recordToJson(withoutExpired(decodeStored(scan.value), expiredByMs));
        const exported = { key: scan.key.slice(), record };
        const durable = this.untilDurable(scan, scan.sequence);
        if (durable !== undefined) await durable;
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

  private scan(bucket: Bucket, range: KeyRange, isReverse: boolean, wantedKeys: number): KeyScan {
    const { store, clock, identity, view } = this.node;
    if (view.isWhole)
      return new BucketScan(store, clock, bucket.prefix, identity.q, range, isReverse);
    const expiredByMs = trimmedByMs(this.node);
    const { node: local, kept, pageKeysMax } = this;
    return new ClusterScan(
      { local, kept, bucket, isReverse, wantedKeys, pageKeysMax, expiredByMs },
      range,
    );
  }
}

/**
 * Scans and exports trim the values that have expired by this time. It is 0 beside an older member, which cannot trim a
 * scan, and would import such an export without the care of `imports/unsafe-tombstones.ts`.
 */
export function trimmedByMs(node: LocalNode): number {
  return node.cluster.versions.allSpeak(TRIMMING_VERSION) ? node.nowMs() : 0;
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

/** Collects one page while the scan moves. */
class PageBuilder {
  sequenceMax = 0;
  private readonly bucket: Bucket;
  private readonly request: ListRequest;
  private readonly scan: KeyScan;
  private readonly keys: ListedKey[] = [];
  private readonly prefixes: Uint8Array[] = [];
  private valueBytes = 0;
  private cursor = "";

  constructor(bucket: Bucket, request: ListRequest, scan: KeyScan) {
    this.bucket = bucket;
    this.request = request;
    this.scan = scan;
  }

  get isFull(): boolean {
    const { keys, prefixes, request } = this;
    return (
      keys.length + prefixes.length >= request.limit || this.valueBytes >= PAGE_VALUE_BYTES_MAX
    );
  }

  /** An omitted key is information too, so its state must also be durable. */
  see(sequence: number): void {
    if (sequence > this.sequenceMax) this.sequenceMax = sequence;
  }

  /** Adds the current live key, or its group, and moves the scan past it. */
  add(answer: KeyAnswer): void {
    const { scan } = this;
    const group = groupOf(scan.key, this.request);
    if (group !== undefined) {
      this.prefixes.push(group);
      scan.skip(group);
      return;
    }
    const { withValues } = this.request;
    if (withValues) for (const { value } of answer.siblings) this.valueBytes += value.length;
    this.keys.push(listedKey(scan.key.slice(), answer, withValues ? answer : undefined)!); // it is live
    scan.next();
  }

  /** The next page starts with the key under the scan. */
  stopHere(): void {
    const { isReverse } = this.request;
    const bound = isReverse ? concatBytes(this.scan.key, ZERO) : this.scan.key;
    this.cursor = encodeCursor(this.bucket.name, isReverse, bound);
  }

  finish(): ListPage {
    const { keys, prefixes, cursor } = this;
    return { keys, prefixes, cursor, isPartial: this.scan.gap !== undefined };
  }
}

function groupOf(key: Uint8Array, { prefix, delimiter }: ListRequest): Uint8Array | undefined {
  if (delimiter.length === 0) return undefined;
  for (let at = prefix.length; at + delimiter.length <= key.length; at++)
    if (compareBytes(key.subarray(at, at + delimiter.length), delimiter) === 0)
      return key.slice(0, at + delimiter.length);
  return undefined;
}

/** Returns `undefined` if there is no value. @param state passed on to the caller, if values are wanted */
export function listedKey(
  key: Uint8Array,
  { siblings, etag }: KeyState,
  state: KeyState | undefined,
): ListedKey | undefined {
  const newest = siblings.find(({ isDeleted }) => !isDeleted);
  if (newest === undefined) return undefined;
  const { expiresAtMs } = newest;
  return {
    key,
    etag,
    sizeBytes: sizeOf(newest),
    expiresAtMs,
    siblingCount: siblings.length,
    state,
  };
}
