/** A forwarding replica counts as the second read and the second acknowledgement only where that is safe. */
import { deepStrictEqual as same, ok } from "node:assert";
import { wallMsOfHlc } from "../../../src/causality/hlc.ts";
import { maxHlc } from "../../../src/causality/lww.ts";
import { ScriptedCluster, type ScriptedNode, every } from "../../support/scripted-cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const PATH = "/v1/kv/demo/k";
const put = (headers = {}) => ({ method: "PUT", body: "new", headers });
const CREATE = put({ "If-None-Match": "*" });
const INCR = { method: "POST", body: `["INCR","k"]` };

function apart(nodes = 3) {
  const cluster = new ScriptedCluster(nodes);
  cluster.sim.world.network.disturb({ delayMs: 5 });
  const [coordinator, forwarder, third, ...rest] = cluster.walk("k");
  const ask = (init = {}, node: ScriptedNode = forwarder, path = PATH) =>
    cluster.sim.request(node.index, path, init);
  const { early } = forwarder.clients.replicated;
  return { cluster, sim: cluster.sim, coordinator, forwarder, third, rest, ask, early };
}

/** Only two disks have the write. Both lose power at the response, and the quicker one never returns. */
function destroyAfterResponse(survivor: "coordinator" | "forwarder") {
  const scene = apart();
  const { cluster, sim, coordinator, forwarder, third, ask, early } = scene;
  const patch = { method: "PATCH", body: `{"increment":1}` };
  same(ask({ ...patch, headers: { "X-Consistency": "ALL" } }).text, "1");
  const keyed = { ...patch, headers: { "Idempotency-Key": "once" } };
  cluster.intercept = every("merge", "lost", third);
  cluster.pass(1000);
  scene[survivor].disk.faults.syncDelayMs = { min: 40, max: 40 };
  // The forwarder's acknowledgement is still on its way then.
  sim.world.network.path(forwarder.name, coordinator.name).faults = { delayMs: 60 };
  const { text, headers } = ask(keyed);
  for (const { index } of [coordinator, forwarder]) sim.powerLoss(index);
  same([text, early.count], ["2", 1]);
  ok(/ok=2.*primary=2.*durable=2/.test(headers.get("X-Acks")), headers.get("X-Acks"));
  sim.destroy((survivor === "coordinator" ? forwarder : coordinator).index);
  cluster.intercept = undefined;
  cluster.up(scene[survivor]);
  same([ask({}, third).text, ask(keyed, third).text, ask({}, third).text], ["2", "2", "2"]);
}

export const EARLY_RESPONSE_SCENES: Record<string, () => void> = {
  "an early response survives the loss of either disk, and its retry counts once"() {
    destroyAfterResponse("coordinator");
    destroyAfterResponse("forwarder");
  },
  "a forwarder that refuses the merge of a rival does not respond on its notice"() {
    const { cluster, sim, coordinator, forwarder, third, ask } = apart();
    coordinator.setBucket("demo", { strong: false });
    const isHeld = ({ from, to, request }) =>
      request.kind === "merge" && (from === coordinator || to === coordinator);
    cluster.intercept = (sent) => (isHeld(sent) ? 200 : undefined);
    const first = sim.send(forwarder.index, "/redis/demo", INCR);
    cluster.pass(30);
    for (const { id } of [coordinator, forwarder])
      third.local.cluster.aside.set(id, { untilMs: Infinity });
    third.latencies.set(coordinator.id, { mean: 5000, p95: 5000 });
    third.latencies.set(forwarder.id, { mean: 1, p95: 5000 });
    same(JSON.parse(ask(INCR, third, "/redis/demo").text), { result: 1 });
    same([cluster.countSent("notice"), cluster.run(first).status], [1, 504]);
  },
  "a coordinator that has missed a touch reads a quorum"() {
    const { cluster, coordinator, ask } = apart();
    ask(put({ "X-TTL": "10", "X-Consistency": "ALL" }));
    coordinator.fault = "full";
    same(
      ask({ method: "POST", headers: { "X-TTL": "1000" } }, undefined, "/v1/touch/demo/k").status <
        300,
      true,
    );
    cluster.intercept = every("merge", "full", coordinator);
    coordinator.fault = undefined;
    same(ask(put({ "X-TTL": "keep" })).status, 204);
    cluster.pass(11_000);
    same(ask().status, 200);
  },
  "a forwarder that is syncing or has lost the key is no second read"() {
    for (const hasLostKey of [false, true]) {
      const { forwarder, third, ask } = apart();
      // The forwarder had acknowledged it too.
      third.mintAlone("k", "old");
      if (hasLostKey) forwarder.local.data.replica.isLost = () => true;
      else forwarder.beginSyncing();
      same(ask(CREATE).status, 412);
    }
  },
  "two of five replicas are no quorum"() {
    const { cluster, coordinator, forwarder, third, rest, ask, early } = apart(5);
    coordinator.setBucket("demo", { n: 5 });
    for (const node of [third, ...rest]) node.mintAlone("k", "old");
    same(ask(CREATE).status, 412);
    cluster.intercept = ({ to, request }) =>
      request.kind === "merge" && to !== forwarder ? "lost" : undefined;
    same([ask(put()).status, early.count], [504, 0]);
  },
  "a session's write at ONE is read, although the forwarder and the coordinator agree"() {
    const { cluster, coordinator, forwarder, third, ask } = apart();
    const context = ask(put({ "X-Consistency": "ALL" })).headers.get("X-Causal-Context");
    // The third replica coordinates the session's write itself.
    for (const { id } of [coordinator, forwarder])
      third.local.cluster.aside.set(id, { untilMs: Infinity });
    cluster.intercept = ({ from, request }) =>
      from === third && request.kind === "merge" ? "lost" : undefined;
    const headers = { "X-Causal-Context": context, "X-Consistency": "ONE", "X-Session": "new" };
    const session = ask(put(headers), third).headers.get("X-Session");
    same(ask({ method: "DELETE", headers: { "X-Session": session } }).status, 204);
    cluster.pass(100);
    same(third.stored("k"), ["-"]);
  },
  "during a layout change, the write waits for the replicas of both layouts"() {
    const { cluster, sim, coordinator, forwarder, ask } = apart(5);
    same(ask(put()).status, 204);
    // The handover cannot end.
    cluster.intercept = ({ request }) =>
      ["repair", "ship"].includes(request.kind) ? "lost" : undefined;
    void sim.send(coordinator.index, "/v1/buckets/demo", { method: "PATCH", body: `{"n":5}` });
    cluster.until("the change begins", () =>
      cluster.nodes.every(({ local }) => local.view.isChanging),
    );
    cluster.intercept = ({ to, request }) =>
      ["repair", "ship"].includes(request.kind) || (request.kind === "merge" && to !== forwarder)
        ? "lost"
        : undefined;
    same(ask(put()).status, 504);
  },
  "with a fallback node, there is no early response"() {
    const { cluster, third, ask, early } = apart(4);
    same([ask(put()).status, early.count], [204, 1]);
    cluster.down(third);
    same([ask(put()).status, early.count], [204, 1]);
  },
  "a forwarder offers no state that is not yet durable"() {
    const { cluster, coordinator, forwarder, ask } = apart();
    forwarder.disk.faults.syncDelayMs = { min: 100, max: 100 };
    ask(put(), coordinator);
    cluster.pass(10);
    const readCount = cluster.countSent("read");
    same([ask(CREATE).status, cluster.countSent("read") > readCount], [412, true]);
  },
  "a command that is delayed on its way has the time of the forwarder's read"() {
    const { cluster, sim, coordinator, forwarder, ask } = apart();
    coordinator.setBucket("demo", { strong: false });
    ask(INCR, forwarder, "/redis/demo");
    cluster.pass(100);
    sim.world.network.path(forwarder.name, coordinator.name).faults = { delayMs: 200 };
    const sentMs = coordinator.local.nowMs();
    ask(INCR, forwarder, "/redis/demo");
    const lateMs = wallMsOfHlc(maxHlc(coordinator.recordOf("k"))) - sentMs;
    ok(Math.abs(lateMs) < 50, `${lateMs} ms`);
  },
  "the lookup and the read run together"() {
    const { cluster, coordinator, ask } = apart();
    cluster.intercept = ({ request }) =>
      ["read", "claim"].includes(request.kind) ? 100 : undefined;
    const startMs = cluster.nowMs;
    ok(ask(put({ ...CREATE.headers, "Idempotency-Key": "a" }), coordinator).status < 300);
    ok(cluster.nowMs - startMs < 200);
  },
  "a saturated forwarder asks for no notices"() {
    const { cluster, sim, forwarder } = apart();
    cluster.run(
      Promise.all(Array.from({ length: 40 }, () => sim.send(forwarder.index, PATH, put()))),
    );
    ok(cluster.countSent("notice") < 20, `${cluster.countSent("notice")} notices`);
  },
  "a long record is not sent again in a notice"() {
    const { cluster, ask } = apart();
    const add = (members) =>
      ask({ method: "PATCH", body: JSON.stringify({ add: members }) }).status;
    same([add(["short"]), cluster.countSent("notice")], [200, 1]);
    const many = Array.from({ length: 200 }, (_, at) => `${at}`.padEnd(100, "x"));
    same([add(many), cluster.countSent("notice")], [200, 1]);
  },
  "a link that is too quick carries no notice"() {
    const { cluster, sim, ask } = apart();
    sim.heal();
    for (let at = 0; at < 20; at++) ask();
    cluster.pass(200);
    same([ask(put()).status, cluster.countSent("notice")], [204, 0]);
    ok(cluster.sent.every(({ request }) => request.ticket === undefined));
  },
};

export function runEarlyResponses(): string {
  for (const scene of Object.values(EARLY_RESPONSE_SCENES)) scene();
  return "";
}

export const NAMED_SCENES: Scenes = {
  "early responses": () => runEarlyResponses(),
};
