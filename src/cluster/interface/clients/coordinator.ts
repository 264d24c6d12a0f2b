/**
 * Executes client requests on behalf of the cluster. Any node can coordinate any request.
 *
 *   read, write   the `KeyProtocol` of the bucket's kind: `replicated/replicated-keys.ts`, `strong/strong-keys.ts` or
 *                 `cache/cache-keys.ts`
 *   readBounded   a recent result of `read` (`bounded-reads.ts`)
 *   touch         a read, and a write if it is due (`touches.ts`)
 *   list          `listing.ts`
 *   watch         `watching.ts`
 *
 * A single node is a cluster of one and uses the same paths. This class is structurally the REST API's `KvApi`, which
 * this layer does not import.
 */
import { assert } from "../../../base/assert.ts";
import { defineCounters } from "../../../base/counters.ts";
import { type Mechanism, MechanismList } from "../../local/node/mechanism.ts";
import type { Topics } from "../../peers/topics.ts";
import type { Metrics } from "../../../base/metrics.ts";
import { HutchError } from "../../../base/errors.ts";
import { type LargeValue, hasManifest, manifestOf } from "../../../causality/large-value.ts";
import {
  type BoundedResult,
  type BucketProperties,
  type ExportedKey,
  type InventoryBucket,
  type ListPage,
  type ListRequest,
  type ReadRequest,
  type ReadResult,
  type WatchEvents,
  type WatchRequest,
  type WriteRequest,
  type WriteResult,
} from "../../../quorum/operation.ts";
import type { Bucket, KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LayoutManager } from "../../membership/layout/layout-manager.ts";
import { BucketAdmin } from "../../whole-buckets/bucket-changes/bucket-admin.ts";
import { BucketInventory } from "../../whole-buckets/listing/bucket-inventory.ts";
import { ChunkReads } from "../../keys/large/chunk-reads.ts";
import { PrefixDeletions } from "../../whole-buckets/deletion/prefix-deletions.ts";
import { Listing } from "../../whole-buckets/listing/listing.ts";
import type { PauseGuard } from "../../membership/pause-guard.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { recordIn } from "../../local/node/take-state.ts";
import type { Replica } from "../../local/replica/replica.ts";
import { CacheKeys } from "../../keys/cache/cache-keys.ts";
import { expectSessions } from "../../keys/request/sessions.ts";
import { StrongKeys } from "../../keys/strong/strong-keys.ts";
import { ChangeFeed } from "../../whole-buckets/watching/change-feed.ts";
import { Watching } from "../../whole-buckets/watching/watching.ts";
import type { BucketSize, CacheReport, ExplainAnswer } from "../../../administration/reports.ts";
import { ChunkSweep } from "../../keys/large/chunk-sweep.ts";
import { ChunkWrites } from "../../keys/large/chunk-writes.ts";
import { gatherState } from "../../keys/replicated/coordinate-get.ts";
import { Coordination } from "../../keys/replicated/coordination.ts";
import { importState } from "../../keys/replicated/import-state.ts";
import { KeyImport } from "../../whole-buckets/imports/key-import.ts";
import { KindVoter } from "../../whole-buckets/bucket-changes/kind-voter.ts";
import { KeyRestore } from "../../whole-buckets/imports/key-restore.ts";
import { CHUNK_BYTES, LargeUpload } from "../../keys/large/large-values.ts";
import type { ReadRepair } from "../../keys/replicated/read-repair.ts";
import type { NearlyFullCollection } from "../../../administration/findings.ts";
import type { BucketKindName } from "../../../quorum/bucket-kind.ts";
import { ReplicatedKeys } from "../../keys/replicated/replicated-keys.ts";
import type { KeyProtocol } from "../../keys/request/key-protocol.ts";
import { RequestGate, type WriteCheck } from "../../keys/request/request-gate.ts";
import { BucketSizes } from "../../whole-buckets/sizes/bucket-sizes.ts";
import { Quota } from "../../whole-buckets/sizes/quota.ts";
import { BoundedReads } from "./bounded-reads.ts";
import { STEP_VERSION } from "../../peers/peer-protocol.ts";
import { Touches } from "./touches.ts";
import { WriteEntry } from "./write-entry.ts";

export class Coordinator implements Mechanism {
  /** The node's name, as users see it. */
  readonly nodeId: string;
  readonly repairs: ReadRepair;
  readonly topics: Topics;
  readonly writes: WriteEntry;
  readonly strong: StrongKeys;
  readonly backups: KeyRestore;
  readonly replicated: ReplicatedKeys;
  readonly sweep: ChunkSweep;
  readonly deletions: PrefixDeletions;
  private readonly caches: CacheKeys;
  private readonly protocols: Readonly<Record<BucketKindName, KeyProtocol>>;
  /** The same protocols, to be started and stopped together. */
  private readonly kinds: MechanismList;
  private readonly node: LocalNode;
  private readonly gate: RequestGate;
  private readonly shared: Coordination;
  private readonly imports: KeyImport;
  private readonly chunkWrites: ChunkWrites;
  private readonly chunks: ChunkReads;
  private readonly listing: Listing;
  private readonly inventory: BucketInventory;
  private readonly watching: Watching;
  private readonly bucketAdmin: BucketAdmin;
  private readonly voter: KindVoter;
  private readonly sizes: BucketSizes;
  private readonly quota: Quota;
  private readonly bounded: BoundedReads;
  private readonly touches: Touches;

  /**
   * @param guard checked before each request, because a node that was just paused may have missed writes
   * @param layouts omitted on a single node, as are `guard` and `lease`
   */
  constructor(
    node: LocalNode,
    exchange: BucketExchange,
    guard?: PauseGuard,
    layouts?: LayoutManager,
    lease?: WriteCheck,
  ) {
    this.node = node;
    this.nodeId = node.config.self.name;
    this.gate = new RequestGate(node, guard, lease);
    this.shared = new Coordination(node);
    this.repairs = this.shared.repairs;
    this.replicated = new ReplicatedKeys(this.shared);
    this.listing = new Listing(node);
    this.inventory = new BucketInventory(node, this.listing);
    const feed = new ChangeFeed(node);
    this.watching = new Watching(node, feed, this.replicated.reads, this.listing);
    this.strong = new StrongKeys(node, this.gate, this.shared.sessions, this.replicated);
    this.caches = new CacheKeys(node);
    this.protocols = { replicated: this.replicated, strong: this.strong, cache: this.caches };
    this.kinds = new MechanismList(Object.values(this.protocols));
    this.chunkWrites = new ChunkWrites(this.shared);
    this.sweep = new ChunkSweep(this.shared, this.chunkWrites);
    this.chunks = new ChunkReads(node);
    this.voter = new KindVoter(node, this.caches.caches);
    this.sizes = new BucketSizes(node, this.caches.caches);
    this.quota = new Quota(this.sizes);
    this.bounded = new BoundedReads(node);
    this.touches = new Touches(node, this);
    this.topics = {
      ...this.sizes.topics,
      ...this.kinds.topics,
      fence: (body) => this.voter.answer(body),
      inventory: (body) => this.inventory.answer(body),
      changes: (body, _from, budgetMs) => feed.answerPeer(body, budgetMs),
      losses: (body) => feed.losses.answer(body),
      floors: (body) => this.backups.floors.answer(body),
    };
    this.bucketAdmin = new BucketAdmin(
      node,
      this.listing,
      this.caches,
      this.voter,
      exchange,
      layouts,
    );
    const { shared, protocols, gate, chunkWrites, bucketAdmin, quota } = this;
    const parts = { shared, protocols, gate, chunkWrites, bucketAdmin, quota };
    this.writes = new WriteEntry({ ...parts, bounded: this.bounded, keys: this });
    this.backups = new KeyRestore(parts);
    this.imports = new KeyImport(parts, this.backups, this);
    this.deletions = new PrefixDeletions(node, this);
  }

  start(): void {
    this.kinds.start();
    this.voter.start();
    this.sweep.start();
    this.deletions.start();
  }

  defineMetrics(metrics: Metrics): void {
    this.kinds.defineMetrics(metrics);
    this.sizes.defineMetrics(metrics);
    this.bounded.defineMetrics(metrics);
    defineCounters(metrics, "chunks", "Chunks of large values", () => this.sweep.counters);
  }

  effectiveN(bucketName: string): number {
    const { view } = this.node;
    const bucket = this.node.bucket(bucketName);
    return bucket.kind.isDurable ? view.effectiveN(view.copiesOf(bucket)) : 1;
  }

  get knowsSteps(): boolean {
    return this.node.versions.allSpeak(STEP_VERSION);
  }

  get counters(): Readonly<Replica["counters"]> {
    return this.node.replica.counters;
  }

  read(
    bucketName: string,
    key: Uint8Array,
    request: ReadRequest,
  ): ReadResult | Promise<ReadResult> {
    this.gate.admit();
    this.node.foreground.operations++;
    this.node.fences.expectReadable(bucketName);
    const bucket = this.node.bucket(bucketName);
    const place = this.node.placeOf(bucket, key);
    if (request.session !== "") expectSessions(bucket);
    return this.protocols[bucket.kind.name].read(place, key, request);
  }

  readBounded(
    bucketName: string,
    key: Uint8Array,
    request: ReadRequest,
    maxStalenessMs: number,
  ): BoundedResult | Promise<BoundedResult> {
    assert(request.session === "", "the read of a session is not shared");
    this.gate.admit();
    this.node.fences.expectReadable(bucketName);
    const read = (): ReadResult | Promise<ReadResult> => this.read(bucketName, key, request);
    return this.bounded.read(this.placeOf(bucketName, key), request, maxStalenessMs, read);
  }

  isFresh(freshness: number): boolean {
    const { stamps, store, trusted } = this.node;
    const isOpen = !this.gate.isClosed && store.failure === undefined && !trusted.isOutvoted;
    return stamps.isFresh(freshness) && isOpen;
  }

  write(bucketName: string, key: Uint8Array, request: WriteRequest): Promise<WriteResult> {
    return new Promise((resolve, reject) =>
      this.writes.write(bucketName, key, request, { resolve, reject }),
    );
  }

  touch(
    bucketName: string,
    key: Uint8Array,
    request: ReadRequest,
    ttlMs: number,
  ): Promise<ReadResult> {
    return this.touches.touch(bucketName, key, request, ttlMs);
  }

  /**
   * Streams a value that is too large to hold in memory. It becomes visible when all of it is stored, and the request's
   * timeout starts only then. A piece of `body` is not read after the next one was requested.
   */
  async writeLarge(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    body: AsyncIterable<Uint8Array>,
    chunkBytes = CHUNK_BYTES,
  ): Promise<WriteResult> {
    this.gate.admit();
    const { name } = this.node.bucket(bucketName);
    await this.quota.expectRoom(this.node.bucket(name));
    const large = await new LargeUpload(this.chunkWrites, name, key, chunkBytes).store(body);
    // If this fails, a replica may still have stored the manifest. The chunk sweep finds out.
    return this.write(bucketName, key, { ...request, ...manifestOf(large, request.meta) });
  }

  /** Throws if a chunk is unavailable. The bytes yielded until then are not the whole value. */
  readLarge(
    bucketName: string,
    large: LargeValue,
    start: number,
    end: number,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    return this.chunks.bytes(bucketName, large, start, end);
  }

  /** Another node reads a key of a cache. */
  cachedRecord(place: KeyPlace): Uint8Array | undefined {
    this.gate.admit();
    return this.caches.recordHere(place);
  }

  /** Throws unless `context` is a token of this key. */
  checkContext(bucketName: string, key: Uint8Array, context: string): void {
    this.node.tokens.decode(this.placeOf(bucketName, key).fingerprint, context);
  }

  /** Throws unless `session` is `new` or a token of this cluster. */
  checkSession(session: string): void {
    this.shared.sessions.decode(session);
  }

  list(bucketName: string, request: ListRequest): Promise<ListPage> {
    return this.listing.page(this.listable(bucketName, "list"), request);
  }

  storedKeys(
    bucketName: string,
    prefix: Uint8Array,
    start: Uint8Array,
    limit: number,
  ): Promise<readonly Uint8Array[]> {
    return this.listing.storedKeys(this.listable(bucketName, "list"), prefix, start, limit);
  }

  export(bucketName: string, after: Uint8Array, isWhole = false): AsyncIterable<ExportedKey> {
    return this.listing.export(this.listable(bucketName, "export"), after, isWhole);
  }

  /** Throws `too-old`, and `not-implemented` while a node runs an older version. */
  async watch(bucketName: string, request: WatchRequest): Promise<WatchEvents> {
    return this.watching.open(this.listable(bucketName, "watch"), request);
  }

  /** Throws for a cache, whose keys cannot be listed. */
  private listable(bucketName: string, what: string): Bucket {
    this.gate.admit();
    this.node.fences.expectReadable(bucketName);
    const bucket = this.node.bucket(bucketName);
    if (bucket.kind.isListable) return bucket;
    throw new HutchError(
      "bad-request",
      `Cannot ${what} bucket "${bucketName}": it is a cache, which has no list of its keys; ` +
        "read them one by one, or keep them in another bucket",
    );
  }

  async importMerge(bucketName: string, exported: ExportedKey): Promise<number> {
    const place = this.placeOf(bucketName, exported.key);
    return this.imports.merge(bucketName, exported).finally(() => this.bounded.written(place));
  }

  async importWrite(bucketName: string, exported: ExportedKey): Promise<number> {
    const place = this.placeOf(bucketName, exported.key);
    return this.imports.write(bucketName, exported).finally(() => this.bounded.written(place));
  }

  /**
   * Merges a state from a linked cluster, which is trusted like a peer. Resolves when a quorum of replicas has it.
   *
   * @param untilMs the monotonic time at which the state is too old to merge
   */
  async mergeLinked(
    bucketName: string,
    key: Uint8Array,
    record: Uint8Array,
    untilMs: number,
  ): Promise<void> {
    const state = recordIn(record);
    // The value predates the link, and its chunks are in the other cluster.
    if (hasManifest(state))
      throw new HutchError("value-too-large", "Cannot take the value: it lies in chunks");
    await this.gate.counted(() => {
      const place = this.gate.placeForWrite(bucketName, key, "replicated");
      return importState(this.shared, { place, record: state, linkedUntilMs: untilMs });
    });
  }

  /** The encoded record of a key from a quorum of replicas, or `undefined` if it is absent. */
  async stateOf(
    bucketName: string,
    key: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array | undefined> {
    this.gate.admit();
    return gatherState(this.shared, this.placeOf(bucketName, key), "QUORUM", timeoutMs);
  }

  async explain(bucketName: string, key: Uint8Array): Promise<ExplainAnswer> {
    this.gate.admit();
    const place = this.placeOf(bucketName, key);
    return this.protocols[place.bucket.kind.name].explain(place);
  }

  flushCache(bucketName: string): Promise<void> {
    this.gate.admit();
    return this.caches.reports.flush(bucketName).finally(() => this.bounded.allWritten());
  }

  /** The cache statistics of all nodes. */
  cacheReport(): Promise<CacheReport> {
    this.gate.admit();
    return this.caches.reports.all();
  }

  allBuckets(): Promise<readonly InventoryBucket[]> {
    this.gate.admit();
    return this.inventory.all();
  }

  nearlyFullCollections(): NearlyFullCollection[] {
    return this.node.replica.collections.nearlyFull(this, this.node.nowMs());
  }

  fullCaches(): readonly string[] {
    return this.caches.caches.full();
  }

  cacheCommittedBytes(): number {
    return this.caches.caches.committedBytes;
  }

  bucketSizes(bucketNames: readonly string[]): Promise<readonly (BucketSize | undefined)[]> {
    return this.sizes.of(bucketNames);
  }

  bucketNames(): readonly string[] {
    return this.node.buckets.names();
  }

  bucket(bucketName: string): BucketProperties {
    return this.bucketAdmin.shownOf(bucketName);
  }

  /** Is the bucket empty, even of tombstones? */
  isUntouched(bucketName: string): Promise<boolean> {
    return this.bucketAdmin.isUntouched(bucketName);
  }

  async setBucket(
    bucketName: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
  ): Promise<BucketProperties> {
    this.gate.admitChange();
    await this.bucketAdmin.set(bucketName, mode, properties);
    return this.bucket(bucketName);
  }

  async deleteBucket(bucketName: string): Promise<void> {
    this.gate.admitChange();
    await this.bucketAdmin.delete(bucketName);
  }

  /** Refuses new requests, and resolves when the writes in flight have ended. */
  async stop(): Promise<void> {
    this.node.stages.runListed();
    this.gate.isClosed = true;
    const stopping = Promise.all([this.deletions.stop(), this.kinds.stop()]);
    this.voter.stop();
    this.chunkWrites.stop();
    this.sweep.rounds.stop();
    this.watching.stop();
    await Promise.all([stopping, this.sizes.stop(), this.node.writes.olderEnded()]);
    this.node.deadlines.close();
  }

  private placeOf(bucketName: string, key: Uint8Array): KeyPlace {
    return this.node.placeOf(this.node.bucket(bucketName), key);
  }
}
