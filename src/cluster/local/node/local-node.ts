/**
 * The local node as its mechanisms see it: its identity, store and clocks, its view of the cluster, and its replica of
 * the keys. Each mechanism receives this object and finds its dependencies here.
 *
 * All members are initialized when the constructor ends. The node does not know its mechanisms. They notify each other
 * through `events`, and hook into writes through `replica.gate`, `replica.isLost` and `replica.writer.observers`.
 */
import { pooledCopy } from "../../../base/byte-pool.ts";
import { hex } from "../../../base/bytes.ts";
import { defineCounters } from "../../../base/counters.ts";
import { CorruptionError, HutchError } from "../../../base/errors.ts";
import { JointWait } from "../../../base/joint-wait.ts";
import type { Metrics } from "../../../base/metrics.ts";
import { Stages, type Stage } from "../../../base/stages.ts";
import type { Waiter } from "../../../base/waiter.ts";
import { type Actor, makeActor } from "../../../causality/actor.ts";
import { ContextTokens } from "../../../causality/context-token.ts";
import { type NodeId, generationOf } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Outbound } from "../../../ports/outbound.ts";
import type { Random } from "../../../ports/random.ts";
import {
  addressOf,
  addressOfInternalKey,
  bucketNameOf,
  partitionBitsOf,
} from "../../../ring/partition.ts";
import { BucketFences } from "../buckets/bucket-fences.ts";
import { BucketFloors, FLOORS } from "../buckets/bucket-floors.ts";
import { type Bucket, Buckets, type KeyPlace } from "../buckets/bucket-properties.ts";
import { HINTS } from "../hints/hint-format.ts";
import { MARKS } from "../hints/hint-needs-repair.ts";
import { HintStore } from "../hints/hint-store.ts";
import { KeyCount } from "../keyspace/key-count.ts";
import { type Store, originIdOf } from "../../../storage/store.ts";
import { type Decision, decideTogether } from "../replica/shared-batch.ts";
import { awaitsQuorum } from "../view/missing-quorum.ts";
import { BackgroundPace } from "../../peers/pacing/background-pace.ts";
import { Deadlines, readTimeout } from "../../peers/pacing/deadlines.ts";
import type { Peers, StatusReply, StoredReply } from "../../peers/peer-messages.ts";
import { CEILING } from "../replica/clock-ceiling.ts";
import { encodeState } from "../replica/join-states.ts";
import { KeyAnswers } from "../replica/key-state.ts";
import { RecordWriter } from "../replica/record-writer.ts";
import { ReplicaName } from "../replica/replica-name.ts";
import { Replica } from "../replica/replica.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import { TurnWork } from "../../../redis/limits/turn-work.ts";
import { TrustedClock } from "../replica/trusted-clock.ts";
import { WriteStamps } from "../replica/write-stamps.ts";
import { Terms } from "../replica/terms.ts";
import { NO_PEERS } from "../view/alone.ts";
import { BucketCopies } from "../view/bucket-copies.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { ReplicaSets } from "../view/replica-sets.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import { AnnouncedVersions } from "./announced-versions.ts";
import { HORIZON, Horizon } from "./horizon.ts";
import { LeftOver } from "./left-over.ts";
import { OperationEpochs } from "./operation-epochs.ts";
import type { NodeConfig, NodeDirectory, NodeIdentity } from "./node-config.ts";
import { NodeEvents } from "./node-events.ts";
import { ReplicaState } from "./replica-state.ts";
import { Steadiness } from "./steadiness.ts";
import { StandAside } from "../../peers/stand-aside.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";

/** The dependencies from which a node is built. */
export type LocalNodeParts = Pick<
  LocalNode,
  "config" | "directory" | "store" | "clock" | "random" | "logger" | "views" | "peers"
> & {
  readonly memory?: MemoryPressure | undefined;
  readonly outbound?: Outbound | undefined;
  /** If omitted, the stages run in a microtask. */
  readonly stages?: Stages | undefined;
};

/**
 * The local state of a key. The receiver owns the bytes, and may return them to a client once `durable` has settled.
 */
export interface LocalState {
  readonly value: Uint8Array | undefined;
  readonly durable: Promise<void> | undefined;
}

export class LocalNode {
  readonly config: NodeConfig;
  readonly directory: NodeDirectory;
  readonly identity: NodeIdentity;
  /** The cluster id that stored data carry. It differs from the id on the network only in a fork. */
  readonly originId: Uint8Array;
  readonly id: NodeId;
  /** Open, with the retention of `causality/retention.ts`. */
  readonly store: Store;
  readonly clock: Clock;
  readonly stages: Stages;
  /** The writes and merges of this turn. */
  readonly deciding: Stage<Decision>;
  readonly turnWork: TurnWork;
  /** `undefined` if the memory is not monitored. */
  readonly memory: MemoryPressure | undefined;
  readonly random: Random;
  readonly logger: Logger;
  readonly events = new NodeEvents();
  readonly views: ViewHolder;
  /** `NO_PEERS` for a standalone node. */
  readonly peers: Peers;
  /** The protocol versions of the members. */
  readonly versions: AnnouncedVersions;
  /** The port to other clusters; `undefined` if there is none. */
  readonly outbound: Outbound | undefined;
  /** The wall clock, guarded against jumps. TTLs and timestamps come from here. */
  readonly trusted: TrustedClock;
  readonly tokens: ContextTokens;
  /** Builds the key states that clients receive. */
  readonly answers: KeyAnswers;
  readonly stamps = new WriteStamps();
  readonly buckets: Buckets;
  readonly aside: StandAside;
  readonly steadiness: Steadiness;
  readonly fences: BucketFences;
  readonly floors: BucketFloors;
  readonly horizon: Horizon;
  readonly copies: BucketCopies;
  readonly replicaSets: ReplicaSets;
  readonly replica: Replica;
  /** This node's acknowledgement of a write. */
  readonly storedReply: StoredReply;
  /** The writes that wait for the local disk. One sync acknowledges many of them. */
  readonly storing = new JointWait<Waiter<StoredReply>>(
    (waiter) => waiter.resolve(this.storedReply),
    (waiter, thrown) => waiter.reject(thrown),
  );
  /** The writes that are stored here for replicas that are down. */
  readonly hints: HintStore;
  /** The promises that this node has made as a replica of strong keys. */
  readonly terms: Terms;
  readonly keyCount: KeyCount;
  /** Whether the replica serves, and what follows when it may have lost data. */
  readonly state: ReplicaState;
  readonly leftOver = new LeftOver();
  /** The client load on this node, including requests from other nodes. Background work yields to it. */
  readonly foreground = { inFlight: 0, operations: 0, awaitsQuorum: () => awaitsQuorum(this.view) };
  readonly pace: BackgroundPace;
  readonly deadlines: Deadlines;
  /** The client writes in flight, by the view with which they began. */
  readonly writes = new OperationEpochs();
  /** The pauses of this process that have been detected. */
  pauseCount = 0;
  private readonly partitionBits: number;

  /** Reads the node's own entries from the store; throws `CorruptionError` where they cannot be read. */
  constructor(parts: LocalNodeParts) {
    const { config, directory, store, clock, random, logger, views, peers } = parts;
    const { identity } = directory;
    const { nodeId, incarnation, clusterId, clusterSecret, q } = identity;
    this.config = config;
    this.directory = directory;
    this.identity = identity;
    this.originId = originIdOf(identity);
    this.id = hex(nodeId);
    this.store = store;
    this.clock = clock;
    this.random = random;
    this.logger = logger;
    this.views = views;
    this.peers = peers;
    this.stages = parts.stages ?? new Stages(clock, (run) => void Promise.resolve().then(run));
    this.replicaSets = new ReplicaSets(views, peers);
    this.storedReply = { kind: "stored", isDurable: config.isDurable };
    this.versions = new AnnouncedVersions(this);
    this.memory = parts.memory;
    this.outbound = parts.outbound;
    this.partitionBits = partitionBitsOf(q);
    this.trusted = new TrustedClock(clock, logger, () => this.clockStepped());
    this.tokens = new ContextTokens(clusterId, clusterSecret);
    this.answers = new KeyAnswers(this.tokens, this.trusted);
    const newStamp = () => ({ hlc: this.tick(), node: this.id });
    this.buckets = new Buckets(store, newStamp, () => this.bucketsChanged());
    this.aside = new StandAside(this.clock, (node) =>
      generationOf(this.view.members.get(node)?.record.incarnation ?? 0),
    );
    this.steadiness = new Steadiness(clock);
    this.fences = new BucketFences(store);
    this.floors = new BucketFloors(store);
    this.horizon = new Horizon(this);
    this.copies = new BucketCopies(this.buckets, views);
    const writer = new RecordWriter(store, this.buckets, views, this.stamps, logger);
    this.deciding = this.stages.define("decide", (all) => decideTogether(writer, this.stages, all));
    const commits = this.stages.define<() => void>("flush", (all) =>
      all.forEach((commit) => commit()),
    );
    store.commitAfter(() =>
      this.stages.mayWrite ? new Promise((commit) => commits.add(commit)) : undefined,
    );
    // A standalone node need not change its incarnation, because no other node knows it.
    const nextActor = peers === NO_PEERS ? undefined : () => this.nextActor();
    const name = new ReplicaName(makeActor(nodeId, incarnation), nextActor, logger);
    this.turnWork = TurnWork.of(clock);
    const limits = { driftMaxMs: config.driftMaxMs, horizon: this.horizon };
    this.replica = new Replica(writer, name, this.answers, limits, logger, this.turnWork);
    this.hints = new HintStore(store, config, this.trusted.asClock(), logger);
    this.terms = new Terms(store);
    this.keyCount = new KeyCount(store, clock);
    this.state = new ReplicaState(this);
    this.subscribeTables();
    this.pace = new BackgroundPace(clock, this.foreground);
    this.deadlines = new Deadlines(clock);
  }

  get view(): ClusterView {
    return this.views.view;
  }

  /** Unix ms as writes and expiry see it; never throws, and goes back only when a majority corrects it. */
  nowMs(): number {
    return this.trusted.nowMs();
  }

  /** A timestamp above all that this node has issued or seen. */
  tick(): number {
    return this.replica.clock.tick(this.trusted.nowMs());
  }

  /** Whether the write is a Redis command that has to wait for `turnWork.next`. */
  mustYield({ condition }: WriteRequest): boolean {
    return condition.kind === "command" && this.turnWork.isOver;
  }

  /** The bucket and partition of an internal key. Throws `bad-request` for an invalid key. */
  locate(internalKey: Uint8Array): KeyPlace {
    const name = bucketNameOf(internalKey);
    const bucket = name === "" ? undefined : this.buckets.get(name);
    const place = bucket && addressOfInternalKey(bucket, internalKey, this.partitionBits);
    if (place !== undefined) return place;
    throw new HutchError("bad-request", "Cannot find the key's place: it is no internal key");
  }

  placeOf(bucket: Bucket, key: Uint8Array): KeyPlace {
    return addressOf(bucket, key, this.partitionBits);
  }

  /**
   * The bucket for a request. Throws if damage has destroyed its entry, so that the client can ask another node until
   * the entry is fetched. It also throws if a later version has set a property that this one does not know, because
   * this node would then behave differently from the others.
   */
  bucket(name: string): Bucket {
    const bucket = this.readableBucket(name);
    if (bucket.unknown === "") return bucket;
    throw new HutchError(
      "unavailable",
      `Cannot serve bucket "${name}" here: ${bucket.unknown}; use a node of the version that set it`,
    );
  }

  private readableBucket(name: string): Bucket {
    try {
      return this.buckets.get(name);
    } catch (thrown) {
      if (!(thrown instanceof CorruptionError) || this.view.planned.size <= 1) throw thrown;
      throw new HutchError(
        "unavailable",
        `Cannot take the request: what this node knew of bucket "${name}" is damaged and being fetched from the others`,
        { cause: thrown },
      );
    }
  }

  /** True if this node is a replica of the key in any active layout, and may store the key now. */
  isOwner(place: KeyPlace): boolean {
    if (!this.replicaSets.of(place).hasSelf) return false;
    if (this.view.isChanging && this.#wouldLose(place)) return false;
    return this.leftOver.mayStore(place.partition, place.bucket.name);
  }

  /**
   * A new replica empties its partitions before it acknowledges their layout, and relies on the old replicas to hand
   * over what it has stored until then. One that was removed never does.
   */
  #wouldLose(place: KeyPlace): boolean {
    const { view } = this;
    const { trackers, removed } = view.state;
    return (
      view.holdersOf(place).some((id) => removed.has(id)) &&
      view.isForeignUpTo(trackers.of(this.id).ack, place.partition, view.copiesOf(place.bucket))
    );
  }

  /**
   * Waits until the key can be read here without blocking on the disk; see `Store.whenCached`.
   *
   * @param withHints the hints of the key will be read, too
   * @param others further keys of the store that will be read
   */
  whenCached(
    internalKey: Uint8Array,
    withHints: boolean,
    others?: readonly Uint8Array[],
  ): Promise<void> | undefined {
    const { store, hints } = this;
    if (!withHints && others === undefined) return store.whenCached(internalKey);
    const hinted = withHints ? hints.keysOf(internalKey) : [];
    return store.whenAllCached([internalKey, ...hinted, ...(others ?? [])]);
  }

  /**
   * Reads the local replica or, on a fallback node, the hints for the key. Throws `CorruptionError`.
   *
   * @param takesView a durable value may be a view on storage, which is valid until the next `await`
   */
  readHere(place: KeyPlace, isFallback: boolean, takesView = false): LocalState {
    const { store, hints, replica } = this;
    const held = isFallback ? hints.read(place.internalKey) : replica.read(place);
    if (held === undefined) return { value: undefined, durable: undefined };
    const durable = store.whenDurable(held.sequence);
    if ("record" in held) return { value: encodeState(held.record), durable };
    return {
      value: takesView && durable === undefined ? held.value : pooledCopy(held.value),
      durable,
    };
  }

  /** Bounds a wait for the local disk, which may hang, by the timeout that another node would get. */
  inTime<T>(answer: Promise<T>, timeoutMs: number): Promise<T> {
    const deadlineMonoMs = this.clock.monoMs() + timeoutMs;
    return this.deadlines.within(answer, deadlineMonoMs, () => readTimeout(timeoutMs));
  }

  /** Sorts nodes for reads: this node first, then the reachable serving nodes by latency, then the rest. */
  quickestFirst(nodes: readonly NodeId[]): readonly NodeId[] {
    const { view, peers } = this;
    const costOf = (node: NodeId): number => {
      if (node === this.id) return -1;
      if (!view.isServing(node) || !peers.isReachable(node))
        return 1_000_000 + peers.latencyMeanMs(node);
      return peers.latencyMeanMs(node) + (this.aside.has(node) ? 500_000 : 0);
    };
    const costs = new Map(nodes.map((node) => [node, costOf(node)]));
    return nodes.toSorted((a, b) => costs.get(a)! - costs.get(b)!);
  }

  /** This node's own statistics, for status requests. */
  async status(): Promise<StatusReply> {
    const { store, hints, directory } = this;
    const keys = await this.keyCount.in(partitionsOwned(this.view));
    const { tableBytes, walBytes } = store.stats();
    return {
      kind: "status",
      keys,
      bytes: tableBytes + walBytes,
      dataIncarnation: directory.identity.incarnation,
      hints: hints.targets().map((target) => ({ target, ...hints.heldFor(target) })),
    };
  }

  /** The amendments of the system tables that belong to no mechanism. */
  private subscribeTables(): void {
    const { state, hints, replica } = this;
    const { needsRepair } = hints;
    needsRepair.onUnsaved = () => state.save(needsRepair);
    replica.writer.onOwnDotLost = () => state.lost("rolled-back-write");
    state.afterDamage(FLOORS, () => this.floors.rewrite());
    state.afterDamage(CEILING, () => replica.writer.rewriteCeiling());
    state.afterDamage(HORIZON, () => this.horizon.save());
    state.afterDamage(HINTS, () => hints.damaged([...this.view.planned.keys()]));
    // The hints that this node has stored since are gone.
    state.afterRestore(MARKS, () => {
      for (const id of this.view.others) needsRepair.lose(id, "forgotten");
      return needsRepair.saved();
    });
  }

  defineMetrics(metrics: Metrics): void {
    const { pace } = this;
    defineCounters(metrics, "background", "Background work under the pace", () => pace.counters);
    metrics.gauge(
      "hutch_background_share_ratio",
      "Part of the time that background work may take now",
      () => pace.share,
    );
  }

  private nextActor(): Actor {
    this.directory.renewIncarnation();
    const { nodeId, incarnation } = this.directory.identity;
    return makeActor(nodeId, incarnation);
  }

  private bucketsChanged(): void {
    this.stamps.allWritten();
    this.events.bucketsChanged.tell();
  }

  /**
   * A machine that was rolled back together with its memory notices only that its clock is corrected. Only the other
   * nodes know its later writes, and they may have garbage-collected data that it still holds.
   */
  private clockStepped(): void {
    this.replica.name.taint();
    this.terms.endLeads();
    // Deferred, because the caller that read the clock is in the middle of an operation.
    this.clock.after(0, () => this.state.lost("clock-step"));
  }
}

/** The partitions that this node replicates in the newest layout. */
function partitionsOwned(view: ClusterView): number[] {
  const { n } = view.layout;
  return view.held(n).filter((partition) => view.nextOwners(partition, n).includes(view.self));
}
