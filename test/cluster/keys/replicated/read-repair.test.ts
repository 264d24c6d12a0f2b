/**
 * Bringing lagging copies up to a state that was read, and what `explain` shows of copies. Invariants:
 *
 *   - "brought" means on that copy's disk; anything else is false, and never a rejection
 *   - repairs in the background have a budget by rate and by number under way; what does not fit is left to the next read
 *   - who stands in for an owner that is down keeps the state for it as a hint
 *   - `explain` always answers: an owner that cannot be heard, or read, is shown as that, and never as equal
 */
import { expect, test } from "bun:test";
import { CorruptionError } from "../../../../src/base/errors.ts";
import { encodeState } from "../../../../src/cluster/local/replica/join-states.ts";
import { ScriptedCluster, type ScriptedNode } from "../../../support/scripted-cluster.ts";

let cluster: ScriptedCluster;

function start(count: number) {
  cluster = new ScriptedCluster(count);
  return cluster.walk("k");
}

/** A state that `a` alone has, and how to bring it somewhere. */
function lagging(count: number) {
  const nodes = start(count);
  const a = nodes[0];
  a.mintAlone("k", "v");
  const value = encodeState(a.recordOf("k"));
  const { repairs } = a.clients;
  const to = (node: ScriptedNode, owner = node) =>
    [
      a.local.buckets.locate(cluster.address("k").internalKey),
      { node: node.id, owner: owner.id, role: node === owner ? "primary" : "fallback" },
      value,
    ] as const;
  return { nodes, a, repairs, to };
}

test("a repair is true when the copy has it", () => {
  const { nodes, repairs, to } = lagging(3);
  expect(cluster.run(repairs.repair(...to(nodes[1])))).toBe(true);
  expect(nodes[1].stored("k")).toEqual(["v"]);
  expect(cluster.run(repairs.repair(...to(nodes[0])))).toBe(true);
});

test.each(["refused", "lost", "cut", "garbage", "mute"])(
  "a repair of a copy that is %s is false",
  (fault) => {
    const { nodes, repairs, to } = lagging(3);
    nodes[1].fault = fault;
    expect(cluster.run(repairs.repair(...to(nodes[1])))).toBe(false);
  },
);

test("a repair that its copy refuses is false", () => {
  const { nodes, repairs, to } = lagging(4);
  expect(cluster.run(repairs.repair(...to(nodes[3])))).toBe(false);
});

test("a fallback keeps it as a hint, the node itself too", () => {
  const { nodes, repairs, to } = lagging(5);
  const [, b, , d] = nodes;
  cluster.down(b);
  expect(cluster.run(repairs.repair(...to(d, b)))).toBe(true);
  expect([d.hinted("k"), d.hintCount(b)]).toEqual([["v"], 1]);
  expect(cluster.run(repairs.repair(...to(nodes[0], b)))).toBe(true);
  expect(nodes[0].hintCount(b)).toBe(1);
});

test("background repairs are bounded by what is under way", () => {
  const { nodes, repairs, to } = lagging(3);
  nodes[1].fault = "lost";
  for (let i = 0; i < 300; i++) repairs.repairLater(...to(nodes[1]));
  expect(repairs.counters).toMatchObject({ background: 256, skipped: 44 });
  cluster.pass(600);
  repairs.repairLater(...to(nodes[1]));
  expect(repairs.counters.background).toBe(257);
});

test("background repairs are bounded by a rate", () => {
  const { nodes, repairs, to } = lagging(3);
  for (let i = 0; i < 30; i++) {
    for (let j = 0; j < 100; j++) repairs.repairLater(...to(nodes[1]));
    cluster.pass(1);
  }
  expect(repairs.counters.background).toBeGreaterThanOrEqual(1000);
  expect(repairs.counters.background).toBeLessThan(1100);
});

test("a read with nothing to mend spends nothing", () => {
  const [a] = start(3);
  a.put("k", "v");
  cluster.pass(50);
  a.get("k", { level: "ALL" });
  expect(a.clients.repairs.counters).toEqual({ blocking: 0, background: 0, skipped: 0 });
});

test("explain: every owner with its dots, the same on all nodes when they are equal", () => {
  const [a, b, c, d] = start(4);
  a.put("k", "v");
  cluster.pass(50);
  for (const node of [a, b, d]) {
    const { owners, fallbacks, equal, partition } = node.explain("k");
    expect(partition).toBe(cluster.address("k").partition);
    expect(owners.map((owner) => owner.node)).toEqual([a.name, b.name, c.name]);
    expect(
      owners.every(
        ({ dots, reachable, state }) => dots.length === 1 && reachable && state === "up",
      ),
    ).toBe(true);
    expect([fallbacks, equal]).toEqual([[], true]);
  }
});

test("explain: an absent key is equal everywhere, and nothing else", () => {
  const [a] = start(3);
  const { owners, equal } = a.explain("k");
  expect(owners.map(({ dots, hlc, stateHash }) => [dots, hlc, stateHash])).toEqual([
    [[], "", ""],
    [[], "", ""],
    [[], "", ""],
  ]);
  expect(equal).toBe(true);
});

test("explain: owners that differ, that are down, and the fallback that keeps a hint", () => {
  const [a, b, c, d] = start(4);
  cluster.down(c);
  a.put("k", "v", { level: "w=3" });
  b.mintAlone("k", "w");
  const { owners, fallbacks, equal } = a.explain("k");
  expect(equal).toBe(false);
  expect(owners.map(({ state, reachable }) => [state, reachable])).toEqual([
    ["up", true],
    ["up", true],
    ["down", false],
  ]);
  expect(fallbacks.map(({ node, role, dots }) => [node, role, dots.length])).toEqual([
    [d.name, "fallback", 1],
  ]);
});

test("explain: a peer that never answers is waited for one second, and shown", () => {
  const [a, b] = start(3);
  b.fault = "lost";
  const startMs = cluster.nowMs;
  const { owners } = a.explain("k");
  expect(owners[1].reachable).toBe(false);
  expect(cluster.nowMs - startMs).toBeLessThan(1100);
});

test("explain: a syncing owner is shown as that", () => {
  const [a, b] = start(3);
  cluster.syncing(b);
  expect(a.explain("k").owners[1].state).toBe("syncing");
});

test("explain answers over a damaged copy, here or there, and does not call it equal", () => {
  const [a, b] = start(3);
  a.store.reportDamage = () => undefined;
  const get = a.store.get.bind(a.store);
  a.store.get = (key) => {
    if (key[2] !== 0) throw new CorruptionError("Cannot read block", "000001.sst", 0);
    return get(key);
  };
  for (const node of [a, b]) expect(node.explain("k").equal).toBe(false);
});

test("explain answers over garbage", () => {
  const [a, b] = start(3);
  cluster.tamper = (reply, { to }) =>
    to === b && reply.kind === "record"
      ? { ...reply, state: "present", record: new Uint8Array([9, 9]) }
      : reply;
  expect(a.explain("k").equal).toBe(false);
});

test("a node that owns the key no more keeps nothing of a read that began when it did", () => {
  const { nodes, repairs, to } = lagging(5);
  const stranger = nodes[4];
  // The owners of a key are the first three.
  const own = stranger.clients.repairs.repair(...to(stranger));
  expect(cluster.run(own)).toBe(false);
  expect(stranger.stored("k")).toEqual([]);
  expect(cluster.run(repairs.repair(...to(nodes[1])))).toBe(true);
  expect(nodes[1].stored("k")).toEqual(["v"]);
});
