/** Each request for a key that needs one certain node finds its way around a broken link. */
import { deepStrictEqual as same } from "node:assert";
import { RETRIES_MAX } from "../../../src/causality/timeline.ts";
import { checkNoFailures } from "../../../src/checkers/usual-service.ts";
import { groupOf } from "../../../src/causality/timeline.ts";
import { ScriptedCluster, type ScriptedNode } from "../../support/scripted-cluster.ts";
import { breakLink, holdLease } from "../../support/scripted-health.ts";
import { NETWORK_FAULTS, SickCluster } from "../../support/sick-cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const PATH = "/v1/kv/demo/k";

function threeNodes(properties = {}) {
  const cluster = new ScriptedCluster(3);
  cluster.nodes[0].setBucket("demo", properties);
  cluster.pass(1000);
  return cluster.walk("k");
}

const ask = ({ cluster, index }: ScriptedNode, init = {}) => cluster.sim.request(index, PATH, init);

function increment(node: ScriptedNode, idempotencyKey: string, level?: string) {
  const headers = { "Idempotency-Key": idempotencyKey, ...(level && { "X-Consistency": level }) };
  return ask(node, { method: "PATCH", body: `{"increment":1}`, headers }).text;
}

function promisedLeader({ local, cluster }: ScriptedNode, n = 3) {
  return cluster.node(local.data.terms.of(groupOf(cluster.address("k").partition, n)).node).name;
}

export const RELAY_SCENES: Record<string, () => void> = {
  "calls at ALL and cache reads take a relay that is not lossy"() {
    const cluster = new ScriptedCluster(3);
    const [target, origin, third] = cluster.walk("k", "cache");
    const { relay } = origin.local.cluster;
    origin.setBucket("cache", { cache: { bytesMax: 2 ** 20, policy: "lru" } });
    cluster.pass(1000);
    target.put("k", "cached", { bucket: "cache", level: "ONE" });
    const { context } = origin.put("k", "old", { level: "ALL" });
    breakLink(origin, target);
    origin.put("k", "new", { level: "ALL", context });
    same(origin.values("k", { level: "ALL" }), ["new"]);
    same(origin.values("k", { bucket: "cache", level: "ONE" }), ["cached"]);
    holdLease(origin, third, "lossy");
    same(relay.hasWayTo(target.id), false);
  },
  "a relayed request does not reach a later process of its target"() {
    const cluster = new ScriptedCluster(3);
    const [target, origin, third] = cluster.walk("k");
    breakLink(origin, target);
    origin.put("k", "v");
    const { request } = cluster.sent.findLast(
      ({ from, request }) => from === origin && request.kind === "relay",
    );
    cluster.intercept = undefined;
    target.restart();
    target.ask(request, third);
    same(target.clients.keys.counters.minted, 0);
  },
  "a target that the relay cannot reach either is asked for its lease"() {
    const cluster = new ScriptedCluster(3);
    const [origin, relay, target] = cluster.nodes;
    const asked = [];
    for (const node of [relay, origin]) breakLink(node, target);
    origin.local.peers.onLate = (id) => asked.push(id);
    const call = origin.local.cluster.relay.call(target.id, { kind: "status" }, 500, "client");
    same([cluster.run(call.catch(({ outcome }) => outcome)), asked], ["not-sent", [target.id]]);
  },
  "a write keeps its coordinator"() {
    const [coordinator, origin] = threeNodes();
    breakLink(origin, coordinator);
    origin.put("k", "v");
    same(coordinator.clients.keys.counters.minted, 1);
  },
  "a read at ALL repairs the replica behind the link"() {
    const [origin, stale] = threeNodes();
    origin.mintAlone("k", "v");
    breakLink(origin, stale);
    same([origin.values("k", { level: "ALL" }), stale.stored("k")], [["v"], ["v"]]);
  },
  "a retry finds the attempt that only the node behind the link has"() {
    const [first, second] = threeNodes();
    same(increment(first, "earlier", "ALL"), "1");
    second.mintAlone("k", `{"increment":1}`, { kind: "patch", idempotencyKey: "once" });
    breakLink(first, second);
    increment(first, "once");
    same(ask(first, { headers: { "X-Consistency": "ALL" } }).text, "2");
  },
  "a node that stands aside claims a write at a replica behind the link"() {
    const replicas = threeNodes();
    const [slow, holder] = replicas;
    for (const node of replicas) for (const other of replicas) holdLease(node, other, "slow");
    breakLink(slow, holder);
    same(increment(slow, "once", "ALL"), "1");
  },
  "a large value is read from the only replicas of its chunks"() {
    const nodes = threeNodes({ n: 1, valueBytesMax: 2 ** 30 });
    const body = "v".repeat(1_100_000);
    same(ask(nodes[0], { method: "PUT", body }).status, 204);
    nodes.forEach((origin, at) => {
      const heal = breakLink(origin, nodes[(at + 1) % nodes.length]);
      same(ask(origin).text.length, body.length);
      heal();
    });
  },
  "a strong key keeps its leader, also one that is not the first replica"() {
    const replicas = threeNodes({ strong: true });
    const [first, leader] = replicas;
    for (const holder of replicas) holdLease(holder, first, "slow", 500);
    same(increment(leader, "a"), "1");
    first.cluster.pass(1000);
    breakLink(first, leader);
    same([increment(first, "b"), promisedLeader(first)], ["2", leader.name]);
  },
  "a replica behind the link learns of a new leader"() {
    const replicas = threeNodes({ strong: true });
    const [first, next] = replicas;
    same(increment(first, "a"), "1");
    for (const holder of replicas) holdLease(holder, first, "slow");
    breakLink(next, first);
    same(increment(next, "b"), "2");
    first.cluster.pass(50);
    same(promisedLeader(first), next.name);
  },
  "a leader's lease reaches the other end, although no datagram does"() {
    const [leader, origin] = threeNodes({ strong: true });
    const { cluster } = origin;
    cluster.sim.world.network.block(origin.name, leader.name);
    breakLink(origin, leader);
    holdLease(leader, leader, "far");
    ask(origin, { method: "PUT" });
    cluster.pass(100);
    same(origin.local.cluster.aside.causeOf(leader.id), "far");
  },
  "a question through the relay makes no node stand aside for the broken link"() {
    const [target, origin] = threeNodes();
    origin.cluster.sim.world.network.block(origin.name, target.name);
    breakLink(origin, target);
    origin.local.peers.delayOf = (id) => {
      const delay = { distanceMs: 1, tailMs: id === target.id ? 2000 : 1 };
      return { proven: delay, possible: delay };
    };
    target.local.peers.delayOf = () => undefined;
    origin.local.peers.onLate(target.id);
    origin.cluster.pass(500);
    same(target.local.cluster.aside.all, []);
  },
  "strong writes alone keep a link avoided that loses packets"() {
    const cluster = new SickCluster(1);
    const { network } = cluster.sim.world;
    Object.assign(cluster, { kinds: ["strong PUT", "strong INCR"], callsPerSecond: 30 });
    network.path("n1", "n3").faults = network.path("n3", "n1").faults = NETWORK_FAULTS["25 % loss"];
    cluster.run(12_000);
    const calls = cluster.run(20_000);
    same([...cluster.end(), ...checkNoFailures(calls)], []);
  },
  "two strong replicas vote, archive their retries and look them up"() {
    const replicas = threeNodes({ strong: true, n: 2 });
    const [leader, next] = replicas;
    const count = 2 * RETRIES_MAX;
    breakLink(leader, next);
    breakLink(next, leader);
    for (let at = 1; at <= count; at++) same(increment(leader, `key-${at}`), `${at}`);
    // A new leader asks a majority for the retries that it may have missed.
    for (const holder of replicas) holdLease(holder, leader, "slow");
    same([increment(next, "key-1"), increment(next, "new")], ["1", `${count + 1}`]);
    same(promisedLeader(next, 2), next.name);
  },
};

export const NAMED_SCENES: Scenes = { relays: scenariosOf(Object.entries(RELAY_SCENES)) };
