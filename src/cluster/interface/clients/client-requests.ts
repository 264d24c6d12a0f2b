/**
 * Assembles what serves the clients of a node, in three parts: `keys`, `listings` and `buckets`. This class is
 * structurally the REST API's `KvApi`, which this layer does not import.
 */
import { defineCounters } from "../../../base/telemetry/counters.ts";
import { type Mechanism, MechanismList } from "../../local/node/mechanism.ts";
import type { Topics } from "../../peers/topics.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { LayoutManager } from "../../membership/layout/layout-manager.ts";
import { AutomaticKind } from "../../whole-buckets/bucket-changes/automatic-kind.ts";
import { BucketAdmin } from "../../whole-buckets/bucket-changes/bucket-admin.ts";
import { BucketInventory } from "../../whole-buckets/listing/bucket-inventory.ts";
import { PrefixDeletions } from "../../whole-buckets/deletion/prefix-deletions.ts";
import { PagedDeletes } from "../../whole-buckets/deletion/paged-deletes.ts";
import { Listing } from "../../whole-buckets/listing/listing.ts";
import type { PauseGuard } from "../../membership/pause-guard.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import { ImportMarks } from "../../local/node/import-marks.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { CacheKeys } from "../../keys/cache/cache-keys.ts";
import type { ExactRoots } from "../../keys/strong/strong-copy.ts";
import { StrongKeys } from "../../keys/strong/strong-keys.ts";
import { ChangeFeed } from "../../whole-buckets/watching/change-feed.ts";
import { RecoveryPoints } from "../../whole-buckets/points/recovery-points.ts";
import { Watching } from "../../whole-buckets/watching/watching.ts";
import { ChunkSweep } from "../../keys/large/chunk-sweep.ts";
import { ChunkWrites } from "../../keys/large/chunk-writes.ts";
import { Coordination } from "../../keys/replicated/coordination.ts";
import { KindVoter } from "../../whole-buckets/bucket-changes/kind-voter.ts";
import { KeyRestore } from "../../whole-buckets/imports/key-restore.ts";
import type { ReadRepair } from "../../keys/replicated/read-repair.ts";
import { ReplicatedKeys } from "../../keys/replicated/replicated-keys.ts";
import { RequestGate, type WriteCheck } from "../../keys/request/request-gate.ts";
import { BucketSizes } from "../../whole-buckets/sizes/bucket-sizes.ts";
import { Quota } from "../../whole-buckets/sizes/quota.ts";
import { BoundedReads } from "./bounded-reads.ts";
import { BucketRequests } from "./bucket-requests.ts";
import { KeyRequests } from "./key-requests.ts";
import { LateWrites } from "./late-writes.ts";
import { ListingRequests } from "./listing-requests.ts";
import { MissingBuckets } from "./missing-buckets.ts";
import { RedisDatabases } from "./redis-databases.ts";

export class ClientRequests implements Mechanism {
  /** The node's name, as users see it. */
  readonly nodeId: string;
  readonly keys: KeyRequests;
  readonly lateWrites: LateWrites;
  readonly feed: ChangeFeed;
  readonly points: RecoveryPoints;
  readonly listings: ListingRequests;
  readonly buckets: BucketRequests;
  readonly missing: MissingBuckets;
  readonly redis: RedisDatabases;
  readonly automaticKind: AutomaticKind;
  readonly backups: KeyRestore;
  readonly deletions: PrefixDeletions;
  readonly listing: Listing;
  readonly topics: Topics;
  readonly replicated: ReplicatedKeys;
  readonly strong: StrongKeys;
  readonly repairs: ReadRepair;
  readonly sweep: ChunkSweep;
  readonly voter: KindVoter;
  readonly #node: LocalNode;
  readonly #gate: RequestGate;
  /** The protocols of all kinds of bucket. */
  readonly #kinds: MechanismList;
  readonly #chunkWrites: ChunkWrites;
  readonly #watching: Watching;
  readonly #sizes: BucketSizes;
  readonly #bounded: BoundedReads;

  /**
   * @param guard checked before each request, because a node that was just paused may have missed writes
   * @param layouts omitted on a node that stays alone, which sets a replication factor directly
   */
  constructor(
    node: LocalNode,
    exchange: BucketExchange,
    guard?: PauseGuard,
    layouts?: LayoutManager,
    lease?: WriteCheck,
    roots?: ExactRoots,
  ) {
    this.#node = node;
    this.nodeId = node.config.self.name;
    const gate = (this.#gate = new RequestGate(node, guard, lease));
    const shared = new Coordination(node);
    this.repairs = shared.repairs;
    this.replicated = new ReplicatedKeys(shared);

    const listing = (this.listing = new Listing(node));
    const inventory = new BucketInventory(node, listing);
    const marks = new ImportMarks(node);
    const feed = (this.feed = new ChangeFeed(node, marks));
    this.points = new RecoveryPoints(node, gate, feed, listing.answers.kept);
    this.#watching = new Watching(node, feed, this.replicated.reads, listing);
    this.listings = new ListingRequests(node, gate, listing, this.#watching);

    this.strong = new StrongKeys(node, gate, shared.sessions, this.replicated, roots);
    const caches = new CacheKeys(node);
    const protocols = { replicated: this.replicated, strong: this.strong, cache: caches };
    this.#kinds = new MechanismList(Object.values(protocols));
    const chunkWrites = (this.#chunkWrites = new ChunkWrites(shared));
    this.sweep = new ChunkSweep(shared, chunkWrites);

    this.voter = new KindVoter(node, caches.caches);
    const sizes = (this.#sizes = new BucketSizes(node, caches.caches));
    const bounded = (this.#bounded = new BoundedReads(node));
    const bucketAdmin = new BucketAdmin(node, listing, caches, this.voter, exchange, layouts);
    const bucketParts = { bucketAdmin, inventory, sizes, caches, bounded };
    this.buckets = new BucketRequests(node, gate, bucketParts);
    this.missing = new MissingBuckets(node, gate, exchange);

    const parts = {
      shared,
      protocols,
      gate,
      chunkWrites,
      bucketAdmin,
      quota: new Quota(node, sizes),
      missing: this.missing,
    };
    this.backups = new KeyRestore(parts, marks);
    const late = (this.lateWrites = new LateWrites(node, guard));
    this.keys = new KeyRequests(
      { ...parts, late, caches, bounded, replicated: this.replicated, buckets: this.buckets },
      this.backups,
    );
    this.automaticKind = new AutomaticKind(node, gate, bucketAdmin);
    this.redis = new RedisDatabases(node, this);
    const paged = new PagedDeletes({ shared, gate, bounded });
    this.deletions = new PrefixDeletions(node, this, paged, exchange, marks, layouts);
    this.topics = {
      ...sizes.topics,
      ...this.#kinds.topics,
      page: (body, from) => shared.pages.answers.answer(body, from),
      fence: (body) => this.voter.answer(body),
      inventory: (body) => inventory.answer(body),
      changes: (body, _from, budgetMs) => feed.answerPeer(body, budgetMs),
      point: (body) => this.points.answer(body),
      losses: (body) => feed.losses.answer(body),
      imports: (body) => marks.answer(body),
      floors: (body) => this.backups.floors.answer(body),
    };
  }

  start(): void {
    this.#kinds.start();
    this.voter.start();
    this.automaticKind.start();
    this.sweep.start();
    this.deletions.start();
  }

  defineMetrics(metrics: Metrics): void {
    this.#kinds.defineMetrics(metrics);
    this.#sizes.defineMetrics(metrics);
    this.#bounded.defineMetrics(metrics);
    defineCounters(metrics, "touches", "Touches of reads", () => this.keys.touches.counters);
    defineCounters(metrics, "chunks", "Chunks of large values", () => this.sweep.counters);
  }

  /** Refuses new requests, and resolves when the writes in flight have ended. */
  async stop(): Promise<void> {
    this.#node.work.stages.runListed();
    this.#gate.isClosed = true;
    const stopping = Promise.all([this.deletions.stop(), this.#kinds.stop()]);
    this.voter.stop();
    this.listing.answers.kept.stop();
    this.#chunkWrites.stop();
    this.sweep.rounds.stop();
    this.#watching.stop();
    await Promise.all([stopping, this.#sizes.stop(), this.#node.work.writes.olderEnded()]);
    this.#node.work.deadlines.close();
  }
}
