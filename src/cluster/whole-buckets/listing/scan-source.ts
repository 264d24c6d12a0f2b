/**
 * One node's records of some partitions, as the input queue of a merge. It is filled page by page, at most one page
 * ahead.
 *
 *   dry --fill--> entries --advance, seek--> dry --fill--> ... --> ended, or failed: earlier entries stay valid
 *
 * Pages start small and double, up to 4096 keys and 1 MiB. The next page is prefetched, unless the reader already has
 * as many keys as it wants.
 */
import { EMPTY_BYTES, compareBytes, concatBytes, hex } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import type { CoveringNode } from "./partition-coverage.ts";
import type { PartitionSet } from "../../local/keyspace/partition-set.ts";
import {
  PeerError,
  type ScanContent,
  type ScanMessage,
  type ScanReply,
  type ScannedEntry,
} from "../../peers/peer-messages.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { tooManyScans } from "./scan-memory.ts";
import { PAGE_KEYS_MAX, SCAN_TIMEOUT_MS, type ScanAnswers } from "./scan-answer.ts";

const FIRST_PAGE_BYTES = 256 * 1024;
/** The page size after a seek: enough to find small groups in one page, and little to discard if they are large. */
const SEEK_PAGE_KEYS = 256;
/** After a page with this many groups, pages go on growing: reading their keys costs less than starting over. */
const SMALL_GROUPS_MIN = 4;
/** A replica that is too busy is asked again after this pause. */
const BUSY_PAUSE_MS = 20;
/** Each ask has waited at the replica, so these take about a minute. The scan then fails with `overloaded`. */
const BUSY_ASKS_MAX = 120;
const READER_BYTES = 16;
const ZERO = new Uint8Array([0]);

/** The parameters that all sources of one scan share. */
export interface ScanPlan {
  /** The node that runs the scan. */
  readonly local: LocalNode;
  readonly answers: ScanAnswers;
  readonly content: ScanContent;
  /** The monotonic time after which a busy replica is not asked again. */
  readonly untilMs: number;
  readonly bucket: Bucket;
  /** Set if the range lies within one group. */
  readonly partition: number | undefined;
  readonly isReverse: boolean;
  /** About as many keys as the reader will take, or Infinity for all. Beyond them no page is prefetched. */
  readonly wantedKeys: number;
  /** The most keys in one page of a source. */
  readonly pageKeysMax: number;
  /** Values that have expired by this time come as tombstones. */
  readonly expiredByMs: number;
}

/** The page sizes of a source. */
export interface PageSizes {
  readonly firstKeys: number;
  readonly bytesMax: number;
}

type Outcome = ScanReply | "busy" | "failed";

export class ScanSource {
  readonly node: NodeId;
  readonly partitions: PartitionSet;
  /** The node has stopped responding. */
  hasFailed = false;
  /**
   * The range that the node cannot provide, because it failed or has lost data. It starts at the reader's position when
   * that became known.
   */
  unanswered: KeyRange | undefined;
  /** The bitmap of the partitions whose records another source sends. */
  digested: Uint8Array = EMPTY_BYTES;
  /** The dead keys that the node has left out. */
  skippedCount = 0;
  /** The partitions in which the node has sought its first page. */
  soughtCount = 0;
  /** How long the reader has waited for the last page; Infinity during a wait. */
  waitedMs = Infinity;
  private readonly plan: ScanPlan;
  private readonly sizes: PageSizes;
  /** The range that has not arrived yet. Entries outside it are skipped. */
  range: KeyRange;
  private entries: readonly ScannedEntry[] = [];
  private at = 0;
  private hasMore = true;
  private pageKeys: number;
  private pageBytes: number;
  private keysTaken = 0;
  /** The seeks within the current page. */
  private seekCount = 0;
  /** The name under which the node keeps its position. */
  private reader = "";
  private inFlight: Promise<Outcome> | undefined;

  constructor(
    plan: ScanPlan,
    { node, partitions }: CoveringNode,
    range: KeyRange,
    sizes: PageSizes,
  ) {
    this.plan = plan;
    this.node = node;
    this.partitions = partitions;
    this.range = range;
    this.sizes = sizes;
    this.pageKeys = Math.min(sizes.firstKeys, PAGE_KEYS_MAX);
    this.pageBytes = Math.min(sizes.bytesMax, FIRST_PAGE_BYTES);
  }

  /** The next entry, or `undefined` if the queue is empty or the source has ended. */
  get head(): ScannedEntry | undefined {
    return this.entries[this.at];
  }

  get isDry(): boolean {
    return this.at >= this.entries.length && this.hasMore;
  }

  /** Afterwards the source has a head, has ended, or has failed. Throws `overloaded`. */
  async fill(): Promise<void> {
    const { local, bucket, untilMs } = this.plan;
    const beganMs = local.clock.monoMs();
    this.waitedMs = Infinity;
    for (let busyCount = 0; this.isDry;) {
      this.inFlight ??= this.ask();
      const reply = await this.inFlight;
      this.inFlight = undefined;
      // The scan may have ended meanwhile.
      if (!this.hasMore) return;
      if (reply === "failed") return this.fail();
      if (reply !== "busy") this.take(reply);
      else if (++busyCount < BUSY_ASKS_MAX && local.clock.monoMs() < untilMs)
        await local.clock.sleep(BUSY_PAUSE_MS);
      else throw tooManyScans(bucket.name);
    }
    this.waitedMs = local.clock.monoMs() - beganMs;
  }

  private fail(): void {
    this.unanswered ??= this.range;
    this.hasFailed = true;
    this.hasMore = false;
  }

  private take(reply: ScanReply): void {
    const last = reply.entries.at(-1);
    if (last === undefined && reply.hasMore) return this.fail();
    if (reply.isIncomplete) this.unanswered ??= this.range;
    this.entries = reply.entries;
    this.at = 0;
    this.seekCount = 0;
    this.skippedCount += reply.skippedCount ?? 0;
    this.soughtCount ||= reply.soughtCount ?? this.partitions.size;
    this.keysTaken += reply.entries.length;
    // If the reader has seeked while the page was in flight, the page starts before the bound.
    this.dropBefore(this.plan.isReverse ? this.range.upper : this.range.lower);
    this.hasMore = reply.hasMore;
    if (last === undefined || !reply.hasMore) return;
    this.pass(this.plan.isReverse ? last.key : concatBytes(last.key, ZERO));
    const isAhead = this.head !== undefined && last.record.length > 0;
    if (isAhead && this.keysTaken < this.plan.wantedKeys) this.inFlight = this.ask();
  }

  /** The node keeps its scan open from the second page on, and from the first if large values may cut that short. */
  private ask(): Promise<Outcome> {
    const { local, bucket, isReverse, content, expiredByMs, pageKeysMax } = this.plan;
    if (this.keysTaken > 0 || (content === "values" && this.plan.partition === undefined))
      this.reader ||= hex(local.ports.random.bytes(READER_BYTES));
    const message: ScanMessage = {
      kind: "range",
      bucket: bucket.name,
      partitions: this.partitions.bytes,
      lower: this.range.lower,
      upper: this.range.upper ?? EMPTY_BYTES,
      isReverse,
      keysMax: Math.min(this.pageKeys, pageKeysMax),
      bytesMax: this.pageBytes,
      expiredByMs,
      reader: this.reader,
      digested: this.digested,
      content,
    };
    this.pageKeys = Math.min(2 * this.pageKeys, PAGE_KEYS_MAX);
    this.pageBytes = Math.min(2 * this.pageBytes, this.sizes.bytesMax);
    return this.answerTo(message);
  }

  /** Load is no failure: another replica would have to repeat the work, and is likely as busy. */
  private async answerTo(message: ScanMessage): Promise<Outcome> {
    const { local, answers } = this.plan;
    try {
      if (this.node === local.id) return await answers.answer(message);
      const reply = await local.cluster.relay.call(this.node, message, SCAN_TIMEOUT_MS, "client");
      if (reply.kind === "scan") return reply;
      return reply.kind === "failed" && reply.code === "overloaded" ? "busy" : "failed";
    } catch (thrown) {
      if (thrown instanceof HutchError) return thrown.code === "overloaded" ? "busy" : "failed";
      if (thrown instanceof PeerError) return "failed";
      throw thrown;
    }
  }

  advance(): void {
    this.at++;
  }

  /** Skips all entries before `bound`. Forward, it is the smallest next key; in reverse, it lies above the next key. */
  seek(bound: Uint8Array): void {
    this.dropBefore(bound);
    this.seekCount++;
    if (!this.isDry) return;
    if (this.seekCount < SMALL_GROUPS_MIN)
      this.pageKeys = Math.min(SEEK_PAGE_KEYS, this.sizes.firstKeys);
    this.pass(bound);
    if (isEmptyRange(this.range)) this.hasMore = false;
  }

  /** No more entries are needed. */
  end(): void {
    this.at = this.entries.length;
    this.hasMore = false;
  }

  private isBehind(key: Uint8Array, bound: Uint8Array): boolean {
    const order = compareBytes(key, bound);
    return this.plan.isReverse ? order < 0 : order >= 0;
  }

  private dropBefore(bound: Uint8Array | undefined): void {
    if (bound === undefined) return;
    while (this.head !== undefined && !this.isBehind(this.head.key, bound)) this.at++;
  }

  /** Advances the bound of the outstanding range, never backwards. */
  private pass(bound: Uint8Array): void {
    const { lower, upper } = this.range;
    if (!this.plan.isReverse) {
      if (compareBytes(bound, lower) > 0) this.range = { lower: bound, upper };
    } else if (upper === undefined || compareBytes(bound, upper) < 0)
      this.range = { lower, upper: bound };
  }
}

export function isEmptyRange({ lower, upper }: KeyRange): boolean {
  return upper !== undefined && compareBytes(lower, upper) >= 0;
}
