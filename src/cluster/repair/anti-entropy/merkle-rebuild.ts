/**
 * Rebuilds trees from the store while it serves reads and writes: one partition at a time, in slices.
 *
 *   behind the cursor            cursor                 ahead of it
 *   |-- changes are toggled in --|-- not scanned yet: the scan will read the current records --|
 *
 * Each slice resumes at the cursor in its own snapshot, so no snapshot outlives a turn of the event loop, and a change
 * belongs to exactly one side. After the last slice everything is behind the cursor, and the result replaces the old
 * trees, which serve until then.
 *
 * A request for a partition that is being scanned causes another scan afterwards, because it may concern keys that were
 * already scanned. A scan that hits corruption is retried later. There is at most one request per partition.
 *
 * A refresh builds trees that are only old. It runs while no request waits, gives way to the next request, and reads at
 * most `REFRESH_BYTES_PER_SECOND`.
 */
import { EMPTY_BYTES, compareBytes } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { EntryHasher } from "../../../merkle/entry-hash.ts";
import { MerkleForest } from "../../../merkle/merkle-forest.ts";
import { leafCountFor } from "../../../merkle/merkle-tree.ts";
import type { Timer } from "../../../ports/clock.ts";
import { bucketNameOf } from "../../../ring/partition.ts";
import { PartitionScan, whenPageCached } from "../../local/keyspace/partition-scan.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { Pace } from "../../peers/pacing/pace.ts";

type NodeParts = NodeWith<
  "identity" | "clock" | "logger" | "store" | "cluster" | "work" | "parameters"
>;

/** The size of one slice: a millisecond or two of work. */
const SLICE_BYTES = 256 * 1024;
export const RETRY_MS = 30_000;
/** A terabyte takes three days, and 4.8 TB take the 14 days after which the first trees are old again. */
export const REFRESH_BYTES_PER_SECOND = 4 * 1024 * 1024;
/** The longest time that a pausing refresh delays a request. */
const REFRESH_PAUSE_MS = 100;

interface Request {
  readonly reason: string;
  readonly done: PromiseWithResolvers<void>;
}

export class MerkleRebuilder {
  readonly counters = { built: 0, failed: 0, keysScanned: 0 };
  private readonly node: NodeParts;
  private readonly hasher: EntryHasher;
  private readonly built: (partition: number, forest: MerkleForest) => Promise<void>;
  /** In order of arrival. */
  private readonly waiting = new Map<number, Request>();
  /** Partitions that wait for a refresh, in order of arrival. */
  private readonly old = new Set<number>();
  private readonly refreshPace = new Pace();
  /** Partitions to retry, with the reason. */
  private readonly failed = new Map<number, string>();
  private retryTimer: Timer | undefined;
  private current: PartitionBuild | undefined;
  private refreshing: PartitionBuild | undefined;
  private state: "new" | "idle" | "running" | "stopped" = "new";

  /** @param built must adopt the forest before its first `await`, while it matches the store */
  constructor(
    node: NodeParts,
    hasher: EntryHasher,
    built: (partition: number, forest: MerkleForest) => Promise<void>,
  ) {
    this.node = node;
    this.hasher = hasher;
    this.built = built;
  }

  /** Earlier requests wait for this call. */
  start(): void {
    if (this.state === "new") this.state = "idle";
    void this.run();
  }

  /** Stops building. Waiting callers get `shutting-down`. */
  stop(): void {
    this.state = "stopped";
    this.current = undefined;
    this.retryTimer?.cancel();
    for (const { done } of this.waiting.values()) done.reject(shuttingDown());
    this.waiting.clear();
    this.old.clear();
    this.refreshing = undefined;
  }

  /**
   * Resolves when the partition has been built from a scan that began after this call. Rejects with the scan's error.
   */
  request(partition: number, reason: string): Promise<void> {
    if (this.state === "stopped") return markHandled(Promise.reject(shuttingDown()));
    const known = this.waiting.get(partition);
    if (known !== undefined) return known.done.promise;
    const done = Promise.withResolvers<void>();
    this.failed.delete(partition);
    this.waiting.set(partition, { reason, done });
    void this.run();
    return markHandled(done.promise);
  }

  /** Rebuilds the partition at low priority. A failed refresh is logged and not retried automatically. */
  refresh(partition: number): void {
    if (this.state === "stopped") return;
    this.old.add(partition);
    void this.run();
  }

  isRequested(partition: number): boolean {
    return this.waiting.has(partition) || this.current?.partition === partition;
  }

  /** Partitions that are being built on request or wait for it. */
  get pendingCount(): number {
    return this.waiting.size + this.failed.size + (this.current === undefined ? 0 : 1);
  }

  cancel(partition: number): void {
    this.waiting.get(partition)?.done.resolve();
    this.waiting.delete(partition);
    this.failed.delete(partition);
    this.old.delete(partition);
    if (this.current?.partition === partition) this.current = undefined;
  }

  /** The running build of the partition, if any. */
  buildOf(partition: number): PartitionBuild | undefined {
    const build = this.current ?? this.refreshing;
    return build?.partition === partition ? build : undefined;
  }

  private async run(): Promise<void> {
    if (this.state !== "idle") return;
    this.state = "running";
    while (this.waiting.size + this.old.size > 0) {
      const [requested] = this.waiting;
      if (requested === undefined) await this.refreshNext();
      else {
        this.waiting.delete(requested[0]);
        await this.attempt(...requested);
      }
      if (this.isStopped()) return;
    }
    this.state = "idle";
  }

  private async refreshNext(): Promise<void> {
    const [partition] = this.old;
    const build = new PartitionBuild(this.node, this.hasher, partition!); // `run` has seen one
    this.refreshing = build;
    try {
      const isWanted = (): boolean => this.old.has(build.partition) && this.waiting.size === 0;
      while (isWanted() && !build.isComplete) {
        const bytes = await this.readSlice(build);
        await this.pauseAfter(bytes, isWanted);
      }
      if (isWanted()) await this.deliver(build);
    } catch (thrown) {
      this.old.delete(build.partition);
      this.report(build.partition, thrown);
    } finally {
      this.refreshing = undefined;
      this.counters.keysScanned += build.keyCount;
    }
  }

  private async pauseAfter(bytes: number, isWanted: () => boolean): Promise<void> {
    const { clock } = this.node;
    let owedMs = this.refreshPace.spend(bytes, REFRESH_BYTES_PER_SECOND, clock.monoMs());
    for (; owedMs > 0 && isWanted(); owedMs -= REFRESH_PAUSE_MS)
      await clock.sleep(Math.min(owedMs, REFRESH_PAUSE_MS));
  }

  /** A method, so that the compiler does not assume that the state survives an `await`. */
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
    while (this.current === build && !build.isComplete) await this.readSlice(build);
  }

  /** @returns bytes read */
  private async readSlice(build: PartitionBuild): Promise<number> {
    const { clock } = this.node;
    const { pace } = this.node.work;
    const cached = build.whenSliceCached();
    if (cached !== undefined) await cached;
    if (this.buildOf(build.partition) !== build) return 0;
    const startMs = clock.monoMs();
    const bytes = build.readSlice();
    await pace.rest(clock.monoMs() - startMs, bytes);
    return bytes;
  }

  private async finish(build: PartitionBuild, done: PromiseWithResolvers<void>): Promise<void> {
    this.current = undefined;
    const again = this.waiting.get(build.partition);
    if (again !== undefined) {
      again.done.promise.then(done.resolve, done.reject);
      return;
    }
    await this.deliver(build);
    done.resolve();
  }

  private deliver({ partition, forest }: PartitionBuild): Promise<void> {
    this.refreshing = undefined;
    this.old.delete(partition);
    this.counters.built++;
    return this.built(partition, forest);
  }

  private report(partition: number, thrown: unknown): void {
    this.counters.failed++;
    this.node.logger.warn("tree_not_built", { partition, reason: messageOf(thrown) });
    this.node.store.reportDamage(thrown);
  }

  private fail(partition: number, reason: string, thrown: unknown): void {
    const { clock } = this.node;
    this.report(partition, thrown);
    if (this.isStopped() || this.waiting.has(partition)) return;
    this.failed.set(partition, reason);
    if (this.failed.size === 1) this.retryTimer = clock.after(RETRY_MS, () => this.retry());
  }

  private retry(): void {
    for (const [partition, reason] of this.failed) void this.request(partition, reason);
  }
}

/** One scan of one partition, and the trees of the keys scanned so far. */
class PartitionBuild {
  readonly partition: number;
  readonly forest: MerkleForest;
  isComplete = false;
  keyCount = 0;
  private readonly node: NodeParts;
  private readonly hasher: EntryHasher;
  /** Keys below it have been scanned. */
  private cursor: Uint8Array = EMPTY_BYTES;
  /** The bucket of the last key: keys of a bucket follow each other. */
  private bucket = "";
  private copies = 0;

  constructor(node: NodeParts, hasher: EntryHasher, partition: number) {
    this.node = node;
    this.hasher = hasher;
    this.partition = partition;
    this.forest = new MerkleForest(leafCountFor(node.identity.q));
  }

  whenSliceCached(): Promise<void> | undefined {
    const range = { lower: this.cursor, upper: undefined };
    const { store, parameters } = this.node;
    return whenPageCached(store, this.partition, range, parameters.rebuildSliceKeys, SLICE_BYTES);
  }

  /** @returns bytes read; throws `CorruptionError` at damage */
  readSlice(): number {
    const range = { lower: this.cursor, upper: undefined };
    using scan = new PartitionScan(this.node.store, [this.partition], range, false);
    // The bucket's factor may have changed since the last slice.
    this.bucket = "";
    let bytes = 0;
    const { rebuildSliceKeys } = this.node.parameters;
    for (let keys = 0; keys < rebuildSliceKeys && bytes < SLICE_BYTES && scan.isInPage; keys++) {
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
    if (bucket !== this.bucket) this.copies = this.node.cluster.copies.copiesOf(bucket);
    this.bucket = bucket;
    this.keyCount++;
    hasher.hash(key, value);
    this.forest.toggle(this.copies, hasher.leafOf(key), hasher.low, hasher.high);
  }

  /** Reports a record change of the partition, in the turn in which it is applied. */
  changing(internalKey: Uint8Array, copies: number, leaf: number, low: number, high: number): void {
    if (this.isComplete || compareBytes(internalKey, this.cursor) < 0)
      this.forest.toggle(copies, leaf, low, high);
  }
}

function shuttingDown(): HutchError {
  return new HutchError("shutting-down", "Cannot rebuild a Merkle tree: the node is stopping");
}

/** Avoids an unhandled rejection if the caller does not wait. The failure is logged elsewhere. */
function markHandled(promise: Promise<void>): Promise<void> {
  promise.catch(() => undefined);
  return promise;
}
