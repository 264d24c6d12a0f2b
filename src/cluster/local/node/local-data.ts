/**
 * The data that this node holds: its replica of the keys, its hints for other replicas, and its promises to leaders.
 */
import { pooledCopy } from "../../../base/collections/byte-pool.ts";
import { type Actor, makeActor } from "../../../causality/actor.ts";
import { ContextTokens } from "../../../causality/context-token.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";
import { type Store, originIdOf } from "../../../storage/store.ts";
import type { Peers, StatusReply } from "../../peers/peer-messages.ts";
import { FLOORS } from "../buckets/bucket-floors.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { HINTS } from "../hints/hint-format.ts";
import { MARKS } from "../hints/hint-needs-repair.ts";
import { HintStore } from "../hints/hint-store.ts";
import { KeyCount } from "../keyspace/key-count.ts";
import { CEILING } from "../replica/clock-ceiling.ts";
import { encodeState } from "../replica/join-states.ts";
import { KeyAnswers } from "../replica/key-state.ts";
import { RecordWriter } from "../replica/record-writer.ts";
import { ReplicaName } from "../replica/replica-name.ts";
import { Replica } from "../replica/replica.ts";
import { Terms } from "../replica/terms.ts";
import type { TrustedClock } from "../replica/trusted-clock.ts";
import { WriteStamps } from "../replica/write-stamps.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import { HORIZON, type Horizon } from "./horizon.ts";
import type { Claims } from "../replica/claims.ts";
import type { LocalBuckets } from "./local-buckets.ts";
import type { NodeConfig, NodeDirectory } from "./node-config.ts";
import type { NodeParameters } from "./node-parameters.ts";
import { ReplicaState } from "./replica-state.ts";

interface Parts {
  readonly config: NodeConfig;
  readonly parameters: NodeParameters;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly store: Store;
  readonly peers: Peers;
  readonly ports: {
    readonly directory: NodeDirectory;
    readonly memory?: MemoryPressure | undefined;
  };
  readonly time: { readonly trusted: TrustedClock; readonly horizon: Horizon };
  readonly buckets: LocalBuckets;
  readonly cluster: { readonly views: ViewHolder; readonly claims: Claims };
}

/**
 * The local state of a key. The receiver owns the bytes, and may return them to a client once `durable` has settled.
 */
export interface LocalState {
  readonly value: Uint8Array | undefined;
  readonly durable: Promise<void> | undefined;
}

export class LocalData {
  /** The cluster id that stored data carry. It differs from the id on the network only in a fork. */
  readonly originId: Uint8Array;
  readonly replica: Replica;
  /** Whether the replica serves, and what follows when it may have lost data. */
  readonly state: ReplicaState;
  /** The writes that are stored here for replicas that are down. */
  readonly hints: HintStore;
  /** The promises that this node has made as a replica of strong keys. */
  readonly terms: Terms;
  readonly keyCount: KeyCount;
  readonly tokens: ContextTokens;
  /** Builds the key states that clients receive. */
  readonly answers: KeyAnswers;
  readonly stamps = new WriteStamps();
  readonly #store: Store;
  readonly #directory: NodeDirectory;
  readonly #views: ViewHolder;
  readonly #buckets: LocalBuckets;

  constructor(parts: Parts) {
    const { config, clock, logger, store, time, buckets } = parts;
    const { directory, memory } = parts.ports;
    const { sweepPageHints } = parts.parameters;
    const { views } = parts.cluster;
    const { nodeId, incarnation, clusterId, clusterSecret } = directory.identity;
    this.#store = store;
    this.#directory = directory;
    this.#views = views;
    this.#buckets = parts.buckets;
    this.originId = originIdOf(directory.identity);
    this.tokens = new ContextTokens(clusterId, clusterSecret);
    this.answers = new KeyAnswers(this.tokens, time.trusted);
    const writer = new RecordWriter(store, buckets, views, this.stamps, logger);
    const name = new ReplicaName(makeActor(nodeId, incarnation), () => this.#nextActor(), logger);
    const limits = { driftMaxMs: config.driftMaxMs, horizon: time.horizon, memory };
    const replica = new Replica(writer, name, this.answers, limits, { logger, clock });
    this.replica = replica;
    this.hints = new HintStore(store, config, time.trusted.asClock(), logger, sweepPageHints);
    this.hints.isDeparting = () => views.view.isDeparting;
    this.terms = new Terms(store);
    this.keyCount = new KeyCount(store, clock);
    this.state = new ReplicaState({ directory, config, views, replica, clock, logger });
    this.#subscribeTables(parts);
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
    const { hints } = this;
    const store = this.#store;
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
    const { hints, replica } = this;
    const held = isFallback ? hints.read(place.internalKey) : replica.read(place);
    if (held === undefined) return { value: undefined, durable: undefined };
    const durable = this.#store.whenDurable(held.sequence);
    if ("record" in held) return { value: encodeState(held.record), durable };
    const needsCopy = !held.isLasting && !(takesView && durable === undefined);
    return { value: needsCopy ? pooledCopy(held.value) : held.value, durable };
  }

  /** This node's own statistics, for status requests. */
  async status(): Promise<StatusReply> {
    const { hints } = this;
    const keys = await this.keyCount.in(
      partitionsOwned(this.#views.view),
      this.#buckets.mayHaveGroups,
    );
    return {
      kind: "status",
      keys,
      bytes: this.#store.stats().usedBytes,
      dataIncarnation: this.#directory.identity.incarnation,
      hints: hints.targets().map((target) => ({ target, ...hints.heldFor(target) })),
    };
  }

  /** The amendments of the system tables that belong to no mechanism. */
  #subscribeTables({ buckets, time, cluster }: Parts): void {
    const { state, hints, replica } = this;
    const { needsRepair } = hints;
    needsRepair.onUnsaved = () => state.save(needsRepair);
    replica.writer.onOwnDotLost = () => {
      state.lost("rolled-back-write");
      cluster.claims.missed.noteAll();
    };
    state.afterDamage(FLOORS, () => buckets.floors.rewrite());
    state.afterDamage(CEILING, () => replica.writer.rewriteCeiling());
    state.afterDamage(HORIZON, () => time.horizon.save());
    state.afterDamage(HINTS, () => hints.damaged([...this.#views.view.planned.keys()]));
    // The hints that this node has stored since are gone.
    state.afterRestore(MARKS, () => {
      for (const id of this.#views.view.others) needsRepair.lose(id, "forgotten");
      return needsRepair.saved();
    });
  }

  #nextActor(): Actor {
    this.#directory.renewIncarnation();
    const { nodeId, incarnation } = this.#directory.identity;
    return makeActor(nodeId, incarnation);
  }
}

/** The partitions that this node replicates in the newest layout. */
function partitionsOwned(view: ClusterView): number[] {
  const { n } = view.layout;
  return view.held(n).filter((partition) => view.nextOwners(partition, n).includes(view.self));
}
