/**
 * A key ends at the start of an outage of its first replica, which lasts longer than gc-delay. A reader leaves during
 * the outage, and resumes when the tombstone has been collected.
 *
 * Invariant: the reader has been told of the end, or gets `too-old`.
 */
import { deepStrictEqual as same } from "node:assert";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../../planted/scenes.ts";
import { listen } from "../../../support/listen.ts";

const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  hintWindowMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "15s",
  repairIntervalMs: "1s",
};
const AWAY = 2;
const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);

/** Returns whether the reader has heard of the end, and the status of its next watch. */
function resumeAfterOutage(seed: number, n: number, end: "delete" | "expiry" | "none") {
  const cluster = new SimCluster(`long outage/${seed}`, { nodes: 3, flags: FLAGS }).form();
  const body = JSON.stringify({ n, expiryEvents: end === "expiry" });
  same(cluster.request(0, "/v1/buckets/b", { method: "PUT", body }).status, 200);
  cluster.quiesce();
  const [key, earlier] = KEYS.filter((one) => cluster.ownersOf("b", one)[0] === AWAY);
  const send = (method, name, init = {}) =>
    same(cluster.request(AWAY, `/v1/kv/b/${name}`, { method, ...init }).status, 204);
  send("PUT", earlier, { body: "v" });
  send("DELETE", earlier);
  send("PUT", key, { body: "v", headers: end === "expiry" ? { "X-TTL": "8s" } : {} });
  let told = "";
  void (async () => {
    for await (const text of listen(cluster, 0, "/v1/watch/b")) told += text;
  })();
  cluster.world.run(6000);
  const heal = cluster.cutOff([AWAY]);
  cluster.world.run(1000);
  if (end === "delete") send("DELETE", key, { headers: { "X-Consistency": "ONE" } });
  cluster.world.run(40_000);
  const marker = told.match(/\d+;[0-9a-f]{16}=\d+/g).at(-1);
  const hasHeard = told.includes(`"${key}","deleted"`);
  heal();
  const gone = end === "none" ? earlier : key;
  const isCollected = () =>
    cluster.explain(AWAY, "b", gone).owners.every((one) => one.reachable && one.stateHash === "");
  cluster.waitFor("the tombstone is collected", isCollected, 14_000);

  const statusSince = (since) => {
    const request = new Request(`http://localhost/v1/watch/b?since=${encodeURIComponent(since)}`);
    return cluster.world.runUntil(cluster.ask(1, request, async (own) => own)).status;
  };
  same([statusSince("0"), statusSince("15s")], [200, 200]);
  // Only the position at the node that was away is too old.
  same(statusSince(Number.parseInt(marker)), 200);
  return { hasHeard, status: statusSince(marker) };
}

const expecting = (n, end, hasHeard, status) => (seed) =>
  same(resumeAfterOutage(seed, n, end), { hasHeard, status });

export const OUTAGE_SCENARIOS = scenariosOf([
  ["an only replica has collected an expired key", expecting(1, "expiry", false, 410)],
  ["an only replica has collected a deleted key", expecting(1, "delete", false, 410)],
  ["an only replica has collected nothing since", expecting(1, "none", false, 200)],
  ["one replica of three has had a delete alone", expecting(3, "delete", false, 410)],
  ["other replicas have reported the expiry", expecting(3, "expiry", true, 200)],
]);

export const NAMED_SCENES: Scenes = { "watch after a long outage": OUTAGE_SCENARIOS };
