/**
 * Scans all keys of one bucket in byte order across the cluster, by scatter-gather. Every partition is read from a
 * quorum of its replicas (`partition-coverage.ts`), each node returns its records in key order (`scan-source.ts`), and
 * a k-way merge joins their states of each key.
 *
 * - A key is returned only when every source has reached it. So its state is the join of a quorum's states, and a key
 *   that no source lists is on none of them.
 * - A source that fails or has lost data is replaced, from where it stopped, by another serving replica of each
 *   partition. A partition without a replacement is a *gap*, which is reported to the caller.
 * - A source that is much slower than another one is *hedged*: spare replicas read the same range, and the first to
 *   respond stay. The merge waits meanwhile, so it never counts a replica twice.
 * - Former replicas drop their keys once reads have moved to a new layout. Pages that arrive after that are discarded,
 *   and the scan continues from its position with the new replicas.
 * - Sources may send less than their records: digests, summaries, or nothing for a dead key. That counts only if they
 *   all agree. Otherwise the key is *disputed*, and its records are read (`disputed-key.ts`). A replica that has missed
 *   a delete would else bring the key back.
 * - Pages are read at different times: a key appears as it was at some moment during the scan, and a key written
 *   meanwhile may or may not appear.
 *
 * Memory: at most two pages per source, about `BUFFERED_BYTES_MAX` in total.
 *
 * A busy source is asked again instead of being replaced, so that its load does not spread.
 */
import {
  EMPTY_BYTES,
  compareBytes,
  concatBytes,
  equalBytes,
  prefixSuccessor,
  startsWith,
} from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import { joinRecords, fetchDisputed } from "./disputed-key.ts";
import { isSummary, readSummary } from "./key-summary.ts";
import type { KeyRange, KeyScan } from "../../local/keyspace/key-scan.ts";
import { type Coverage, type CoveringNode, cover, coverByQuorum } from "./partition-coverage.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { isDigest, isDigestOf } from "./record-digest.ts";
import { PAGE_BYTES_MAX, trimmed } from "./scan-answer.ts";
import { type ScanPlan, ScanSource, isEmptyRange } from "./scan-source.ts";
import { canReach, choiceRankOf } from "../../local/node/peer-choice.ts";

export const BUFFERED_BYTES_MAX = 8 * 1024 * 1024;
const PAGE_BYTES_MIN = 4096;
/** A source's first page has its share of the wanted keys, plus this many for variance and for deleted keys. */
const SPARE_KEYS = 16;
const FIRST_PAGE_KEYS_MAX = 1024;
/** From a disputed key on, the merge runs this far ahead of its reader, to read the disputed keys together. */
const AHEAD_KEYS_MAX = 32;
const AHEAD_BYTES_MAX = 512 * 1024;
/** A digest tells no size. */
const UNKNOWN_BYTES = 64 * 1024;
/** A source is hedged once a page has taken this long, and this many times as long as the page of another source. */
export const HEDGE_MS_MIN = 100;
const HEDGE_FACTOR = 4;
const ZERO = new Uint8Array([0]);

interface MergedKey {
  readonly key: Uint8Array;
  /** `undefined` while it is disputed. */
  value: Uint8Array | undefined;
  readonly isUnconfirmed: boolean;
}

export class ClusterScan implements KeyScan {
  key: Uint8Array = EMPTY_BYTES;
  value: Uint8Array = EMPTY_BYTES;
  /** Nodes return only durable records. */
  readonly sequence = 0;
  isValid = false;
  isUnconfirmed = false;
  private readonly plan: ScanPlan;
  private readonly range: KeyRange;
  /** The layout by which the sources were chosen, and the bucket's replication factor then. */
  private layoutVersion = 0;
  private copies: ReplicaCount = 0;
  /** Where the last move has led if it skipped a group. Otherwise the scan is right behind `key`. */
  private skippedTo: Uint8Array | undefined;
  /** Replacements follow the sources that failed. There is at most one per node and partition. */
  private sources: ScanSource[] = [];
  /** What the sources have sent of the key that was merged last. */
  private readonly sent: Uint8Array[] = [];
  /** Keys that have left the sources, and that the reader has not reached. */
  private ahead: MergedKey[] = [];
  private quorum = 0;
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
    this.quorum = quorumOf(view.effectiveN(this.copies));
    this.ahead = [];
    this.sources.length = 0;
    this.failed.clear();
    this.replaced.clear();
    if (isEmptyRange(rest)) return;
    const { partition } = this.plan;
    if (partition === undefined) this.coverRing(rest);
    else this.coverPartition(partition, rest);
  }

  private coverRing(range: KeyRange): void {
    const { view } = this.plan.local;
    const coverage = coverByQuorum(
      view,
      this.copies,
      (node) => this.mayAsk(node),
      (node) => choiceRankOf(this.plan.local, node),
    );
    this.hasGap ||= !coverage.partial.isEmpty || !coverage.missing.isEmpty;
    this.addSources(coverage.nodes, range);
    const covered = PartitionSet.none(view.layout.q).bytes;
    for (const source of this.sources) {
      source.digested = covered.slice();
      source.partitions.bytes.forEach((bits, at) => (covered[at]! |= bits));
    }
  }

  private coverPartition(partition: number, range: KeyRange): void {
    const partitions = PartitionSet.only(partition);
    const nodes = this.plan.local.cluster.health
      .quickestFirst(this.replicasOf(partition))
      .slice(0, this.quorum);
    this.hasGap ||= nodes.length < this.quorum;
    this.addSources(
      nodes.map((node) => ({ node, partitions })),
      range,
    );
    for (const source of this.sources.slice(1)) source.digested = partitions.bytes;
  }

  /** Those that may be asked. */
  private replicasOf(partition: number): NodeId[] {
    const { view } = this.plan.local;
    return view
      .owners(partition, this.copies)
      .filter((node) => view.isServing(node) && this.mayAsk(node));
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

  /** Each dead key counts once, although several replicas have left it out. */
  get skippedCount(): number {
    return this.sources.reduce((sum, source) => sum + source.skippedCount, 0) / this.quorum;
  }

  /** So does each partition. */
  get soughtCount(): number {
    return this.sources.reduce((sum, source) => sum + source.soughtCount, 0) / this.quorum;
  }

  whenDurable(): undefined {}

  settle(): Promise<void> | undefined {
    if (this.isSettled) return undefined;
    if (this.ahead.length === 0 && this.isAnyDry) return this.fill();
    const merged = this.ahead.shift() ?? this.merge();
    this.isValid = merged !== undefined;
    if (merged !== undefined) {
      if (merged.value === undefined) return this.settleDisputes(merged);
      this.key = merged.key;
      this.value = merged.value;
      this.isUnconfirmed = merged.isUnconfirmed;
    }
    this.isSettled = true;
    return undefined;
  }

  private get isAnyDry(): boolean {
    return this.sources.some((source) => source.isDry);
  }

  /** Terminates because under one layout a node fails at most once, and a source is replaced only once. */
  private async fill(): Promise<void> {
    for (;;) {
      const dry = this.sources.filter((source) => source.isDry);
      if (dry.length === 0) break;
      await Promise.all(dry.map((source) => this.fillOrHedge(source)));
      if (this.followsLayout()) continue;
      for (const source of dry) if (source.hasFailed) this.failed.add(source.node);
      for (const source of dry) this.replaceSource(source);
    }
    return this.settle();
  }

  private async fillOrHedge(source: ScanSource): Promise<void> {
    const filling = source.fill();
    if (!(await this.fallsBehind(filling)) || !source.isDry || source.unanswered !== undefined)
      return filling;
    const { nodes, missing } = this.sparesFor(source);
    if (!missing.isEmpty) return filling;
    const spares = this.addSources(nodes, source.range);
    for (const spare of spares) spare.digested = source.digested;
    const own = isAnswered(source, filling);
    const theirs = Promise.all(spares.map((spare) => isAnswered(spare, spare.fill()))).then(
      (answers) => !answers.includes(false),
    );
    const haveSparesWon = await Promise.race([theirs, own.then((hasWon) => !hasWon && theirs)]);
    this.dismiss(haveSparesWon ? [source] : spares);
    return haveSparesWon ? undefined : filling;
  }

  /** Sources are compared with each other, because a hedge would add to a load that slows them all. */
  private fallsBehind(filling: Promise<void>): Promise<boolean> {
    const { clock } = this.plan.local;
    const beganMs = clock.monoMs();
    return new Promise((resolve) => {
      const look = (): void => {
        const quickMs = (clock.monoMs() - beganMs) / HEDGE_FACTOR;
        if (this.sources.some(({ waitedMs }) => waitedMs < quickMs)) resolve(true);
        else timer = clock.after(HEDGE_MS_MIN, look);
      };
      let timer = clock.after(HEDGE_MS_MIN, look);
      const end = (): void => {
        timer.cancel();
        resolve(false);
      };
      filling.then(end, end);
    });
  }

  /** Their nodes are spares from now on, because a slow replica is better than none. */
  private dismiss(losers: readonly ScanSource[]): void {
    this.sources = this.sources.filter((source) => !losers.includes(source));
    for (const loser of losers) loser.end();
  }

  /** Starts over from the reader's position if reads have moved to another layout. */
  private followsLayout(): boolean {
    const { view, buckets } = this.plan.local;
    const hasMoved = view.readLayout.version !== this.layoutVersion;
    if (hasMoved) this.chooseSources(buckets.get(this.plan.bucket.name));
    return hasMoved;
  }

  next(): void {
    this.skippedTo = undefined;
    this.isSettled = false;
  }

  skip(group: Uint8Array): void {
    const behind = this.plan.isReverse ? group : prefixSuccessor(group);
    this.skippedTo = behind;
    this.ahead = this.ahead.filter(({ key }) => !startsWith(key, group));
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
  private merge(): MergedKey | undefined {
    const { sources, sent } = this;
    const sign = this.plan.isReverse ? -1 : 1;
    let key: Uint8Array | undefined;
    for (const { head } of sources)
      if (head !== undefined && (key === undefined || sign * compareBytes(head.key, key) < 0))
        key = head.key;
    if (key === undefined) return undefined;
    sent.length = 0;
    for (const source of sources) {
      const { head } = source;
      if (head === undefined || (head.key !== key && !equalBytes(head.key, key))) continue;
      if (head.record.length > 0) sent.push(head.record);
      source.advance();
    }
    if (sent.length === 0) return { key, value: EMPTY_BYTES, isUnconfirmed: false };
    const value = this.agreed();
    // A digest counts only if it is that of the value.
    const isUnconfirmed =
      value === undefined ||
      !sent.every((one) => one === value || isDigest(one) || equalBytes(one, value));
    return { key, value, isUnconfirmed };
  }

  private agreed(): Uint8Array | undefined {
    const { sent, plan } = this;
    if (plan.content !== "records" && sent.length < this.quorum) return undefined;
    let joined: Uint8Array = EMPTY_BYTES;
    for (const one of sent)
      if (isSummary(one))
        return sent.every((other) => other === one || equalBytes(other, one)) ? one : undefined;
      else if (!isDigest(one)) joined = joinRecords(plan.bucket, joined, one);
    return sent.every((one) => !isDigest(one) || isDigestOf(one, joined)) ? joined : undefined;
  }

  private async settleDisputes(first: MergedKey): Promise<void> {
    const ahead = [first];
    for (
      let bytes = this.sentBytes;
      ahead.length < AHEAD_KEYS_MAX && bytes < AHEAD_BYTES_MAX;
      bytes += this.sentBytes
    ) {
      const merged = this.isAnyDry ? undefined : this.merge();
      if (merged === undefined) break;
      ahead.push(merged);
    }
    const quorums = await Promise.all(
      ahead.filter(({ value }) => value === undefined).map((merged) => this.read(merged)),
    );
    if (!this.followsLayout()) {
      this.hasGap ||= quorums.includes(false);
      // The key's tombstone may have been collected since.
      this.ahead = ahead.filter(
        ({ value }) => value!.length > 0 || this.plan.content !== "records",
      );
    }
    return this.settle();
  }

  /** About the size of the record that was merged last. */
  private get sentBytes(): number {
    const [one = EMPTY_BYTES] = this.sent;
    if (isSummary(one)) return readSummary(EMPTY_BYTES, one).sizeBytes;
    return isDigest(one) ? UNKNOWN_BYTES : one.length;
  }

  /** Asks the key's sources first. Returns whether a quorum has responded. */
  private async read(merged: MergedKey): Promise<boolean> {
    const { local, bucket, expiredByMs } = this.plan;
    const place = local.buckets.placeOf(bucket, merged.key);
    const rankOf = (node: NodeId): number => (this.isSource(node, place.partition) ? 0 : 1);
    const replicas = this.replicasOf(place.partition).sort((a, b) => rankOf(a) - rankOf(b));
    const { record, hasQuorum } = await fetchDisputed(
      local,
      place,
      replicas,
      this.quorum,
      this.failed,
    );
    merged.value = record.length === 0 ? record : trimmed(record, expiredByMs);
    return hasQuorum;
  }

  /**
   * Reads the range that `source` could not return from one more replica of each partition, which has not been asked
   * yet.
   */
  private replaceSource(source: ScanSource): void {
    if (source.unanswered === undefined || this.replaced.has(source)) return;
    if (!this.sources.includes(source)) return;
    this.replaced.add(source);
    const coverage = this.sparesFor(source);
    if (!coverage.missing.isEmpty) this.hasGap = true;
    this.addSources(coverage.nodes, source.unanswered);
  }

  private sparesFor(source: ScanSource): Coverage {
    return cover(this.plan.local.view, {
      n: this.copies,
      partitions: source.partitions.members(),
      copies: 1,
      mayAsk: (node, partition) => this.mayAsk(node) && !this.isSource(node, partition),
      rankOf: (node) => choiceRankOf(this.plan.local, node),
    });
  }

  private isSource(node: NodeId, partition: number): boolean {
    return this.sources.some((source) => source.node === node && source.partitions.has(partition));
  }

  private addSources(nodes: readonly CoveringNode[], range: KeyRange): ScanSource[] {
    const { wantedKeys, partition, content } = this.plan;
    const count = this.sources.length + nodes.length;
    const bytesMax = Math.max(PAGE_BYTES_MIN, Math.min(PAGE_BYTES_MAX, budgetBytes(count)));
    for (const covering of nodes) {
      const share =
        partition !== undefined ? 1 : covering.partitions.size / this.plan.local.identity.q;
      const spareKeys = share === 1 && content !== "records" ? 0 : SPARE_KEYS;
      const firstKeys = Math.min(FIRST_PAGE_KEYS_MAX, Math.ceil(wantedKeys * share) + spareKeys);
      this.sources.push(new ScanSource(this.plan, covering, range, { firstKeys, bytesMax }));
    }
    return this.sources.slice(count - nodes.length);
  }

  private mayAsk(node: NodeId): boolean {
    if (this.failed.has(node)) return false;
    return canReach(this.plan.local, node);
  }
}

/** Whether the source has delivered its page, complete and in time. */
async function isAnswered(source: ScanSource, filling: Promise<void>): Promise<boolean> {
  try {
    await filling;
    return source.unanswered === undefined;
  } catch (thrown) {
    if (thrown instanceof HutchError && thrown.code === "overloaded") return false;
    throw thrown;
  }
}

/** Half for the pages being read, half for those in flight. */
function budgetBytes(sourceCount: number): number {
  return Math.floor(BUFFERED_BYTES_MAX / (2 * sourceCount));
}
