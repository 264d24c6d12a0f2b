/**
 * Something fails just after a write was stored.
 *
 * Invariant: a write that gets HTTP 503, or `UNAVAILABLE` from Redis, has changed nothing.
 */
import { deepStrictEqual as same, ok } from "node:assert";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { cut, formed } from "../layout/absent.scenes.ts";

const FLAGS = { gcDelayMs: "1h" };
const KEYS = Array.from({ length: 400 }, (_, at) => `k${at}`);

/** Each writes a key by another interface. */
const WRITES = [
  (key) => [`/v1/kv/b/${key}`, { method: "PUT", body: "1" }],
  (key) => [`/v1/kv/b/${key}`, { method: "PUT", body: "1", headers: { "Idempotency-Key": key } }],
  (key) => [`/v1/kv/b/${key}`, { method: "PATCH", body: '{"increment":1}' }],
  (key) => ["/redis/b", { method: "POST", body: JSON.stringify(["INCR", key]) }],
];

/** The leader learns that a node was passed over while it decides the writes which that node has forwarded. */
function forwarderIsPassedOver(seed: number): void {
  const cluster = formed(`certain refusals/${seed}`, 5, { strong: true }, FLAGS);
  const idOf = (index) => cluster.clusterOf(index).view.self;
  // The member with the lowest id proposes the pass-over.
  const [near, , , leader, away] = cluster.present.toSorted((a, b) => (idOf(a) < idOf(b) ? -1 : 1));
  const keys = KEYS.filter((key) => cluster.ownersOf("b", key)[0] === leader);
  const { layouts } = cluster.clusterOf(leader);
  const merge = layouts.merge.bind(layouts);
  const isPassedOver = (state) => state.absences.has(idOf(away));
  layouts.merge = (state) => (isPassedOver(state) ? Promise.resolve() : merge(state));
  cluster.clusterOf(away).layouts.merge = () => Promise.resolve();
  cut(cluster, [away]);
  cluster.add();
  const known = () => cluster.clusterOf(near).layouts.current;
  cluster.waitFor("the node is passed over", () => isPassedOver(known()), 40_000);
  cluster.heal();
  cluster.world.run(5000);

  const sent = keys.map(async (key, at) => {
    await cluster.sleep(at / 4);
    return cluster.send(away, ...WRITES[at % WRITES.length](key));
  });
  cluster.machines[leader].clock.after(keys.length / 12, () => void merge(known()));
  const answers = cluster.world.runUntil(Promise.all(sent));
  const stored = keys.filter((_, at) => answers[at].status < 300);
  const refused = keys.filter((_, at) => answers[at].status === 503);
  const read = (key) => cluster.request(near, `/v1/kv/b/${key}`);
  for (const key of refused) same([key, read(key).status], [key, 404]);
  for (const key of stored) same([key, read(key).text], [key, "1"]);
  ok(stored.length > 0 && refused.length > 0, "the leader learns of it amid the writes");
}

/** The node stops serving between the write of a touch and the read that follows it. */
function readFailsAfterTouch(seed: number): void {
  for (const strong of [true, false]) {
    const cluster = formed(`touch is stored/${seed}`, 3, { strong }, FLAGS);
    const { keys } = cluster.clusterOf(0).clients;
    const write = keys.write.bind(keys);
    const { gate } = cluster.clusterOf(0).clients.strong;
    keys.write = (...given) => write(...given).finally(() => (gate.isClosed = true));
    for (const [key, prefer] of [
      ["plain", {}],
      ["shown", { Prefer: "return=representation" }],
    ]) {
      const path = `/v1/kv/b/${key}`;
      cluster.request(1, path, { method: "PUT", body: "v", headers: { "X-TTL": "5s" } });
      const headers = { "X-TTL": "1h", ...prefer };
      const { status } = cluster.request(0, `/v1/touch/b/${key}`, { method: "POST", headers });
      gate.isClosed = false;
      cluster.world.run(7000);
      same([key, cluster.request(1, path).status, status], [key, 200, 504]);
    }
  }
}

export const REFUSAL_SCENARIOS = scenariosOf([
  ["a forwarder is passed over", forwarderIsPassedOver],
  ["the read after a touch fails", readFailsAfterTouch],
]);

export const NAMED_SCENES: Scenes = { "certain refusals": REFUSAL_SCENARIOS };
