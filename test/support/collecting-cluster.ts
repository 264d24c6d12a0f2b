/** A few nodes that collect deletions: `many-nodes.ts` and what a node needs for that. Sweeps happen when a test says so, or with `start`. */
import { stateDigest } from "../../src/kernels/kernels.ts";
import { encodeState } from "../../src/cluster/local/replica/join-states.ts";
import type { Collected } from "../../src/cluster/repair/tombstones/tombstone-collector.ts";
import { Tombstones } from "../../src/cluster/repair/tombstones/tombstones.ts";
import {
  DRIFT_MAX_MS,
  HOUR_MS,
  type ManyNode,
  ManyNodes,
  type ManyNodesOptions,
  type NodeExtension,
  settle,
} from "./many-nodes.ts";

export const GC_DELAY_MS = 24 * HOUR_MS;

class TombstonePart implements NodeExtension {
  readonly tombstones: Tombstones;
  readonly topics;

  constructor({ local }: ManyNode) {
    this.tombstones = new Tombstones(local);
    this.topics = this.tombstones.topics;
  }

  async stop(): Promise<void> {
    this.tombstones.stop();
    await this.tombstones.facts.saved();
  }
}

export function tombstonesOf(node: ManyNode): Tombstones {
  return (node.extension as TombstonePart).tombstones; // `startCollecting` gives every node one
}

export async function startCollecting(
  count: number,
  options: ManyNodesOptions = {},
): Promise<ManyNodes> {
  const cluster = await ManyNodes.start(count, {
    ...options,
    config: { gcDelayMs: GC_DELAY_MS },
    extend: (node) => new TombstonePart(node),
  });
  for (const node of cluster.nodes) await cluster.run(tombstonesOf(node).ownershipChanged());
  // Dots of the same instant are not "since then".
  await cluster.pass(2 * DRIFT_MAX_MS);
  return cluster;
}

/** A long time goes by, in steps of half an hour. */
export async function sleep(cluster: ManyNodes, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= HOUR_MS / 2) {
    cluster.clock.leap(Math.min(left, HOUR_MS / 2));
    await settle();
  }
}

/** These nodes run no rounds of the horizon, so a test says when one has ended. */
export async function passHorizon(cluster: ManyNodes): Promise<void> {
  for (const { local, isRunning } of cluster.nodes) {
    const times = { writesMs: local.nowMs(), earlierMs: local.time.horizon.times.writesMs };
    if (isRunning) await cluster.run(local.time.horizon.learn(times));
  }
}

/** All nodes collect what is due, with a horizon that holds nothing back. Returns the sum. */
export async function collectAll(cluster: ManyNodes): Promise<Collected> {
  await passHorizon(cluster);
  const sum = { collected: 0, postponed: 0 };
  for (const node of cluster.nodes.filter(({ isRunning }) => isRunning)) {
    const { collected, postponed } = await cluster.run(tombstonesOf(node).collector.run());
    sum.collected += collected;
    sum.postponed += postponed;
  }
  return sum;
}

/** One text for each node: its values, "-" for a deletion, nothing for no record. */
export function copiesOf(cluster: ManyNodes, key: string): string[] {
  return cluster.walk(key).map((node) => node.stored(key).join(","));
}

export function digestOf(node: ManyNode, key: string): Uint8Array {
  return stateDigest(encodeState(node.recordOf(key)));
}
