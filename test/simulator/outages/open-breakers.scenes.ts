/** A write arrives at a node that is no replica of its key, and whose circuit breakers have all just opened. */
import { expect } from "bun:test";
import { formed, put } from "../../support/sim-requests.ts";
import type { Scenes } from "../../planted/scenes.ts";

export const BUCKETS = [{}, { strict: true }, { strong: true }, { cache: { bytesMax: "1MiB" } }];

export function withOpenBreakers(properties: object, seed = 0) {
  const cluster = formed(`short stalls ${seed}`, { nodes: 5, flags: { gcDelayMs: "1h" } });
  cluster.request(0, "/v1/buckets/b", { method: "PUT", body: JSON.stringify(properties) });
  cluster.world.run(1000);
  const through = cluster.present.find((index) => !cluster.ownersOf("b", "k").includes(index));
  expect(put(cluster, through, "k", "1").status).toBe(204);
  const { peers, clock } = cluster.clusterOf(through).local;
  const breakers = [...peers.links.values()].map(({ breaker }) => breaker);
  for (const breaker of breakers) while (breaker.isClosed) breaker.failed(clock.monoMs());
  return { cluster, through, breakers };
}

/** Returns the refusal, or "". */
export function runOpenBreakers(seed: number, properties = BUCKETS[seed % BUCKETS.length]): string {
  const { cluster, through } = withOpenBreakers(properties, seed);
  const { status, text } = put(cluster, through, "k", "2");
  return status === 204 ? "" : `${status} ${text}`;
}

export const NAMED_SCENES: Scenes = {
  "open breakers": (seed) => runOpenBreakers(seed),
};
