/**
 * One node's records of some partitions, as the input queue of a merge. It is filled page by page, at most one page
 * ahead.
 *
 *   dry --fill--> entries --advance, seek--> dry --fill--> ... --> ended, or failed: earlier entries stay valid
 *
 * Pages start small and double, up to 4096 keys and 1 MiB. The next page is prefetched, unless the reader already has
 * as many keys as it wants.
 */
import { EMPTY_BYTES, compareBytes, concatBytes, equalBytes, hex } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import type { CoveringNode } from "./partition-coverage.ts";
import type { PartitionSet } from "../../local/keyspace/partition-set.ts";
import {
  PeerError,
  type ScanMessage,
  type ScanReply,
  type ScannedEntry,
} from "../../peers/peer-messages.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { PAGES_VERSION } from "../../peers/peer-protocol.ts";
import type { KeptScans } from "./kept-scans.ts";
import { PAGE_KEYS_MAX, SCAN_TIMEOUT_MS, answerScan } from "./scan-answer.ts";

type NodeParts = NodeWith<
  | "id"
  | "identity"
  | "clock"
  | "store"
  | "peers"
  | "work"
  | "view"
  | "cluster"
  | "ports"
  | "buckets"
>;

const FIRST_PAGE_BYTES = 256 * 1024;
/** The page size after a seek: enough to find small groups in one page, and little to discard if they are large. */
const SEEK_PAGE_KEYS = 256;
/** Pages without digests after one has differed, so that a source repeats only a small share of its work. */
const UNDIGESTED_PAGES = 16;
const READER_BYTES = 16;
const ZERO = new Uint8Array([0]);

/** The parameters that all sources of one scan share. */
export interface ScanPlan {
  /** The node that runs the scan. */
  readonly local: NodeParts;
  readonly kept: KeptScans;
  readonly bucket: Bucket;
  readonly isReverse: boolean;
  /** About as many keys as the reader will take, or Infinity for all. Beyond them no page is prefetched. */
  readonly wantedKeys: number;
  /** The most keys in one page of a source. */
  readonly pageKeysMax: number;
  /** Values that have expired by this time come as tombstones; 0 for none. */
  readonly expiredByMs: number;
}

/** The page sizes of a source. */
export interface PageSizes {
  readonly firstKeys: number;
  readonly bytesMax: number;
}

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
  private rewoundKey: Uint8Array = EMPTY_BYTES;
  private undigestedPages = 0;
  private readonly plan: ScanPlan;
  private readonly sizes: PageSizes;
  /** The range that has not arrived yet. Entries outside it are skipped. */
  private range: KeyRange;
  private entries: readonly ScannedEntry[] = [];
  private at = 0;
  private hasMore = true;
  private pageKeys: number;
  private pageBytes: number;
  private keysTaken = 0;
  /** The name under which the node keeps its position. */
  private reader: string | undefined;
  private inFlight: Promise<ScanReply | undefined> | undefined;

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

  /** Afterwards the source has a head, has ended, or has failed. */
  async fill(): Promise<void> {
    while (this.isDry) {
      this.inFlight ??= this.ask();
      const reply = await this.inFlight;
      this.inFlight = undefined;
      if (reply === undefined) return this.fail();
      this.take(reply);
    }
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
    this.keysTaken += reply.entries.length;
    // If the reader has seeked while the page was in flight, the page starts before the bound.
    this.dropBefore(this.plan.isReverse ? this.range.upper : this.range.lower);
    this.hasMore = reply.hasMore;
    if (last === undefined) return;
    this.pass(this.plan.isReverse ? last.key : concatBytes(last.key, ZERO));
    const isAhead = this.head !== undefined && this.hasMore;
    if (isAhead && this.keysTaken < this.plan.wantedKeys) this.inFlight = this.ask();
  }

  private ask(): Promise<ScanReply | undefined> {
    const { bucket, isReverse } = this.plan;
    const message: ScanMessage = {
      ...this.kindOfPage(),
      bucket: bucket.name,
      partitions: this.partitions.bytes,
      lower: this.range.lower,
      upper: this.range.upper ?? EMPTY_BYTES,
      isReverse,
      keysMax: Math.min(this.pageKeys, this.plan.pageKeysMax),
      bytesMax: this.pageBytes,
    };
    this.pageKeys = Math.min(2 * this.pageKeys, PAGE_KEYS_MAX);
    this.pageBytes = Math.min(2 * this.pageBytes, this.sizes.bytesMax);
    return this.answerTo(message);
  }

  /** A long scan is resumed from its second page on. */
  private kindOfPage():
    | { kind: "scan" }
    | { kind: "list"; expiredByMs: number }
    | { kind: "resume"; expiredByMs: number; reader: string; digested: Uint8Array } {
    const { local, wantedKeys, expiredByMs, isReverse } = this.plan;
    const isLong = this.keysTaken > 0 && wantedKeys > PAGE_KEYS_MAX && !isReverse;
    if (!isLong || (local.cluster.versions.of(this.node) ?? 0) < PAGES_VERSION)
      return expiredByMs === 0 ? { kind: "scan" } : { kind: "list", expiredByMs };
    this.reader ??= hex(local.ports.random.bytes(READER_BYTES));
    const digested = this.undigestedPages-- > 0 ? EMPTY_BYTES : this.digested;
    return { kind: "resume", expiredByMs, reader: this.reader, digested };
  }

  /** Returns `undefined` for no response and for a refusal. In both cases the scan asks another replica. */
  private async answerTo(message: ScanMessage): Promise<ScanReply | undefined> {
    const { local, kept } = this.plan;
    try {
      if (this.node === local.id) return await answerScan(local, message, kept);
      const reply = await local.peers.call(this.node, message, SCAN_TIMEOUT_MS, "client");
      return reply.kind === "scan" ? reply : undefined;
    } catch (thrown) {
      if (thrown instanceof PeerError || thrown instanceof HutchError) return undefined;
      throw thrown;
    }
  }

  /** The head is the digest of a record that no other source has. The source reads again from there, with records. */
  rewind(): void {
    const { key } = this.head!;
    // A record that still looks like a digest is damaged.
    const isRepeated = equalBytes(key, this.rewoundKey);
    this.rewoundKey = key;
    this.range = { lower: key, upper: this.range.upper };
    this.at = this.entries.length;
    this.hasMore = true;
    this.inFlight = isRepeated ? Promise.resolve(undefined) : undefined;
    this.undigestedPages = UNDIGESTED_PAGES;
  }

  advance(): void {
    this.at++;
  }

  /** Skips all entries before `bound`. Forward, it is the smallest next key; in reverse, it lies above the next key. */
  seek(bound: Uint8Array): void {
    this.dropBefore(bound);
    if (!this.isDry) return;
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
