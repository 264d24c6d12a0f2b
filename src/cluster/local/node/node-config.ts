/** The configuration of a node, and the identity that its data directory holds. */
import type { PeerAddress } from "../../../ports/transport.ts";
import type { LayoutMember } from "../../../ring/layout.ts";
import type { ClusterIds } from "../../../storage/store.ts";

/** The settings that the cluster's mechanisms use. They have the same names as in `config.ts`, which explains them. */
export interface NodeConfig {
  /** This node, as layouts name it. */
  readonly self: LayoutMember;
  /** Where clients reach it. */
  readonly clientAddress: string;
  /** The addresses to try when no member is reachable at its last known address. */
  readonly seeds: readonly PeerAddress[];
  /** Name of the cluster. */
  readonly cluster: string;
  /** Name of the member whose place this node takes; empty for none. */
  readonly replaces: string;
  /** Joins that are staged here are applied automatically. */
  readonly areJoinsApplied: boolean;
  /** Does an acknowledged write survive a power loss (`fsync` is not `os`)? */
  readonly isDurable: boolean;
  /** False with certificates but no cluster key, because only links are authenticated then. */
  readonly trustsDatagrams: boolean;
  /** The default replication factor. */
  readonly n: number;
  /** For all caches together. */
  readonly cacheBytes: number;
  /** The buckets that the Redis port serves; empty without that port. */
  readonly redisDatabases: readonly string[];
  readonly requestTimeoutMs: number;
  readonly replicaTimeoutMs: number;
  readonly requestTimeoutMaxMs: number;
  readonly driftMaxMs: number;
  readonly gcDelayMs: number;
  readonly gossipIntervalMs: number;
  readonly hintWindowMs: number;
  readonly hintTtlMs: number;
  readonly hintBytesMax: number;
  readonly hintReplayDelayMs: number;
  /** A layout change passes over members that have been down for this long; 0 for never. */
  readonly passOverAfterMs: number;
  /** The cluster removes the members of one host that have been down for this long; 0 for never. */
  readonly removeDeadAfterMs: number;
  /** The limit for shipped records at the start; 0 for none. */
  readonly transferBytesPerSecond: number;
  readonly repairIntervalMs: number;
  readonly linkCheckMs: number;
  readonly linkTimeoutMs: number;
}

export interface NodeIdentity extends ClusterIds {
  /** Eight random bytes that identify this node permanently. */
  readonly nodeId: Uint8Array;
  /** Identifies this start of the node, and grows with each start. */
  readonly generation: number;
  /** Changes whenever data may have been lost, so that no dot is assigned twice. */
  readonly incarnation: number;
  /** Sixteen bytes that sign tokens. Only the nodes know them. */
  readonly clusterSecret: Uint8Array;
  /** The number of partitions, which is fixed for the lifetime of the cluster. */
  readonly q: number;
  /** The oldest protocol version that this node accepts, unless that of its release is later. */
  readonly peerVersionMin: number;
}

/** The store of this node's identity. `DataDirectory` implements it, and this layer does not import that class. */
export interface NodeDirectory {
  readonly identity: NodeIdentity;
  /** The node started from data that was copied, or restored from a backup. */
  readonly isCopied: boolean;
  /** The last process stopped cleanly, and these are the very files that it left. */
  readonly wasClean: boolean;
  /** The generation of the previous start, according to this disk. */
  readonly previousGeneration: number;
  /** What the previous generation has saved at its clean stop (`replica/saved-claims.ts`); never that of a copy. */
  savedClaims(): Uint8Array | undefined;
  /** Takes a new incarnation, which is on disk when this returns. Throws if the disk refuses it. */
  renewIncarnation(): void;
  /** Makes each later start treat the directory as a copy. Throws if the disk refuses that now. */
  forget(): void;
  /** A lost state of this node had `generation`. The next start exceeds it, and treats the directory as a copy. */
  skipGeneration(generation: number): void;
  /** Raises `peerVersionMin` for good, unless the disk refuses that now. */
  refusePeersBefore(version: number): void;
  /** Undoes `forget`. */
  settle(): void;
  /** The content of the IDENTITY file of a snapshot. */
  identityOfSnapshot(): Uint8Array;
}
