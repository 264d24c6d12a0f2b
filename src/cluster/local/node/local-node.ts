/**
 * The local node as its mechanisms see it: its identity and ports, and five parts, each built on those before it.
 *
 *   time      the wall clock as far as it is trusted, and the horizon
 *   buckets   their properties, and the places of their keys (`local-buckets.ts`)
 *   cluster   the ring and the members, as this node knows them (`known-cluster.ts`)
 *   data      its replica of the keys, and its hints (`local-data.ts`)
 *   work      the stages of a turn, and the requests in flight (`node-work.ts`)
 *
 * The node does not know its mechanisms. They notify each other through `events`, and hook into writes through the
 * replica's `gate`, `isLost` and `writer.observers`.
 */
import { hex } from "../../../base/bytes.ts";
import type { Stages } from "../../../base/concurrency/stages.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { MemoryPressure } from "../../../ports/memory.ts";
import type { Outbound } from "../../../ports/outbound.ts";
import type { Random } from "../../../ports/random.ts";
import type { Store } from "../../../storage/store.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import { FastestClock } from "../replica/fastest-clock.ts";
import { TrustedClock } from "../replica/trusted-clock.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import { ClusterVersion } from "./cluster-version.ts";
import { Horizon } from "./horizon.ts";
import { KnownCluster } from "./known-cluster.ts";
import { LocalBuckets } from "./local-buckets.ts";
import { LocalData } from "./local-data.ts";
import type { NodeConfig, NodeDirectory, NodeIdentity } from "./node-config.ts";
import { warnOfMangledName } from "./mangled-name.ts";
import { RepeatedWarnings } from "../../../ports/minute-log.ts";
import { NODE_PARAMETERS, type NodeParameters } from "./node-parameters.ts";
import { NodeEvents } from "./node-events.ts";
import { NodeWork } from "./node-work.ts";

/** A mechanism declares the parts of the node that it needs. One that needs most of them takes the whole node. */
export type NodeWith<Part extends keyof LocalNode> = Pick<LocalNode, Part>;

/** The ports that only a few mechanisms use. */
interface OtherPorts {
  readonly directory: NodeDirectory;
  readonly random: Random;
  /** `undefined` if the memory is not monitored. */
  readonly memory?: MemoryPressure | undefined;
  /** The port to other clusters; `undefined` if there is none. */
  readonly outbound?: Outbound | undefined;
}

interface NodeTime {
  /** The wall clock, guarded against jumps. TTLs and timestamps come from here. */
  readonly trusted: TrustedClock;
  readonly fastest: FastestClock;
  readonly horizon: Horizon;
  /** The pauses of this process that have been detected. */
  pauseCount: number;
}

/** The dependencies from which a node is built. */
export interface LocalNodeInputs
  extends OtherPorts, NodeWith<"config" | "store" | "clock" | "logger" | "peers"> {
  readonly views: ViewHolder;
  /** If omitted, the stages run in a microtask. */
  readonly stages?: Stages | undefined;
  readonly parameters?: Partial<NodeParameters>;
}

export class LocalNode {
  readonly id: NodeId;
  readonly identity: NodeIdentity;
  readonly config: NodeConfig;
  readonly parameters: NodeParameters;
  readonly warnings: RepeatedWarnings;

  readonly clock: Clock;
  readonly logger: Logger;
  /** Open, with the retention of `causality/retention.ts`. */
  readonly store: Store;
  readonly peers: Peers;
  readonly ports: OtherPorts;
  readonly events = new NodeEvents();

  readonly time: NodeTime;
  readonly buckets: LocalBuckets;
  readonly cluster: KnownCluster;
  readonly clusterVersion: ClusterVersion;
  readonly data: LocalData;
  readonly work: NodeWork;

  /** Reads the node's own entries from the store; throws `CorruptionError` where they cannot be read. */
  constructor(parts: LocalNodeInputs) {
    const { config, clock, logger, store, views, directory, random, memory, outbound } = parts;
    this.id = hex(directory.identity.nodeId);
    this.identity = directory.identity;
    this.config = config;
    this.parameters = { ...NODE_PARAMETERS, ...parts.parameters };
    this.warnings = new RepeatedWarnings({ clock, logger });
    this.clock = clock;
    this.logger = logger;
    this.store = store;
    this.peers = parts.peers;
    this.ports = { directory, random, memory, outbound };
    const trusted = new TrustedClock(clock, logger, () => this.#clockStepped());
    const horizon = new Horizon({ store, views, config, nowMs: () => trusted.nowMs() });
    this.time = { trusted, fastest: new FastestClock(), horizon, pauseCount: 0 };
    const newStamp = () => ({ hlc: this.tick(), node: this.id });
    this.buckets = new LocalBuckets(this, views, newStamp, () => this.#bucketsChanged());
    this.cluster = new KnownCluster(this, views);
    this.clusterVersion = new ClusterVersion(this);
    warnOfMangledName(this.buckets, this.events, logger);
    this.data = new LocalData(this);
    this.work = new NodeWork(this, parts.stages);
  }

  get view(): ClusterView {
    return this.cluster.views.view;
  }

  /** Unix ms as writes and expiry see it; never throws, and goes back only when a majority corrects it. */
  nowMs(): number {
    return this.time.trusted.nowMs();
  }

  /** A timestamp above all that this node has issued or seen. */
  tick(): number {
    return this.data.replica.clock.tick(this.time.trusted.nowMs());
  }

  #bucketsChanged(): void {
    this.data.stamps.allWritten();
    this.events.bucketsChanged.tell();
  }

  /**
   * A machine that was rolled back together with its memory notices only that its clock is corrected. Only the other
   * nodes know its later writes, and they may have garbage-collected data that it still holds.
   */
  #clockStepped(): void {
    this.data.replica.name.taint();
    this.data.terms.endLeads();
    // Deferred, because the caller that read the clock is in the middle of an operation.
    this.clock.after(0, () => this.data.state.lost("clock-step"));
  }
}
