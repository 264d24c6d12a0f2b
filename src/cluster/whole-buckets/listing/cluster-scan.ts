/**
 * Scans all keys of one bucket in byte order across the cluster, by scatter-gather. Every partition is read from a
 * quorum of its replicas (`partition-coverage.ts`), each node returns its records in key order (`scan-source.ts`), and
 * a k-way merge joins their states of each key.
 *
 * - A key is returned only when every source has reached it. So its state is the join of a quorum's states, and a key
 *   that no source lists is on none of them.
 * - A source that fails or has lost data is replaced, from where it stopped, by another serving replica of each
 *   partition. A partition without a replacement is a *gap*, which is reported to the caller.
 * - Former replicas drop their keys once reads have moved to a new layout. Pages that arrive after that are discarded,
 *   and the scan continues from its position with the new replicas.
 * - A digest counts only if another source has sent its record. Otherwise its source rewinds, and sends the record.
 * - Pages are read at different times: a key appears as it was at some moment during the scan, and a key written
 *   meanwhile may or may not appear.
 *
 * Memory: at most two pages per source, about `BUFFERED_BYTES_MAX` in total.
 */
import {
  EMPTY_BYTES,
  compareBytes,
  concatBytes,
  equalBytes,
  prefixSuccessor,
} from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { joinStates } from "../../local/replica/join-states.ts";
import type { KeyRange, KeyScan } from "../../local/keyspace/key-scan.ts";
import { type CoveringNode, cover, coverByQuorum } from "./partition-coverage.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { isDigest, isDigestOf } from "./record-digest.ts";
import { PAGE_BYTES_MAX } from "./scan-answer.ts";
import { type ScanPlan, ScanSource, isEmptyRange } from "./scan-source.ts";

const BUFFERED_BYTES_MAX = 32 * 1024 * 1024;
const PAGE_BYTES_MIN = 4096;
/** A source's first page has its share of the wanted keys, plus this many for variance and for deleted keys. */
const SPARE_KEYS = 16;
const FIRST_PAGE_KEYS_MAX = 1024;
const ZERO = new Uint8Array([0]);

export class ClusterScan implements KeyScan {
  key: Uint8Array = EMPTY_BYTES;
  value: Uint8Array = EMPTY_BYTES;
  /** Nodes return only durable records. */
  readonly sequence = 0;
  isValid = false;
  private readonly plan: ScanPlan;
  private readonly range: KeyRange;
  /** The layout by which the sources were chosen, and the bucket's replication factor then. */
  private layoutVersion = 0;
  private copies: ReplicaCount = 0;
  /** Where the last move has led if it skipped a group. Otherwise the scan is right behind `key`. */
  private skippedTo: Uint8Array | undefined;
  /** Replacements follow the sources that failed. There is at most one per node and partition. */
  private readonly sources: ScanSource[] = [];
  /** Sources that hold the current key. */
  private holders: ScanSource[] = [];
  private readonly failed = new Set<NodeId>();
  private readonly replaced = new Set<ScanSource>();
  private isSettled = false;
  private hasGap = false;

  constructor(plan: ScanPlan, range: KeyRange) {
    this.plan = plan;
    this.range = range;
    this.chooseSources(plan.bucket);
  }

  private chooseSources(bucket: Bucket): void {
    const { view } = this.plan.local;
    const { rest } = this;
    this.layoutVersion = view.readLayout.version;
    this.copies = view.copiesOf(bucket);
    this.sources.length = 0;
    this.failed.clear();
    this.replaced.clear();
    if (isEmptyRange(rest)) return;
    const coverage = coverByQuorum(view, this.copies, (node) => this.isReachable(node));
    this.hasGap ||= !coverage.partial.isEmpty || !coverage.missing.isEmpty;
    this.addSources(coverage.nodes, rest);
    const covered = PartitionSet.none(view.layout.q).bytes;
    for (const source of this.sources) {
      source.digested = covered.slice();
      source.partitions.bytes.forEach((bits, at) => (covered[at]! |= bits));
    }
  }

  /** The part of the range that the reader has not passed. */
  private get rest(): KeyRange {
    const { range, key, skippedTo } = this;
    if (key === EMPTY_BYTES) return range;
    return this.plan.isReverse
      ? { lower: range.lower, upper: skippedTo ?? key }
      : { lower: skippedTo ?? concatBytes(key, ZERO), upper: range.upper };
  }

  get gap(): HutchError | undefined {
    if (!this.hasGap) return undefined;
    return new HutchError(
      "unavailable",
      "Cannot read all keys: too few replicas of some partitions can respond; retry when a quorum of each is up",
    );
  }

  whenDurable(): undefined {}

  settle(): Promise<void> | undefined {
    if (this.isSettled) return undefined;
    if (this.sources.some((source) => source.isDry)) return this.fill();
    this.choose();
    return this.settle();
  }

  /** Terminates because under one layout a node fails at most once, and a source is replaced only once. */
  private async fill(): Promise<void> {
    for (;;) {
      const dry = this.sources.filter((source) => source.isDry);
      if (dry.length === 0) break;
      await Promise.all(dry.map((source) => source.fill()));
      const { view, buckets } = this.plan.local;
      if (view.readLayout.version !== this.layoutVersion) {
        this.chooseSources(buckets.get(this.plan.bucket.name));
        continue;
      }
      for (const source of dry) if (source.hasFailed) this.failed.add(source.node);
      for (const source of dry) this.replaceSource(source);
    }
    return this.settle();
  }

  next(): void {
    for (const source of this.holders) source.advance();
    this.skippedTo = undefined;
    this.isSettled = false;
  }

  skip(group: Uint8Array): void {
    const behind = this.plan.isReverse ? group : prefixSuccessor(group);
    this.skippedTo = behind;
    for (const source of this.sources)
      if (behind === undefined) source.end();
      else source.seek(behind);
    this.isSettled = false;
  }

  [Symbol.dispose](): void {
    for (const source of this.sources) source.end();
    this.isSettled = false;
  }

  /**
   * Each source is sorted, so the smallest head is the next key. A linear pass suffices: either sources are few, or
   * each returns few keys.
   */
  private choose(): void {
    this.isSettled = true;
    this.holders.length = 0;
    for (const source of this.sources) {
      if (source.head === undefined) continue;
      const order = this.holders.length === 0 ? -1 : this.order(source, this.holders[0]!);
      if (order < 0) this.holders.length = 0;
      if (order <= 0) this.holders.push(source);
    }
    this.isValid = this.holders.length > 0;
    if (!this.isValid) return;
    const unmatched = this.holders.find(({ head }) => !this.isKnown(head!.record));
    if (unmatched !== undefined) {
      this.isSettled = false;
      return unmatched.rewind();
    }
    this.key = this.holders[0]!.head!.key;
    this.value = this.joined();
  }

  private isKnown(sent: Uint8Array): boolean {
    if (!isDigest(sent)) return true;
    return this.holders.some(
      ({ head }) => !isDigest(head!.record) && isDigestOf(sent, head!.record),
    );
  }

  private order(a: ScanSource, b: ScanSource): number {
    const order = compareBytes(a.head!.key, b.head!.key);
    return this.plan.isReverse ? -order : order;
  }

  /** Equal states have equal bytes, so replicas that agree, as nearly all do, are not decoded here. */
  private joined(): Uint8Array {
    let joined: Uint8Array = EMPTY_BYTES;
    for (const { head } of this.holders) {
      const { record } = head!;
      if (isDigest(record)) continue;
      if (joined === EMPTY_BYTES) joined = record;
      else if (!equalBytes(record, joined))
        joined = joinStates(this.plan.bucket.properties.conflicts, joined, record);
    }
    return joined;
  }

  /**
   * Reads the range that `source` could not return from one more replica of each partition, which has not been asked
   * yet.
   */
  private replaceSource(source: ScanSource): void {
    if (source.unanswered === undefined || this.replaced.has(source)) return;
    this.replaced.add(source);
    const coverage = cover(this.plan.local.view, {
      n: this.copies,
      partitions: source.partitions.members(),
      copies: 1,
      mayAsk: (node, partition) => this.mayReplace(node, partition),
    });
    if (!coverage.missing.isEmpty) this.hasGap = true;
    this.addSources(coverage.nodes, source.unanswered);
  }

  private mayReplace(node: NodeId, partition: number): boolean {
    if (this.failed.has(node) || !this.isReachable(node)) return false;
    return !this.sources.some((source) => source.node === node && source.partitions.has(partition));
  }

  private addSources(nodes: readonly CoveringNode[], range: KeyRange): void {
    const { wantedKeys } = this.plan;
    const count = this.sources.length + nodes.length;
    const bytesMax = Math.max(PAGE_BYTES_MIN, Math.min(PAGE_BYTES_MAX, budgetBytes(count)));
    for (const covering of nodes) {
      const share = covering.partitions.members().length / this.plan.local.identity.q;
      const firstKeys = Math.min(FIRST_PAGE_KEYS_MAX, Math.ceil(wantedKeys * share) + SPARE_KEYS);
      this.sources.push(new ScanSource(this.plan, covering, range, { firstKeys, bytesMax }));
    }
  }

  private isReachable(node: NodeId): boolean {
    return node === this.plan.local.id || this.plan.local.peers.isReachable(node);
  }
}

/** Half for the pages being read, half for those in flight. */
function budgetBytes(sourceCount: number): number {
  return Math.floor(BUFFERED_BYTES_MAX / (2 * sourceCount));
}
