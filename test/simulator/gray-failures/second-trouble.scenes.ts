/** Beside a lossy node, a healthy one stalls briefly, restarts or joins. None of that may make the lossy one needed. */
import { deepStrictEqual as same, ok } from "node:assert";
import { checkNoFailures, p99Of } from "../../../src/checkers/usual-service.ts";
import { AntiEntropy } from "../../../src/cluster/repair/anti-entropy/anti-entropy.ts";
import { FloorExchange } from "../../../src/cluster/local/node/floor-exchange.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";
import { holdLease } from "../../support/scripted-health.ts";
import { NETWORK_FAULTS, SickCluster, disturb } from "../../support/sick-cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

/** After this time, the members count as steady. */
const STEADY_MS = 6000;
const QUICK_MS = 100;

/** All nodes know that the last replica of the key is lossy. No request reaches it. */
function besideLossy(nodes = 3) {
  const cluster = new ScriptedCluster(nodes);
  cluster.pass(STEADY_MS);
  const [first, second, lossy] = cluster.walk("k");
  for (const holder of cluster.nodes) holdLease(holder, lossy, "lossy", 60_000);
  lossy.fault = "lost";
  const quickly = (work) => {
    const startMs = cluster.nowMs;
    const result = cluster.run(work());
    ok(cluster.nowMs - startMs < QUICK_MS, `it took ${cluster.nowMs - startMs} ms`);
    return result;
  };
  return { cluster, first, second, lossy, quickly };
}

export const SECOND_TROUBLE_SCENES: Record<string, () => void> = {
  "a lookup ends with the response of a slow node, unless its level needs the lossy one"() {
    const { first, second, lossy, quickly } = besideLossy();
    holdLease(first, second, "slow");
    quickly(() => first.put("k", "v", { idempotencyKey: "new" }));
    lossy.mintAlone("k", "w", { idempotencyKey: "old" });
    lossy.fault = 200;
    ok(first.put("k", "w", { idempotencyKey: "old", level: "ONE" }).isReplay);
  },
  "a write that two slow nodes pass to each other is not offered to the lossy one"() {
    const { first, second, quickly } = besideLossy();
    for (const node of [first, second]) holdLease(node, node, "slow");
    quickly(() => first.patch("k", { increment: 1 }));
  },
  "a PATCH of a slow node is claimed without the lossy one"() {
    const { first, second, quickly } = besideLossy();
    for (const node of [first, second]) holdLease(first, node, "slow");
    quickly(() => first.patch("k", { increment: 1 }, { idempotencyKey: "once" }));
  },
  "a retry is counted as incomplete if it skips the lossy node, which went on through a fallback node"() {
    const cluster = new ScriptedCluster(4);
    const [lossy, second, third, fallback] = cluster.walk("k");
    const increment = (node) => node.patch("k", { increment: 1 }, { idempotencyKey: "once" });
    lossy.patch("k", { increment: 1 }, { level: "ALL" });
    second.fault = third.fault = "refused";
    // This write finds the refusals.
    lossy.patch("k", { increment: 1 });
    increment(lossy);
    second.fault = third.fault = undefined;
    cluster.intercept = ({ from }) => (from === lossy || from === fallback ? "lost" : undefined);
    holdLease(lossy, lossy, "lossy");
    second.local.peers.onLate(lossy.id);
    cluster.pass(100);
    increment(second);
    same(second.local.work.incompleteLookups, 1);
  },
  "a listing and a restore take a slow node before the lossy one"() {
    const { cluster, first, second, quickly } = besideLossy();
    first.put("k", "v");
    for (const [asker, slow] of [
      [first, second],
      [second, first],
    ]) {
      holdLease(asker, slow, "slow");
      same(quickly(() => cluster.sim.request(asker.index, "/v1/kv/demo")).status, 200);
      const place = asker.local.buckets.locate(cluster.address("k").internalKey);
      quickly(() => new FloorExchange(asker.local).at(place));
    }
  },
  "a restarted node without clients serves, although the lossy one delivers no hints"() {
    const { cluster, first, second, lossy } = besideLossy();
    cluster.down(first);
    second.put("k", "missed", { level: "ONE" });
    lossy.fault = undefined;
    const { handoff } = lossy;
    const answerHeld = handoff.answerHeld.bind(handoff);
    handoff.answerHeld = (...question) => ({ ...answerHeld(...question), count: 1 });
    const startMs = cluster.nowMs;
    cluster.up(first);
    ok(cluster.nowMs - startMs < 3000, `it took ${cluster.nowMs - startMs} ms`);
    same(first.stored("k"), ["missed"]);
  },
  "a node fetches its partitions from the lossy one only if it has lost data"() {
    const { cluster, first, second, lossy } = besideLossy();
    lossy.fault = undefined;
    const catchUp = (node, ...options) =>
      cluster.run(node.mechanism(AntiEntropy).catchUp(...options));
    const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);
    for (const key of keys) first.put(key, "old", { level: "ALL" });
    for (const key of keys) lossy.mintAlone(key, "v");
    cluster.sent.length = 0;
    const fetched = (node) => keys.filter((key) => node.stored(key).includes("v")).length;
    for (const node of [first, second]) same([catchUp(node, false, 1), fetched(node)], [true, 0]);
    same(cluster.countSent("exchange", lossy), 0);
    same([catchUp(first, true), fetched(first)], [true, keys.length]);
  },
  "during a layout change, a node fetches from the lossy one too"() {
    const { cluster, first, lossy } = besideLossy(4);
    lossy.fault = undefined;
    first.put("other", "v");
    // The handover cannot end.
    cluster.intercept = ({ request }) =>
      ["repair", "ship"].includes(request.kind) ? "lost" : undefined;
    void cluster.sim.send(first.index, "/v1/buckets/demo", { method: "PATCH", body: `{"n":4}` });
    cluster.until("the change begins", () => first.local.view.isChanging);
    // A syncing replica is asked after the new one.
    cluster.syncing(lossy);
    cluster.pass(2000);
    cluster.intercept = ({ from }) => (from === first ? undefined : "lost");
    lossy.mintAlone("k", "v");
    cluster.run(first.mechanism(AntiEntropy).catchUp(false));
    same(first.stored("k"), ["v"]);
  },
  "a strong read during a layout change leaves out the lossy node"() {
    const cluster = new SickCluster(1);
    Object.assign(cluster, { targets: [0, 1], callsPerSecond: 40 });
    cluster.sicken([2], "wrong MTU");
    cluster.run(8000);
    cluster.sim.add();
    disturb(cluster.sim, [2], NETWORK_FAULTS["wrong MTU"]);
    cluster.run(6000);
    cluster.kinds = ["strong GET", "PUT of 2 KB"];
    const calls = cluster.run(6000);
    same([...cluster.end(), ...checkNoFailures(calls), cluster.local(0).view.isChanging], [true]);
    ok(p99Of(calls.filter(({ kind }) => kind === "strong GET")) < QUICK_MS);
  },
};

export const NAMED_SCENES: Scenes = {
  "second troubles": scenariosOf(Object.entries(SECOND_TROUBLE_SCENES)),
};
