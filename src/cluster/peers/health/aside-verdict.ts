/**
 * Decides whether a node is so much worse than another one that it should stand aside. Every rule compares the two, so
 * a condition that all nodes share, such as overload or equal distances, makes none of them stand aside.
 */
import type { Delay } from "./link-delay.ts";

/**
 * Frozen: indexes are on the wire. If all replicas of a key stand aside, an earlier cause coordinates.
 *
 *   slow    its event loop or its disk keeps work waiting
 *   far     its distance to the other replicas, which is no fault
 *   lossy   it loses packets, or its links stall or fail
 */
export const ASIDE_CAUSES = ["slow", "far", "lossy"] as const;
export type AsideCause = (typeof ASIDE_CAUSES)[number];

export interface Condition {
  /** As in `own-delay.ts`. */
  readonly ownMs: number;
  /** Of its best link to the other replicas of its keys; `undefined` if the network is not judged. */
  readonly network: Delay | undefined;
  /** Of round trips; `undefined` if it was not measured. */
  readonly lossPercent: number | undefined;
}

export interface AsideVerdict {
  readonly cause: AsideCause;
  /** About the wait that the node adds to a request. */
  readonly delayMs: number;
}

/** A shorter delay or distance is no reason to stand aside. */
export const SLOW_MS = 20;
/** Half of TCP's shortest retransmission timeout. */
export const LOSSY_TAIL_MS = 100;
/** Between what 1 % and what 5 % in each direction cost. */
export const LOSS_PERCENT_MIN = 5;
/** Beside a longer wait at either end, missing echoes prove no loss. */
export const ECHO_WAIT_MS_MAX = 150;
export const WORSE_RATIO = 4;

/** @param isAside it stands aside for its network already, and returns only when that is twice as good */
export function verdictOn(
  node: Condition,
  other: Condition,
  isAside: boolean,
): AsideVerdict | undefined {
  const isSlow = node.ownMs >= Math.max(SLOW_MS, WORSE_RATIO * other.ownMs);
  const slow = isSlow ? ({ cause: "slow", delayMs: node.ownMs } as const) : undefined;
  return verdictOnNetwork(node, other, isAside ? 2 : 1) ?? slow;
}

function verdictOnNetwork(
  node: Condition,
  other: Condition,
  weight: number,
): AsideVerdict | undefined {
  if (node.network === undefined || other.network === undefined) return undefined;
  const { distanceMs, tailMs } = node.network;
  // Work that waits at either end makes a healthy link look slow.
  const waitMs = Math.max(node.ownMs, other.ownMs);
  const stallMs = Math.min(tailMs, LOSSY_TAIL_MS * WORSE_RATIO);
  const isStalling = stallMs >= WORSE_RATIO * waitMs && tailMs >= 2 * (distanceMs + waitMs);
  if (isStalling && weight * tailMs >= Math.max(LOSSY_TAIL_MS, WORSE_RATIO * other.network.tailMs))
    return { cause: "lossy", delayMs: tailMs };
  const lossyPercent = Math.max(LOSS_PERCENT_MIN, WORSE_RATIO * (other.lossPercent ?? 100));
  if (weight * (node.lossPercent ?? 0) >= lossyPercent && waitMs < ECHO_WAIT_MS_MAX)
    return { cause: "lossy", delayMs: 2 * LOSSY_TAIL_MS };
  const farMs = Math.max(SLOW_MS, WORSE_RATIO * other.network.distanceMs);
  const isFar = weight * distanceMs >= farMs && distanceMs >= 1.5 * waitMs;
  return isFar ? { cause: "far", delayMs: distanceMs } : undefined;
}
