/** A session has written a version that only one node has, and that node stays cut off for longer than gc-delay. */
import { expect } from "bun:test";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { GC_DELAY_MS, codeOf, formed, get, put } from "../../support/sim-requests.ts";

const horizonOf = (cluster: SimCluster): number =>
  cluster.clusterOf(1).local.time.horizon.reachedMs;

function expectNotTakenForCollected(cluster: SimCluster): void {
  const heal = cluster.cutOff([0]);
  const written = put(cluster, 0, "k", "v", { "X-Session": "new", "X-Consistency": "ONE" });
  expect(written.status).toBe(204);
  const session = { "X-Session": written.headers.get("X-Session")! };
  cluster.world.run(2 * GC_DELAY_MS);
  expect(codeOf(get(cluster, 1, "k", session))).toBe("503 session-unsatisfied");
  heal();
  cluster.quiesce();
  expect(get(cluster, 1, "k", session).text).toBe("v");
}

export function cutOffAfterHorizon(seed: number): void {
  const cluster = formed(`session after the horizon/${seed}`);
  cluster.waitFor("there is a horizon", () => horizonOf(cluster) > 0, 4 * GC_DELAY_MS);
  expectNotTakenForCollected(cluster);
}

export function cutOffBeforeFirstHorizon(seed: number): void {
  const cluster = formed(`session without a horizon/${seed}`);
  expect(horizonOf(cluster)).toBe(0);
  expectNotTakenForCollected(cluster);
}

export const NAMED_SCENES: Scenes = {
  "session after the horizon": (seed) => (cutOffAfterHorizon(seed), ""),
  "session without a horizon": (seed) => (cutOffBeforeFirstHorizon(seed), ""),
};
