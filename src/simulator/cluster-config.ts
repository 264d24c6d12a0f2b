/**
 * The configuration of simulated nodes. Sizes are small, so that flushes, compactions and other slow events happen
 * within seconds.
 */
import { type Config, SEEDS_MAX, type SettingKey } from "../config.ts";
import { loadConfig } from "../config/load-config.ts";
import type { NodePorts } from "../node/node-ports.ts";
import type { PeerPorts } from "../ports/transport.ts";
import type { SimClockOptions } from "../simulated-world/clock.ts";
import type { SimNode, SimWorld } from "../simulated-world/world.ts";
import type { Tap } from "./wiretap.ts";
import type { ColdDisk } from "../simulated-world/page-cache.ts";

export type Flags = Partial<Record<SettingKey, string>>;

export interface SimClusterOptions {
  /** The number of founding nodes. `SimCluster.add` adds more. */
  readonly nodes?: number;
  /** Nodes are assigned to this many racks round-robin. */
  readonly racks?: number;
  /** The number of consecutive nodes that share a host. Default 1. */
  readonly nodesPerHost?: number;
  readonly flags?: Flags;
  /** Offset and drift of each machine's clock; drawn from the seed where left out. */
  readonly clocks?: readonly SimClockOptions[];
  /** To have two clusters in one world: the names of its nodes and where their ports begin. */
  readonly world?: SimWorld;
  readonly prefix?: string;
  readonly basePort?: number;
  /** Peer addresses that are given as seeds instead of the nodes' own. */
  readonly seeds?: readonly string[];
  /** The cluster key, 32 bytes, which encrypts and authenticates traffic between nodes. */
  readonly key?: Uint8Array;
  /**
   * Each node's ports in addition to those of its machine, such as authentication, tracing and outbound connections.
   */
  readonly ports?: (
    machine: SimNode,
  ) => Pick<
    NodePorts,
    "access" | "tracer" | "outbound" | "memory" | "load" | "auditSink" | "parameters"
  >;
  /** Receives every record in a message between nodes as it arrives. */
  readonly tap?: Tap;
  /** Wraps each node's unencrypted peer ports, for example to count its traffic. */
  readonly wrapPeers?: (ports: PeerPorts) => PeerPorts;
  /** Set if the SSTables do not fit into the memory of the machines. */
  readonly cold?: ColdDisk;
  /** The number of log lines included in an error. */
  readonly words?: number;
}

const FLAGS: Flags = {
  preset: "local",
  partitions: "16",
  diskReserveBytes: "4KiB",
  memtableBytes: "16KiB",
  walSegmentBytes: "64KiB",
  memtableAgeMs: "5s",
};

/** @param flags of this node alone */
export function configOf(
  name: string,
  index: number,
  seeds: readonly string[],
  { flags: common, racks = 1, nodesPerHost = 1, basePort = 7101 }: SimClusterOptions,
  flags: Flags,
): Config {
  const all = {
    ...FLAGS,
    nodeId: name,
    peer: `127.0.0.1:${basePort + index}`,
    listen: `127.0.0.1:${basePort - 100 + index}`,
    seeds: seeds.slice(0, SEEDS_MAX).join(),
    rack: `rack${(index % racks) + 1}`,
    host: nodesPerHost === 1 ? name : `host${Math.floor(index / nodesPerHost) + 1}`,
    ...common,
    ...flags,
  };
  return loadConfig({ environment: {}, flags: all }).config;
}

/** If none of a node's seeds exists any more, replaces them with the current nodes, as an operator would. */
export function withLivingSeeds(config: Config, others: readonly Config["peer"][]): Config {
  const isThere = others.some(({ port }) => config.seeds.some((seed) => seed.port === port));
  return isThere ? config : { ...config, seeds: others.slice(0, SEEDS_MAX) };
}
