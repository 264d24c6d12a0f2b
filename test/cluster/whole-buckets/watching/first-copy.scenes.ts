/**
 * A write has reached only its coordinator, whose client was told that its outcome is unknown. A watch from 0 copies the
 * bucket through that node, which is then lost.
 *
 * Invariant: the watcher's copy equals what the remaining replicas have.
 */
import { deepStrictEqual as same } from "node:assert";
import { type Scenes, scenariosOf } from "../../../planted/scenes.ts";
import { listen } from "../../../support/listen.ts";
import { formed } from "../../../support/sim-requests.ts";

const FLAGS = { hintWindowMs: "0", repairIntervalMs: "1h", gcDelayMs: "1h" };

function copyOfLoneWrite(seed: number, method: "PUT" | "DELETE", query: string) {
  const cluster = formed(`first copy/${seed}`, { flags: FLAGS });
  const send = (node, key, init = {}) => cluster.request(node, `/v1/kv/b/${key}`, init).status;
  const all = { method: "PUT", body: "v", headers: { "X-Consistency": "ALL" } };
  for (const key of method === "PUT" ? ["other"] : ["other", "k"]) same(send(0, key, all), 204);
  const [first, second] = cluster.ownersOf("b", "k");
  const context = cluster.request(first, "/v1/kv/b/k").headers.get("X-Causal-Context");
  cluster.world.run(5000);
  const heal = cluster.cutOff([first]);
  const headers = { "X-Timeout": "100ms", ...(context && { "X-Causal-Context": context }) };
  same(send(first, "k", { method, headers, ...(method === "PUT" && { body: "v" }) }), 504);
  // The frames that are still on their way end with the process.
  cluster.crash(first);
  heal();
  cluster.restart(first);
  cluster.quiesce();
  same(new Set(cluster.stateOf(second, "b", "k")).size, 2);

  let told = "";
  void (async () => {
    for await (const text of listen(cluster, first, `/v1/watch/b?since=0${query}`)) told += text;
  })();
  cluster.world.run(200);
  same(told.includes('"key":"other"'), true);
  cluster.destroy(first);
  same(/"key":"k"(?!,"deleted")/.test(told), send(second, "k") === 200);
}

export const COPY_SCENARIOS = scenariosOf([
  ["a put", (seed) => copyOfLoneWrite(seed, "PUT", "")],
  ["a put, with values", (seed) => copyOfLoneWrite(seed, "PUT", "&values=1")],
  ["a delete", (seed) => copyOfLoneWrite(seed, "DELETE", "")],
  ["a delete, with values", (seed) => copyOfLoneWrite(seed, "DELETE", "&values=1")],
]);

export const NAMED_SCENES: Scenes = { "copy of a write on one replica": COPY_SCENARIOS };
