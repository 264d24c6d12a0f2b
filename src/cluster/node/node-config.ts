/** What a node is told at its start, and what its data directory says of it. */
import type { PeerAddress } from "../../ports/transport.ts";
import type { LayoutMember } from "../../ring/layout.ts";
import type { ClusterIds } from "../../storage/store.ts";

/** What mechanisms of the cluster go by; the knobs among it have the names of `config.ts`, which explains them. */
export interface NodeConfig {
  /** This node, as layouts name it. */
  readonly self: LayoutMember;
  /** Where clients reach it. */
  readonly clientAddress: string;
  /** Where others may be met when nobody is where they were last. */
  readonly seeds: readonly PeerAddress[];
  /** Name of the cluster. */
  readonly cluster: string;
  /** Name of the member whose place this node takes; empty for none. */
  readonly replaces: string;
  /** Joins that are staged here are applied without anybody's further doing. */
  readonly areJoinsApplied: boolean;
  /** Does an acknowledged write survive a power loss (`fsync` is not `os`)? */
  readonly isDurable: boolean;
  /** Copies wanted per partition. */
  readonly n: number;
  /** For all caches together. */
  readonly cacheBytes: number;
  readonly replicaTimeoutMs: number;
  readonly driftMaxMs: number;
  readonly gcDelayMs: number;
  readonly gossipIntervalMs: number;
  readonly hintWindowMs: number;
  readonly hintTtlMs: number;
  readonly hintBytesMax: number;
  readonly hintReplayDelayMs: number;
  readonly repairIntervalMs: number;
  readonly linkCheckMs: number;
  readonly linkTimeoutMs: number;
}

export interface NodeIdentity extends ClusterIds {
  /** Eight bytes, random, for ever this node's. */
  readonly nodeId: Uint8Array;
  /** Of this start: it grows with each. */
  readonly generation: number;
  /** New whenever the data may have forgotten something: no dot is minted twice. */
  readonly incarnation: number;
  /** Sixteen bytes that seal tokens; known to the nodes only. */
  readonly clusterSecret: Uint8Array;
  /** Partitions of the ring, for ever the cluster's. */
  readonly q: number;
}

/** Where this node writes down who it is: `DataDirectory`, which this layer does not import. */
export interface NodeDirectory {
  readonly identity: NodeIdentity;
  /** It began with data that were copied, or put back from a backup. */
  readonly isCopied: boolean;
  /** Of the start before this one, as this disk knows. */
  readonly previousGeneration: number;
  /** A new incarnation, on disk when this returns; throws where the disk does not take it. */
  renewIncarnation(): void;
  /** From now on each start is one with a copy. Throws where the disk does not take that now. */
  forget(): void;
  /** Not any more. */
  settle(): void;
  /** What the IDENTITY of a snapshot holds. */
  identityOfSnapshot(): Uint8Array;
}
