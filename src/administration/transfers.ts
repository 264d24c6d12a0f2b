/** The reports on incomplete replicas: their progress, the limit of transfers, and which nodes can stop. */
import type { Progress } from "./reports.ts";

/** The range of a limit other than 0, in bytes a second. The setting `transfer-bytes-per-second` has the same. */
export const TRANSFER_LIMIT_MIN = 2 ** 20;
export const TRANSFER_LIMIT_MAX = 2 ** 40;

/** Absent while the work stands still, and when it is done. */
export function secondsLeftOf({ done, total, perSecond }: Progress): number | undefined {
  return perSecond > 0 && done < total ? Math.ceil((total - done) / perSecond) : undefined;
}

export interface ReplicaHealth {
  /** The node serves reads and writes of all its data, and is not about to stop. */
  readonly serves: boolean;
  /** It may vote on strong keys. */
  readonly votes: boolean;
  /** It runs with `fsync=os`, so waiting does not give it a vote. */
  readonly neverVotes?: boolean | undefined;
  /** The other replicas that it cannot call. */
  readonly unreached?: readonly string[] | undefined;
}

/** One node's part in the change to a layout version. The parts of all nodes add up to the whole transfer. */
export interface HandoverProgress {
  readonly version: number;
  /** An estimate, in bytes of SSTables. */
  readonly bytes: Progress;
  /** The Merkle exchanges that follow the shipping. */
  readonly exchanges: Progress;
}

/** Nodes of different versions exchange this JSON, so a later version may only add members. */
export interface NodeTransfer extends Omit<ReplicaHealth, "unreached"> {
  /** 0 for no limit. */
  readonly limitBytesPerSecond: number;
  readonly handover?: HandoverProgress | undefined;
  /** In Merkle trees. */
  readonly catchUp?: Progress | undefined;
}

export interface LimitChange {
  readonly bytesPerSecond: number;
  /** These nodes keep the limit until they restart. */
  readonly applied: readonly string[];
  readonly unconfirmed: readonly {
    readonly node: string;
    readonly reason: "down" | "silent";
  }[];
}

export interface StopVerdict {
  readonly nodes: readonly string[];
  readonly canStop: boolean;
  /** The number of partitions that would lack a quorum. */
  readonly partitions: number;
  /** The other replicas of those partitions that do not count now. */
  readonly waitingFor: readonly string[];
  /** Those of them that cannot vote on strong keys, because they run with `fsync=os`. */
  readonly neverVoting?: readonly string[];
  /** The replicas that serve, but reach too few of each other. */
  readonly disconnected?: readonly string[];
  /** The buckets that are affected however long one waits, because they need all replicas or are caches. */
  readonly bucketsWithoutSpare: readonly string[];
}
