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

/**
 * The leader learns that a node was passed over while it decides the writes which that node has forwarded. They are all
 * stored, because the leader gathers their majority. The fence denies the node only a majority of its own.
 */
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
  let answered = 0;
  let answeredBefore = 0;
  for (const answer of sent) void answer.then(() => answered++);
  void sent[0].then(() => merge(known())).then(() => (answeredBefore = answered));
  const answers = cluster.world.runUntil(Promise.all(sent));
  ok(answeredBefore > 0 && answeredBefore < keys.length, "the leader learns of it amid the writes");
  const read = (node, key) => cluster.request(node, `/v1/kv/b/${key}`);
  for (const [at, key] of keys.entries())
    same([key, answers[at].status < 300, read(near, key).text], [key, true, "1"]);
  ok(!isPassedOver(cluster.clusterOf(away).layouts.current), "the node still has its old layout");
  for (const key of keys.slice(0, 5)) same([key, read(away, key).status], [key, 503]);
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
