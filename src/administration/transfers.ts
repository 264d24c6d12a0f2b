/** Incomplete replicas: their health, their progress, and the limit of transfers. */
import type { NodeTransfer } from "./node-reports.ts";
import type { Progress } from "./reports.ts";

/** The range of a limit other than 0, in bytes a second. The setting `transfer-bytes-per-second` has the same. */
export const TRANSFER_LIMIT_MIN = 2 ** 20;
export const TRANSFER_LIMIT_MAX = 2 ** 40;

/** Absent while the work stands still, and when it is done. */
export function secondsLeftOf({ done, total, perSecond }: Progress): number | undefined {
  return perSecond > 0 && done < total ? Math.ceil((total - done) / perSecond) : undefined;
}

export interface ReplicaHealth extends Pick<NodeTransfer, "serves" | "votes" | "neverVotes"> {
  /** The other replicas that it cannot call. */
  readonly unreached?: readonly string[] | undefined;
}

export type HandoverProgress = NonNullable<NodeTransfer["handover"]>;
