/**
 * Trees computed anew from the store while it is read and written: one partition at a time, in slices.
 *
 *   behind the cursor            cursor                 before it
 *   |-- changes are toggled in --|-- not looked at yet: the scan will meet them as they are then --|
 *
 * Each slice reads on from the cursor in a snapshot of its own, so no snapshot lives longer than a turn of the event
 * loop, and a change belongs to exactly one side. After the last slice everything is behind the cursor, and the result
 * takes the place of the old trees; until then those serve.
 *
 * A request for a partition that is being scanned starts it again afterwards: what the scan has met may be what the
 * request is about. A scan that meets damage is tried again later. There is at most one request for each partition.
 */
import { EMPTY_BYTES, compareBytes } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import type { EntryHasher } from "../../merkle/entry-hash.ts";
import { MerkleForest } from "../../merkle/merkle-forest.ts";
import { leafCountFor } from "../../merkle/merkle-tree.ts";
import type { Timer } from "../../ports/clock.ts";
import { bucketNameOf } from "../../ring/partition.ts";
import { PartitionScan, whenPageCached } from "../keyspace/partition-scan.ts";
import type { LocalNode } from "../node/local-node.ts";

/** Of one slice: a millisecond or two of work. */
const SLICE_KEYS = 1024;
const SLICE_BYTES = 256 * 1024;
export const RETRY_MS = 30_000;

interface Request {
  readonly reason: string;
  readonly done: PromiseWithResolvers<void>;
}

export class MerkleRebuilder {
  readonly counters = { built: 0, failed: 0, keysScanned: 0 };
  private readonly node: LocalNode;
  private readonly hasher: EntryHasher;
  private readonly built: (partition: number, forest: MerkleForest) => Promise<void>;
  /** In the order in which they came. */
  private readonly waiting = new Map<number, Request>();
  /** Partitions to be tried again, with the reason. */
  private readonly failed = new Map<number, string>();
  private retryTimer: Timer | undefined;
  private current: PartitionBuild | undefined;
  private state: "new" | "idle" | "running" | "stopped" = "new";

  /** @param built takes the forest, which is as the store is, before its first `await` */
  constructor(
    node: LocalNode,
    hasher: EntryHasher,
    built: (partition: number, forest: MerkleForest) => Promise<void>,
  ) {
    this.node = node;
    this.hasher = hasher;
    this.built = built;
  }

  /** What was asked for before waits for this. */
  start(): void {
    if (this.state === "new") this.state = "idle";
    void this.run();
  }

  /** Nothing is built any more; callers that wait for it get `shutting-down`. */
  stop(): void {
    this.state = "stopped";
    this.current = undefined;
    this.retryTimer?.cancel();
    for (const { done } of this.waiting.values()) done.reject(shuttingDown());
    this.waiting.clear();
  }

  /**
   * Settles when the partition was built from a scan that began after this call; rejects with what kept the scan from
   * its end.
   */
  request(partition: number, reason: string): Promise<void> {
    if (this.state === "stopped") return unlistened(Promise.reject(shuttingDown()));
    const known = this.waiting.get(partition);
    if (known !== undefined) return known.done.promise;
    const done = Promise.withResolvers<void>();
    this.failed.delete(partition);
    this.waiting.set(partition, { reason, done });
    void this.run();
    return unlistened(done.promise);
  }

  /** Partitions that are being built or wait for it. */
  get pendingCount(): number {
    return this.waiting.size + this.failed.size + (this.current === undefined ? 0 : 1);
  }

  cancel(partition: number): void {
    this.waiting.get(partition)?.done.resolve();
    this.waiting.delete(partition);
    this.failed.delete(partition);
    if (this.current?.partition === partition) this.current = undefined;
  }

  /** The build of the partition, where one is under way. */
  buildOf(partition: number): PartitionBuild | undefined {
    return this.current?.partition === partition ? this.current : undefined;
  }

  private async run(): Promise<void> {
    if (this.state !== "idle") return;
    this.state = "running";
    for (const [partition, request] of this.waiting) {
      this.waiting.delete(partition);
      await this.attempt(partition, request);
      if (this.isStopped()) return;
    }
    this.state = "idle";
  }

  /** Only a question that is asked again after every `await`. */
  private isStopped(): boolean {
    return this.state === "stopped";
  }

  private async attempt(partition: number, { reason, done }: Request): Promise<void> {
    const build = new PartitionBuild(this.node, this.hasher, partition);
    this.current = build;
    try {
      await this.scan(build);
      if (this.current === build) await this.finish(build, done);
      else if (this.isStopped()) done.reject(shuttingDown());
      else done.resolve();
    } catch (thrown) {
      if (this.current === build) this.current = undefined;
      this.fail(partition, reason, thrown);
      done.reject(thrown);
    } finally {
      this.counters.keysScanned += build.keyCount;
    }
  }

  /** Ends at once when the build is no longer the current one. */
  private async scan(build: PartitionBuild): Promise<void> {
    const { clock, pace } = this.node;
    while (this.current === build && !build.isComplete) {
      const fetching = build.whenSliceCached();
      if (fetching !== undefined) await fetching;
      if (this.current !== build) return;
      const startMs = clock.monoMs();
      const bytes = build.readSlice();
      await pace.rest(clock.monoMs() - startMs, bytes);
    }
  }

  private async finish(
    { partition, forest }: PartitionBuild,
    done: PromiseWithResolvers<void>,
  ): Promise<void> {
    this.current = undefined;
    const again = this.waiting.get(partition);
    if (again !== undefined) {
      again.done.promise.then(done.resolve, done.reject);
      return;
    }
    this.counters.built++;
    await this.built(partition, forest);
    done.resolve();
  }

  private fail(partition: number, reason: string, thrown: unknown): void {
    const { store, clock, logger } = this.node;
    this.counters.failed++;
    logger.warn("tree_not_built", { partition, reason: messageOf(thrown) });
    store.reportDamage(thrown);
    if (this.isStopped() || this.waiting.has(partition)) return;
    this.failed.set(partition, reason);
    if (this.failed.size === 1) this.retryTimer = clock.after(RETRY_MS, () => this.retry());
  }

  private retry(): void {
    for (const [partition, reason] of this.failed) void this.request(partition, reason);
  }
}

/** One scan of one partition, and the trees of what it has met. */
class PartitionBuild {
  readonly partition: number;
  readonly forest: MerkleForest;
  isComplete = false;
  keyCount = 0;
  private readonly node: LocalNode;
  private readonly hasher: EntryHasher;
  /** Keys below it have been met. */
  private cursor: Uint8Array = EMPTY_BYTES;
  /** The bucket of the last key: keys of a bucket follow each other. */
  private bucket = "";
  private copies = 0;

  constructor(node: LocalNode, hasher: EntryHasher, partition: number) {
    this.node = node;
    this.hasher = hasher;
    this.partition = partition;
    this.forest = new MerkleForest(leafCountFor(node.identity.q));
  }

  whenSliceCached(): Promise<void> | undefined {
    const range = { lower: this.cursor, upper: undefined };
    return whenPageCached(this.node.store, this.partition, range, SLICE_KEYS, SLICE_BYTES);
  }

  /** @returns bytes read; throws `CorruptionError` at damage */
  readSlice(): number {
    const range = { lower: this.cursor, upper: undefined };
    using scan = new PartitionScan(this.node.store, [this.partition], range, false);
    let bytes = 0;
    for (let keys = 0; keys < SLICE_KEYS && bytes < SLICE_BYTES && scan.isInPage; keys++) {
      bytes += scan.key.length + scan.value.length;
      this.add(scan);
      scan.next();
    }
    const { position } = scan;
    this.isComplete = position === undefined;
    this.cursor = position ?? this.cursor;
    return bytes;
  }

  private add({ key, value }: PartitionScan): void {
    const { hasher } = this;
    const bucket = bucketNameOf(key);
    if (bucket !== this.bucket) this.copies = this.node.copies.copiesOf(bucket);
    this.bucket = bucket;
    this.keyCount++;
    hasher.hash(key, value);
    this.forest.toggle(this.copies, hasher.leafOf(key), hasher.low, hasher.high);
  }

  /** A record of the partition changes, in the turn in which that is applied. */
  changing(internalKey: Uint8Array, copies: number, leaf: number, low: number, high: number): void {
    if (this.isComplete || compareBytes(internalKey, this.cursor) < 0)
      this.forest.toggle(copies, leaf, low, high);
  }
}

function shuttingDown(): HutchError {
  return new HutchError("shutting-down", "Cannot rebuild a Merkle tree: the node is stopping");
}

/** A caller that does not wait for it need not hear that it failed: that is logged. */
function unlistened(promise: Promise<void>): Promise<void> {
  promise.catch(() => undefined);
  return promise;
}
