/**
 * Values that merge by themselves, on several nodes. Invariants:
 *
 *   - every increment counts once, through whichever nodes and on whichever side of a partition it comes
 *   - a removal takes away what it has seen, and nothing that was added beside it
 *   - a value that was written whole is a sibling, which a PUT or DELETE settles
 */
import { describe, expect, test } from "bun:test";
import { WAKING_MS } from "../../../../src/cluster/interface/clients/late-writes.ts";
import { valuesOf } from "../../../harness/parts/one-node.ts";
import {
  ScriptedCluster,
  type ScriptedNode,
  codeOf,
  errorOf,
  every,
} from "../../../support/scripted-cluster.ts";

let cluster: ScriptedCluster;

function start(count: number) {
  cluster = new ScriptedCluster(count);
  return cluster.walk("k");
}

const patched = (node: ScriptedNode, json: object, changes = {}) =>
  valuesOf(node.patch("k", json, changes).state);

describe("a count", () => {
  test("is the sum of the increments through all nodes, and each answer has it", () => {
    const nodes = start(5);
    for (const [i, node] of nodes.entries())
      expect(patched(node, { increment: 2 })).toEqual([String(2 * (i + 1))]);
    for (const node of nodes) expect(node.values("k")).toEqual(["10"]);
  });

  test("has the increments of both sides of a partition, less what a removal had seen", () => {
    const [a, b, c, d, e] = start(5);
    patched(a, { increment: { tea: 5, milk: 1 } });
    cluster.partition([a, d], [b, c, e]);
    patched(a, { increment: { tea: 2 } });
    expect(patched(c, { delete: ["tea"] })).toEqual(['{"milk":1}']);
    patched(e, { increment: { honey: 3 } });
    cluster.heal();
    cluster.pass(1000);
    const merged = '{"honey":3,"milk":1,"tea":2}';
    for (const node of [a, b, c, d, e]) expect(node.values("k")).toEqual([merged]);
    for (const node of [a, d, b]) patched(node, { increment: { tea: 1 } });
    expect(e.values("k")).toEqual(['{"honey":3,"milk":1,"tea":5}']);
  });

  test("counts on where the whole key was deleted beside it", () => {
    const [a, b, c, d, e] = start(5);
    patched(a, { increment: 5 });
    cluster.partition([a, d], [b, c, e]);
    patched(a, { increment: 2 });
    b.delete("k");
    expect(b.values("k")).toEqual(["-"]);
    cluster.heal();
    cluster.pass(1000);
    for (const node of [a, b, c]) expect(node.values("k")).toEqual(["2"]);
    expect(patched(c, { increment: 1 })).toEqual(["3"]);
  });

  test("counts a repetition once, also where an older use of the key is remembered here", () => {
    const [a, b] = start(3);
    const once = { idempotencyKey: "one" };
    expect(patched(a, { increment: 1 }, once)).toEqual(["1"]);
    cluster.pass(50);
    for (const machine of cluster.sim.machines) machine.pause(700_000);
    cluster.pass(701_000 + WAKING_MS);
    cluster.serving(...cluster.nodes);
    b.fault = "lost";
    expect(patched(a, { increment: 1 }, once)).toEqual(["2"]);
    b.fault = undefined;
    cluster.down(a);
    expect(patched(b, { increment: 1 }, once)).toEqual(["2"]);
  });

  test("goes on in the next life of the node that counted, beside what that left", () => {
    const [a, b, c] = start(3);
    patched(a, { increment: 2 });
    a.local.ports.directory.renewIncarnation();
    a.restart();
    for (const node of [a, b, c]) patched(node, { increment: 1 });
    expect(b.values("k", { level: "ALL" })).toEqual(["5"]);
    expect(a.recordOf("k").map(({ values }) => values.length)).toEqual([1, 1]);
  });
});

describe("a repetition", () => {
  const once = { idempotencyKey: "one" };

  test("with the same key counts once on every node, and is answered with the value of now", () => {
    const nodes = start(5);
    patched(nodes[0], { increment: 1 }, once);
    patched(nodes[1], { increment: 10 });
    for (const node of nodes) expect(patched(node, { increment: 1 }, once)).toEqual(["11"]);
    expect(codeOf(() => nodes[2].patch("k", { increment: 2 }, once))).toBe("idempotency-mismatch");
  });

  test("is not made by the node that lost its coordinator: 504, and the client's own counts once", () => {
    const [a, , , d] = start(4);
    a.fault = "cut";
    const error = errorOf(() => d.patch("k", { increment: 1 }, once));
    expect(error?.code).toBe("write-indeterminate");
    a.fault = undefined;
    cluster.pass(100);
    cluster.down(a);
    expect(patched(d, { increment: 1 }, once)).toEqual(["1"]);
    expect(patched(d, { increment: 1 })).toEqual(["2"]);
  });

  test("is refused where too few can say that there was no first attempt", () => {
    const [a, b, c] = start(3);
    cluster.intercept = every("claim", "lost");
    expect(codeOf(() => a.patch("k", { increment: 1 }, once))).toBe("unavailable");
    cluster.intercept = undefined;
    for (const node of [a, b, c]) expect(node.values("k")).toEqual([]);
  });
});

/** The other replicas stand aside meanwhile, so `node` coordinates the delete. */
function deleteAt(node: ScriptedNode, context: string): void {
  const { cluster: known, view } = node.local;
  for (const other of view.others)
    known.aside.set(other, { untilMs: node.local.clock.monoMs() + 1 });
  node.delete("k", { context });
  cluster.pass(5);
}

describe("beside values that were written whole", () => {
  test("a deletion takes all that its context covers, also on an owner that has missed some of it", () => {
    const [a, b, c] = start(3);
    patched(a, { increment: 5 });
    const isLost = (from, to) => (sent) =>
      sent.from === from && sent.to === to && sent.request.kind === "merge" ? "lost" : undefined;
    cluster.intercept = isLost(a, c);
    patched(a, { increment: 2 });
    const { context } = b.get("k");
    cluster.intercept = isLost(c, a);
    deleteAt(c, context);
    cluster.intercept = isLost(a, c);
    expect(patched(a, { increment: 3 })).toEqual(["10"]);
    cluster.intercept = undefined;
    for (const node of [a, b, c]) expect(node.values("k", { level: "ALL" })).toEqual(["3"]);
  });

  test("a deletion takes all that its context covers, also on an owner that has never held a count", () => {
    const [a, b, c] = start(3);
    const isLost = (from, to) => (sent) =>
      sent.from === from && sent.to === to && sent.request.kind === "merge" ? "lost" : undefined;
    cluster.intercept = isLost(a, c);
    patched(a, { increment: 7 });
    const { context } = a.get("k", { level: "ONE" });
    cluster.intercept = isLost(c, a);
    deleteAt(c, context);
    cluster.intercept = isLost(a, c);
    expect(patched(a, { increment: 3 })).toEqual(["10"]);
    cluster.intercept = undefined;
    for (const node of [a, b, c]) expect(node.values("k", { level: "ALL" })).toEqual(["3"]);
  });

  test("a PUT is a sibling, a change is refused until it is settled, and the counts stay settled", () => {
    const [a, b, c, d, e] = start(5);
    patched(a, { increment: 5 });
    cluster.partition([a, d], [b, c, e]);
    patched(a, { increment: 2 });
    b.put("k", "whole", { replacesCrdt: true });
    cluster.heal();
    cluster.pass(1000);
    expect(c.values("k")).toEqual(["2", "whole"]);
    expect(codeOf(() => c.patch("k", { increment: 1 }))).toBe("wrong-type");
    const { context } = c.get("k");
    c.delete("k", { context });
    expect(patched(a, { increment: 1 })).toEqual(["1"]);
  });

  test("a bucket that keeps the last write takes no change, and eats none that was there", () => {
    const [a, b] = start(3);
    patched(a, { add: ["tea", "honey"] });
    a.setBucket("demo", { conflicts: "lww" });
    cluster.pass(100);
    expect(codeOf(() => b.patch("k", { add: ["x"] }))).toBe("wrong-type");
    a.setBucket("demo", { conflicts: "siblings" });
    cluster.pass(100);
    expect(patched(b, { add: ["x"] })).toEqual(['["honey","tea","x"]']);
  });

  test("all parts together count as one sibling", () => {
    const [a] = start(3);
    a.setBucket("demo", { siblingsMax: 2 });
    patched(a, { add: ["a", "b", "c", "d"] });
    expect(patched(a, { add: ["e"] })).toEqual(['["a","b","c","d","e"]']);
  });
});

test("conditions go by the merged value, and a context by what it covers", () => {
  const [a, b] = start(3);
  const { state, context } = a.patch("k", { add: ["old"] });
  const condition = { kind: "if-match", etags: [state.etag] } as const;
  expect(patched(b, { add: ["new"] }, { condition })).toEqual(['["new","old"]']);
  expect(codeOf(() => b.patch("k", { add: ["x"] }, { condition }))).toBe("precondition-failed");
  expect(patched(b, { remove: ["old", "new"] }, { context })).toEqual(['["new"]']);
});

test("a removal is made on what a quorum shows, and a session sees it everywhere", () => {
  const [a, b, c] = start(3);
  cluster.intercept = every("merge", "lost", a);
  cluster.syncing(a);
  patched(b, { add: ["tea"] });
  cluster.serving(a);
  cluster.intercept = every("merge", "lost", c);
  const removed = a.patch("k", { remove: ["tea"] }, { session: "new" });
  expect(valuesOf(removed.state)).toEqual(["-"]);
  const { session } = removed;
  expect(valuesOf(c.get("k", { level: "ONE", session }))).toEqual(["-"]);
});

test("where all owners are away others count and add for them, and take nothing away", () => {
  const [a, b, c, d] = start(6);
  patched(a, { increment: { tea: 1 } });
  cluster.pass(100);
  cluster.down(a, b, c);
  expect(patched(d, { increment: { tea: 2 } })).toEqual(['{"tea":2}']);
  expect(patched(d, { increment: { tea: 2 } })).toEqual(['{"tea":4}']);
  expect(codeOf(() => d.patch("k", { delete: ["tea"] }))).toBe("unavailable");
  cluster.up(a, b, c);
  expect(b.values("k", { level: "ALL" })).toEqual(['{"tea":5}']);
});
