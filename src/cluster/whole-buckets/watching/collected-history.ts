/**
 * Refuses a watcher whose position at this node is older than the tombstones that are left.
 *
 * A marker keeps an older position for a node that is unreachable, however long the outage lasts. The deletes that only
 * this side of a network partition has seen are older than gc-delay when it heals, so they are collected soon after.
 *
 * The bucket's GC floor has the time of a write, and not that of its expiry. Every replica announces an expiry, so only
 * a key's sole replica assumes that one is among the collected records.
 */
import { HutchError } from "../../../base/errors.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"config" | "buckets" | "view" | "nowMs">;

/** Whether a key that ended at this time may have been garbage-collected by now. */
export function isCollectable(node: NodeParts, ms: number): boolean {
  return ms < node.nowMs() - node.config.gcDelayMs;
}

/** For a position that `isCollectable`. Throws `too-old` if a later delete or expiry may have left no record. */
export function expectUncollected(node: NodeParts, name: string, sinceMs: number): void {
  const { buckets, view, config } = node;
  const bucket = buckets.get(name);
  const { ownHlc, foreignHlc } = buckets.floors.of(name);
  const floorHlc = Math.max(ownHlc, foreignHlc);
  if (floorHlc === 0) return;
  const isOnlyReplica = view.effectiveN(view.copiesOf(bucket)) === 1;
  const mayHideExpiry = isOnlyReplica && bucket.properties.expiryEvents === true;
  if (wallMsOfHlc(floorHlc) < sinceMs && !mayHideExpiry) return;
  throw new HutchError(
    "too-old",
    `Cannot watch bucket "${name}" since that time: node "${view.nameOf(view.self)}" has not reported its changes ` +
      "for longer than gc-delay, and has collected tombstones; use 0 for everything that is stored",
    { data: { gcDelayMs: config.gcDelayMs } },
  );
}
