/**
 * Takes a client's request and answers for the cluster: any node may be asked anything.
 *
 *   read     `client-reads.ts`
 *   write    `coordinate-put.ts`
 *   either   `strong-keys.ts` in a strong bucket, `cache-keys.ts` in a cache
 *   list     `listing.ts`
 *   watch    `watching.ts`
 *
 * A node alone is a cluster of one and goes the same ways. Structurally a `KvApi` of the REST face, which this layer
 * does not import.
 */
import { defineCounters } from "../../base/counters.ts";
import type { Mechanism } from "../node/mechanism.ts";
import type { Topics } from "../peers/topics.ts";
import type { Metrics } from "../../base/metrics.ts";
import { HutchError } from "../../base/errors.ts";
import { type LargeValue, hasManifest, manifestOf } from "../../causality/large-value.ts";
import {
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
} from "../../quorum/operation.ts";
import type { Bucket, KeyPlace } from "../buckets/bucket-properties.ts";
import type { LayoutManager } from "../layout/layout-manager.ts";
import { BucketAdmin } from "../listing/bucket-admin.ts";
import { BucketInventory } from "../listing/bucket-inventory.ts";
import { ChunkReads } from "../large/chunk-reads.ts";
import { Listing } from "../listing/listing.ts";
import type { PauseGuard } from "../membership/pause-guard.ts";
import type { BucketExchange } from "../node/bucket-exchange.ts";
import type { LocalNode } from "../node/local-node.ts";
import { recordIn } from "../node/take-state.ts";
import type { Epoch } from "../node/operation-epochs.ts";
import type { Replica } from "../replica/replica.ts";
import type { NodeId } from "../../gossip/member.ts";
import { CacheKeys } from "./cache-keys.ts";
import { StrongKeys } from "./strong-keys.ts";
import { COORDINATED, STRONG_QUESTION } from "../strong/strong-messages.ts";
import { ChangeFeed } from "../watching/change-feed.ts";
import { Watching } from "../watching/watching.ts";
import type { CacheReport, ExplainAnswer } from "../../quorum/administration.ts";
import { ChunkSweep } from "./chunk-sweep.ts";
import { ChunkWrites } from "./chunk-writes.ts";
import { ClientReads } from "./client-reads.ts";
import { gatherState } from "./coordinate-get.ts";
import { WriteCoordination } from "./coordinate-put.ts";
import { Coordination } from "./coordination.ts";
import { explainKey } from "./explain.ts";
import { FallbackActor } from "./fallback-actor.ts";
import { MINT_MARGIN_MS } from "./forward-write.ts";
import { importState } from "./import-state.ts";
import { refuseImpossibleWrite } from "./impossible-write.ts";
import { KeyImport } from "./key-import.ts";
import { KeyRestore } from "./key-restore.ts";
import type { LinkedClusters } from "./linked-clusters.ts";
import { CHUNK_BYTES, LargeUpload } from "./large-values.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  coordinatedReply,
  pendingWrite,
} from "./pending-write.ts";
import type { ReadRepair } from "./read-repair.ts";

export class Coordinator implements Mechanism {
  /** As users see it. */
  readonly nodeId: string;
  readonly repairs: ReadRepair;
  readonly fallbackActor: FallbackActor;
  readonly topics: Topics;
  readonly strong: StrongKeys;
  readonly backups: KeyRestore;
  /** Left out where nothing can be linked. */
  linked: LinkedClusters | undefined = undefined;
  private readonly caches: CacheKeys;
  private readonly node: LocalNode;
  private readonly shared: Coordination;
  private readonly reads: ClientReads;
  private readonly imports: KeyImport;
  private readonly chunkWrites: ChunkWrites;
  private readonly chunks: ChunkReads;
  readonly sweep: ChunkSweep;
  private readonly writes: WriteCoordination;
  private readonly listing: Listing;
  private readonly inventory: BucketInventory;
  private readonly watching: Watching;
  private readonly bucketAdmin: BucketAdmin;
  private readonly guard: PauseGuard | undefined;
  private isStopping = false;

  /**
   * @param guard asked before each request: a node that has just stood still may have missed what the others did
   * meanwhile
   * @param layouts both are left out by a node alone
   */
  constructor(
    node: LocalNode,
    exchange: BucketExchange,
    guard?: PauseGuard,
    layouts?: LayoutManager,
  ) {
    this.node = node;
    this.nodeId = node.config.self.name;
    this.guard = guard;
    this.shared = new Coordination(node);
    this.repairs = this.shared.repairs;
    this.reads = new ClientReads(this.shared);
    this.fallbackActor = new FallbackActor(node);
    this.writes = new WriteCoordination(this.shared, this.fallbackActor);
    this.listing = new Listing(node);
    this.inventory = new BucketInventory(node, this.listing);
    const feed = new ChangeFeed(node);
    this.watching = new Watching(node, feed, this.reads, this.listing);
    this.strong = new StrongKeys(this.shared);
    this.caches = new CacheKeys(node);
    this.chunkWrites = new ChunkWrites(this.shared);
    this.sweep = new ChunkSweep(this.shared, this.chunkWrites);
    this.chunks = new ChunkReads(node);
    this.topics = {
      caches: async (body) => this.caches.reports.answer(body),
      inventory: (body) => this.inventory.answer(body),
      changes: (body, _from, budgetMs) => feed.answerPeer(body, budgetMs),
      floors: (body) => this.backups.floors.answer(body),
      strong: (body, from, budgetMs) => this.answerStrong(body, from, budgetMs),
    };
    this.bucketAdmin = new BucketAdmin(node, this.listing, this.caches, exchange, layouts);
    const { shared, strong, chunkWrites, bucketAdmin } = this;
    const counted = this.counted.bind(this);
    const parts = { shared, strong, chunkWrites, bucketAdmin, counted };
    this.backups = new KeyRestore(parts);
    this.imports = new KeyImport(parts, this.backups, this);
  }

  start(): void {
    this.strong.recall.start();
    this.sweep.rounds.start();
  }

  defineMetrics(metrics: Metrics): void {
    defineCounters(metrics, "read_repair", "Read repair", () => this.repairs.counters);
    defineCounters(metrics, "chunks", "Chunks of large values", () => this.sweep.counters);
    defineCounters(metrics, "strong", "Keys of strong buckets", () => this.strong.leader.counters);
    this.caches.caches.defineMetrics(metrics);
  }

  effectiveN(bucketName: string): number {
    const { view } = this.node;
    const bucket = this.node.bucket(bucketName);
    return bucket.properties.cache === null ? view.effectiveN(view.copiesOf(bucket)) : 1;
  }

  get counters(): Readonly<Replica["counters"]> {
    return this.node.replica.counters;
  }

  read(
    bucketName: string,
    key: Uint8Array,
    request: ReadRequest,
  ): ReadResult | Promise<ReadResult> {
    this.admit();
    this.node.foreground.operations++;
    const bucket = this.node.bucket(bucketName);
    const place = this.node.placeOf(bucket, key);
    if (bucket.properties.cache !== null) return this.caches.read(place, request);
    const { level } = request.consistency;
    if (level === "STRONG") return this.counted(() => this.strong.read(place, request));
    if (level === "EACH_QUORUM" && bucket.properties.links.length > 0)
      return this.readEverywhere(place, key, request);
    return this.reads.read(place, request);
  }

  /** What linked clusters know is on a quorum here before anybody sees it. */
  private async readEverywhere(
    place: KeyPlace,
    key: Uint8Array,
    request: ReadRequest,
  ): Promise<ReadResult> {
    await this.linked?.bring(place.bucket, key, request.timeoutMs);
    const answer = await this.reads.read(place, request);
    answer.freshness = -1;
    return answer;
  }

  /** The ring does not change before `work` has ended. Reads of strong keys want that, too: they may write. */
  private async counted<T>(work: () => Promise<T>): Promise<T> {
    const epoch = this.enter();
    try {
      return await work();
    } finally {
      this.leave(epoch);
    }
  }

  isFresh(freshness: number): boolean {
    const { stamps, store } = this.node;
    return stamps.isFresh(freshness) && !this.isStopping && store.failure === undefined;
  }

  async write(bucketName: string, key: Uint8Array, request: WriteRequest): Promise<WriteResult> {
    const epoch = this.enter();
    try {
      const write = this.pending(bucketName, key, request, request.timeoutMs);
      const { strong, links, cache } = write.place.bucket.properties;
      if (cache !== null) return await this.caches.write(write);
      if (request.session !== "") this.shared.sessions.decode(request.session);
      if (strong) return await this.strong.write(write, "client");
      if (links.length > 0) return await this.writeLinked(write);
      return await this.writes.write(write);
    } finally {
      this.leave(epoch);
    }
  }

  private async writeLinked(write: PendingWrite): Promise<WriteResult> {
    if (write.request.consistency.level === "EACH_QUORUM")
      this.linked?.expectAll(write.place.bucket);
    const written = await this.writes.write(write);
    // What only stand-ins have leaves the cluster when an owner has it.
    if (written.acks.primary > 0) await this.linked?.tell(write, written);
    return written;
  }

  /**
   * A value that is more than a node holds in memory. It is seen when all of it is stored; the request's time is for
   * what comes after that.
   */
  async writeLarge(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    body: AsyncIterable<Uint8Array>,
    chunkBytes = CHUNK_BYTES,
  ): Promise<WriteResult> {
    this.admit();
    const { name } = this.node.bucket(bucketName);
    const large = await new LargeUpload(this.chunkWrites, name, key, chunkBytes).store(body);
    // Where this fails, somebody may have taken it all the same: the sweep finds out.
    return this.write(bucketName, key, { ...request, ...manifestOf(large, request.meta) });
  }

  /** Throws where a part cannot be had: what came before it is not the whole value. */
  readLarge(
    bucketName: string,
    large: LargeValue,
    start: number,
    end: number,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    return this.chunks.bytes(bucketName, large, start, end);
  }

  /** A write that another node has taken and sent here to be minted. */
  async coordinate(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    budgetMs: number,
  ): Promise<CoordinatedWrite> {
    const epoch = this.enter();
    try {
      const mintWithinMs = Math.max(0, budgetMs - MINT_MARGIN_MS);
      const write = this.pending(bucketName, key, request, mintWithinMs);
      if (write.place.bucket.properties.cache !== null) return this.caches.writeHere(write);
      return await this.writes.coordinate(write);
    } finally {
      this.leave(epoch);
    }
  }

  /** Another node reads a key of a cache. */
  cachedRecord(place: KeyPlace): Uint8Array | undefined {
    this.admit();
    return this.caches.recordHere(place);
  }

  /** Another node asks about a strong key, or has a client's write of one that is to be decided here. */
  private answerStrong(body: Uint8Array, from: NodeId, budgetMs: number): Promise<Uint8Array> {
    const question = STRONG_QUESTION.decode(body);
    if (question.kind !== "write" && question.kind !== "restore")
      return this.counted(() => this.strong.answer(question, from, budgetMs));
    const { bucket, key, request, isPassedOn } = question;
    return this.counted(async () => {
      const { clock } = this.node;
      const write =
        question.kind === "write"
          ? this.pending(bucket, key, request, budgetMs)
          : {
              ...pendingWrite(clock, this.placeOf(bucket, key), key, request, budgetMs),
              savedHlc: question.savedHlc,
            };
      const written = await this.strong.write(write, isPassedOn ? "owner" : "node");
      return COORDINATED.encode(coordinatedReply(written));
    });
  }

  /** Throws for what can never work. */
  private pending(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    mintWithinMs: number,
  ): PendingWrite {
    const { clock, config } = this.node;
    const bucket = this.node.bucket(bucketName);
    refuseImpossibleWrite(bucket.properties, request, config.isDurable);
    return pendingWrite(clock, this.node.placeOf(bucket, key), key, request, mintWithinMs);
  }

  /** A write begins; `stop`, and a change of the ring, wait until it says `leave` with what it gets here. */
  private enter(): Epoch {
    this.admit();
    const { foreground, writes } = this.node;
    foreground.operations++;
    foreground.inFlight++;
    return writes.enter();
  }

  private leave(epoch: Epoch): void {
    const { foreground, writes } = this.node;
    foreground.inFlight--;
    writes.leave(epoch);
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

  export(bucketName: string, after: Uint8Array, isWhole = false): AsyncIterable<ExportedKey> {
    return this.listing.export(this.listable(bucketName, "export"), after, isWhole);
  }

  /** Throws `too-old`, and `not-implemented` while a node runs an older program. */
  async watch(bucketName: string, request: WatchRequest): Promise<WatchEvents> {
    return this.watching.open(this.listable(bucketName, "watch"), request);
  }

  /** Throws where it is a cache, of whose keys nobody has a list. */
  private listable(bucketName: string, what: string): Bucket {
    this.admit();
    const bucket = this.node.bucket(bucketName);
    if (bucket.properties.cache === null) return bucket;
    throw new HutchError(
      "bad-request",
      `Cannot ${what} bucket "${bucketName}": it is a cache, whose keys nobody knows together; ` +
        "want them read one by one, or kept in another bucket",
    );
  }

  importMerge(bucketName: string, exported: ExportedKey): Promise<number> {
    return this.imports.merge(bucketName, exported);
  }

  importWrite(bucketName: string, exported: ExportedKey): Promise<number> {
    return this.imports.write(bucketName, exported);
  }

  /**
   * A state from a linked cluster, which is believed as nodes are; settles when a quorum of owners has it.
   *
   * @param untilMs monotonic, at which the state is too old
   */
  async mergeLinked(
    bucketName: string,
    key: Uint8Array,
    record: Uint8Array,
    untilMs: number,
  ): Promise<void> {
    const state = recordIn(record);
    // From before the bucket was linked: its chunks are in the other cluster.
    if (hasManifest(state))
      throw new HutchError("value-too-large", "Cannot take the value: it lies in chunks");
    await this.counted(() => {
      const place = this.placeOf(bucketName, key);
      return importState(this.shared, { place, record: state, linkedUntilMs: untilMs });
    });
  }

  /** What a quorum of owners has of a key, as it is stored; `undefined` for nothing. */
  async stateOf(
    bucketName: string,
    key: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array | undefined> {
    this.admit();
    return gatherState(this.shared, this.placeOf(bucketName, key), "QUORUM", timeoutMs);
  }

  async explain(bucketName: string, key: Uint8Array): Promise<ExplainAnswer> {
    this.admit();
    const place = this.placeOf(bucketName, key);
    const { strong, cache } = place.bucket.properties;
    if (cache !== null) return this.caches.explain(place);
    const explained = await explainKey(this.node, place);
    const lead = strong ? await this.strong.leadOf(place) : undefined;
    return lead === undefined ? explained : { ...explained, lead };
  }

  /** How the caches of all nodes do. */
  cacheReport(): Promise<CacheReport> {
    this.admit();
    return this.caches.reports.all();
  }

  allBuckets(): Promise<readonly InventoryBucket[]> {
    this.admit();
    return this.inventory.all();
  }

  bucketNames(): readonly string[] {
    return this.node.buckets.names();
  }

  bucket(bucketName: string): BucketProperties {
    return this.bucketAdmin.shownOf(bucketName);
  }

  /** Nothing is in the bucket, deletions included. */
  isUntouched(bucketName: string): Promise<boolean> {
    return this.bucketAdmin.isUntouched(bucketName);
  }

  async setBucket(
    bucketName: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
  ): Promise<BucketProperties> {
    this.admit();
    await this.bucketAdmin.set(bucketName, mode, properties);
    return this.bucket(bucketName);
  }

  async deleteBucket(bucketName: string): Promise<void> {
    this.admit();
    await this.bucketAdmin.delete(bucketName);
  }

  /** Refuses what comes from now on and settles when the writes in flight have. */
  async stop(): Promise<void> {
    this.isStopping = true;
    this.strong.recall.stop();
    this.chunkWrites.stop();
    this.sweep.rounds.stop();
    this.watching.stop();
    await this.node.writes.olderEnded();
    this.node.deadlines.close();
  }

  /** Comes before everything that a client asks. */
  private admit(): void {
    this.guard?.check();
    if (this.isStopping)
      throw new HutchError("shutting-down", "Cannot take the request: the node is shutting down");
    // Nobody who changes the ring waits for what it has under way.
    if (!this.node.view.isMember)
      throw new HutchError("unavailable", "Cannot take the request: the node is not a member yet");
  }

  private placeOf(bucketName: string, key: Uint8Array): KeyPlace {
    return this.node.placeOf(this.node.bucket(bucketName), key);
  }
}
