/**
 * A reader resumes, and takes the backlog of its own node slowly. Meanwhile
 * the other nodes collect a key that ended after that position, before they have reported it.
 *
 * Invariant: the reader is told of the end, or its watch ends without a later marker.
 */
import { deepStrictEqual as same } from "node:assert";
import { NODE_PARAMETERS } from "../../../../src/cluster/local/node/node-parameters.ts";
import { type Scenes, scenariosOf } from "../../../planted/scenes.ts";
import { listen } from "../../../support/listen.ts";
import { formed, put } from "../../../support/sim-requests.ts";

const LINES = { headers: { Accept: "application/x-ndjson" } };
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);

function slowCatchUp(seed: number, end: "expiry" | "delete", pauseMs: number) {
  const cluster = formed(`slow catch-up/${seed}`, {
    nodes: 4,
    flags: { memtableBytes: "8MiB", walSegmentBytes: "16MiB" },
    ports: () => ({ parameters: { ...NODE_PARAMETERS, watchQueueKeys: 2 } }),
  });
  const body = JSON.stringify({ expiryEvents: end === "expiry" });
  same(cluster.request(0, "/v1/buckets/b", { method: "PUT", body }).status, 200);
  cluster.quiesce();
  const ending = KEYS.find((key) => !cluster.ownersOf("b", key).includes(0))!;
  same(put(cluster, 0, ending, "v", end === "expiry" ? { "X-TTL": "3s" } : {}).status, 204);
  cluster.world.run(2500);
  const since = Math.floor(cluster.clusterOf(0).local.nowMs());
  for (const key of KEYS.filter((each) => each !== ending))
    same(put(cluster, 0, key, "v".repeat(140_000)).status, 204);
  if (end === "delete")
    same(cluster.request(0, `/v1/kv/b/${ending}`, { method: "DELETE" }).status, 204);
  cluster.world.run(2000);

  const read = async () => {
    let hasHeard = false;
    for await (const text of listen(cluster, 0, `/v1/watch/b?values=1&since=${since}`, LINES))
      for (const line of text
        .trim()
        .split("\n")
        .map((each) => JSON.parse(each))) {
        hasHeard ||= line.key === ending && line.deleted === true;
        if (Number.parseInt(line.id) > since + 2000) return hasHeard ? "told" : "not told";
        if (line.key !== undefined) await cluster.sleep(pauseMs);
      }
    return "ended";
  };
  return cluster.world.runUntil(read());
}

export const SLOW_SCENARIOS = scenariosOf([
  ["an expiry", (seed) => same(slowCatchUp(seed, "expiry", 200), "ended")],
  ["a delete", (seed) => same(slowCatchUp(seed, "delete", 200), "ended")],
  ["an expiry, with a quick reader", (seed) => same(slowCatchUp(seed, "expiry", 1), "told")],
]);

export const NAMED_SCENES: Scenes = { "slow catch-up": SLOW_SCENARIOS };
