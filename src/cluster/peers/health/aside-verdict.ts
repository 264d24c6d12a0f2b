/**
 * Decides whether a node is so much worse than another one that it should stand aside. Every rule compares the two, so
 * a condition that all nodes share, such as overload or equal distances, makes none of them stand aside.
 *
 * A node that takes more than 20 ms to respond to a write is asked. It is slow if work waits at least 20 ms for its
 * event loop or disk, and four times as long as on the requester.
 *
 * A network is judged by the node's best link to the other replicas of its keys:
 *
 *   far     no call has taken less than 20 ms for three seconds; this is no fault
 *   lossy   a call has taken 100 ms in five of ten seconds, or has timed out in two, or 5 % of the echoes are lost
 *
 * - A lost ping of gossip counts as a late write, except for a minute after a false alarm. Gossip finds a dead node
 *   before any call fails, and should find a lossy one too.
 * - A stall counts for 15 s and lost echoes for 6 s, so a node can stand aside after a brief fault, even one that all
 *   nodes shared.
 * - A link counts by its worse direction. With a wrong MTU, only the messages to the node may be large.
 * - Among four or more links, the lower quartile stands for the best one. One of many links is always good by chance.
 * - Waits for an event loop or a disk at either end, calls beside a transfer, and the links of a joining node do not
 *   count against the network.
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
  thresholdFactor = 1,
): AsideVerdict | undefined {
  const isSlow = node.ownMs >= thresholdFactor * Math.max(SLOW_MS, WORSE_RATIO * other.ownMs);
  const slow = isSlow ? ({ cause: "slow", delayMs: node.ownMs } as const) : undefined;
  return verdictOnNetwork(node, other, (isAside ? 2 : 1) / thresholdFactor) ?? slow;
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
