/**
 * The replies to a read are under way while the key is renewed and its earlier expiry passes.
 *
 * Invariant: a key that was live all the time is found.
 */
import { deepStrictEqual as same, ok } from "node:assert";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { ScriptedCluster, type ScriptedNode } from "../../support/scripted-cluster.ts";

const KINDS = {
  siblings: { strong: false },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: 2 ** 20, policy: "lru" } },
};
const KEY = "/v1/kv/demo/k";
const TOUCH = "/v1/touch/demo/k";
const redis = (...words) => ["/redis/demo", { method: "POST", body: JSON.stringify(words) }];
const touch = (ttl) => [TOUCH, { method: "POST", headers: { "X-TTL": ttl } }];
const put = (ttl) => [KEY, { method: "PUT", headers: { "X-TTL": ttl }, body: "session" }];

/** The key has 200 ms left, and all messages to the slow node take 400 ms. */
function nearExpiry(properties: object, slowRank: number) {
  const cluster = new ScriptedCluster(4);
  const { sim } = cluster;
  const nodes = cluster.walk("k");
  nodes[0].setBucket("demo", properties);
  cluster.pass(3000);
  const ask = (node: ScriptedNode, request) => sim.request(node.index, ...request);
  same(ask(nodes[0], put("1s")).status, 204);
  cluster.pass(800);
  const slow = nodes[slowRank];
  for (const other of nodes)
    if (other !== slow) sim.world.network.path(other.name, slow.name).faults = { delayMs: 400 };
  const begin = (request) => {
    const heard = sim.send(slow.index, ...request);
    cluster.pass(10);
    return () => cluster.run(heard);
  };
  return { cluster, nodes, ask, begin };
}

function findsRenewedKey(properties: object, renewal, reads): void {
  const { nodes, ask, begin } = nearExpiry(properties, 3);
  const answers = reads.map(begin);
  same(ask(nodes[0], renewal).status, 204);
  for (const [at, answer] of answers.entries()) {
    const { status, text } = answer();
    ok(status === 200 && /session|"k"/.test(text), `${reads[at][0]}: ${status} ${text}`);
  }
}

function listsRenewedKey(properties: object): void {
  findsRenewedKey(properties, touch("1h"), [["/v1/kv/demo"], ["/v1/kv/demo?values=true"]]);
}

/** -1 would say that the key never expires, and other negative numbers have no meaning. */
function hasNoNegativeTtl(): void {
  const { begin } = nearExpiry({}, 3);
  same(JSON.parse(begin(redis("PTTL", "k"))().text), { result: 0 });
}

/** The first replica runs the long touch. The short one cannot reach it, and runs elsewhere. */
function touchExtendsRenewedKey(): void {
  const { cluster, nodes, ask } = nearExpiry({}, 0);
  const [first, second] = nodes;
  const { network } = cluster.sim.world;
  network.path(nodes[3].name, first.name).faults = {};
  // Only the touch's own read is slow, and not the one that precedes it.
  const long = cluster.sim.send(nodes[3].index, ...touch("1h"));
  cluster.pass(50);
  cluster.intercept = ({ from, to }) => (from === second && to === first ? "refused" : undefined);
  same(ask(second, touch("5s")).status, 204);
  cluster.intercept = undefined;
  same(cluster.run(long).status, 204);
  cluster.pass(10_000);
  same(ask(second, [KEY]).status, 200);
}

const READS = [[KEY], [KEY], redis("GET", "k"), redis("MGET", "k", "other")];

export const SLOW_READS: readonly (readonly [string, () => void])[] = [
  ...Object.entries(KINDS).flatMap(([kind, properties]) => [
    [`a touched key is found, ${kind}`, () => findsRenewedKey(properties, touch("1h"), READS)],
    [`a rewritten key is found, ${kind}`, () => findsRenewedKey(properties, put("1h"), READS)],
  ]),
  ...["siblings", "lww", "strong"].map((kind) => [
    `a touched key is listed, ${kind}`,
    () => listsRenewedKey(KINDS[kind]),
  ]),
  ["a key that expires during PTTL has no negative TTL", hasNoNegativeTtl],
  ["a touch extends a key that another touch has kept alive", touchExtendsRenewedKey],
];

export const NAMED_SCENES: Scenes = { "slow reads": scenariosOf(SLOW_READS) };
