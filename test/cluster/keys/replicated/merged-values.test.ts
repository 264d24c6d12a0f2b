/**
 * Values that merge by themselves, on several nodes. Invariants:
 *
 *   - every increment counts once, through whichever nodes and on whichever side of a partition it comes
 *   - a removal takes away what it has seen, and nothing that was added beside it
 *   - a value that was written whole is a sibling, which a PUT or DELETE settles
 *   - nobody who would take the records for damage is given one
 */
import { afterEach, describe, expect, test } from "bun:test";
import { VERSIONS } from "../../../../src/cluster/peers/peer-protocol.ts";
import {
  type ManyNode,
  ManyNodes,
  type ManyNodesOptions,
  type Sent,
} from "../../../support/many-nodes.ts";
import { codeOf, errorOf, valuesOf } from "../../../harness/parts/one-node.ts";

let cluster: ManyNodes;
afterEach(() => cluster.close());

async function start(count: number, options: ManyNodesOptions = {}): Promise<ManyNode[]> {
  cluster = await ManyNodes.start(count, options);
  return cluster.walk("k");
}

const patched = async (node: ManyNode, json: object, changes = {}): Promise<string[]> =>
  valuesOf((await cluster.run(node.patch("k", json, changes))).state);

describe("a count", () => {
  test("is the sum of the increments through all nodes, and each answer has it", async () => {
    const nodes = await start(5);
    for (const [i, node] of nodes.entries())
      expect(await patched(node, { increment: 2 })).toEqual([String(2 * (i + 1))]);
    for (const node of nodes) expect(await cluster.run(node.values("k"))).toEqual(["10"]);
  });

  test("has the increments of both sides of a partition, less what a removal had seen", async () => {
    const [a, b, c, d, e] = await start(5);
    await patched(a!, { increment: { tea: 5, milk: 1 } });
    cluster.partition([a!, d!], [b!, c!, e!]);
    await patched(a!, { increment: { tea: 2 } });
    expect(await patched(c!, { delete: ["tea"] })).toEqual(['{"milk":1}']);
    await patched(e!, { increment: { honey: 3 } });
    cluster.heal();
    await cluster.pass(5000);
    const merged = '{"honey":3,"milk":1,"tea":2}';
    for (const node of [a, b, c, d, e])
      expect(await cluster.run(node!.values("k"))).toEqual([merged]);
    for (const node of [a, d, b]) await patched(node!, { increment: { tea: 1 } });
    expect(await cluster.run(e!.values("k"))).toEqual(['{"honey":3,"milk":1,"tea":5}']);
  });

  test("counts on where the whole key was deleted beside it", async () => {
    const [a, b, c, d, e] = await start(5);
    await patched(a!, { increment: 5 });
    cluster.partition([a!, d!], [b!, c!, e!]);
    await patched(a!, { increment: 2 });
    await cluster.run(b!.delete("k"));
    expect(await cluster.run(b!.values("k"))).toEqual(["-"]);
    cluster.heal();
    await cluster.pass(5000);
    for (const node of [a, b, c]) expect(await cluster.run(node!.values("k"))).toEqual(["2"]);
    expect(await patched(c!, { increment: 1 })).toEqual(["3"]);
  });

  test("counts a repetition once, also where an older use of the key is remembered here", async () => {
    const [a, b] = await start(3);
    const once = { idempotencyKey: "one" };
    expect(await patched(a!, { increment: 1 }, once)).toEqual(["1"]);
    await cluster.pass(50);
    cluster.clock.advance(700_000);
    b!.fault = "lost";
    expect(await patched(a!, { increment: 1 }, once)).toEqual(["2"]);
    b!.fault = undefined;
    cluster.down(a!);
    expect(await patched(b!, { increment: 1 }, once)).toEqual(["2"]);
  });

  test("goes on in the next life of the node that counted, beside what that left", async () => {
    const [a, b, c] = await start(3);
    await patched(a!, { increment: 2 });
    await cluster.run(a!.restart(2));
    for (const node of [a, b, c]) await patched(node!, { increment: 1 });
    expect(await cluster.run(b!.values("k", { level: "ALL" }))).toEqual(["5"]);
    expect(a!.recordOf("k").map(({ values }) => values.length)).toEqual([1, 1]);
  });
});

describe("a repetition", () => {
  const once = { idempotencyKey: "one" };

  test("with the same key counts once on every node, and is answered with the value of now", async () => {
    const nodes = await start(5);
    await patched(nodes[0]!, { increment: 1 }, once);
    await patched(nodes[1]!, { increment: 10 });
    for (const node of nodes) expect(await patched(node, { increment: 1 }, once)).toEqual(["11"]);
    expect(await codeOf(cluster.run(nodes[2]!.patch("k", { increment: 2 }, once)))).toBe(
      "idempotency-mismatch",
    );
  });

  test("is not made by the node that lost its coordinator: 504, and the client's own counts once", async () => {
    const [a, , , d] = await start(4);
    a!.fault = "cut";
    const error = await errorOf(cluster.run(d!.patch("k", { increment: 1 }, once)));
    expect(error?.code).toBe("write-indeterminate");
    a!.fault = undefined;
    await cluster.pass(100);
    cluster.down(a!);
    expect(await patched(d!, { increment: 1 }, once)).toEqual(["1"]);
    expect(await patched(d!, { increment: 1 })).toEqual(["2"]);
  });

  test("is refused where too few can say that there was no first attempt", async () => {
    const [a, b, c] = await start(3);
    cluster.intercept = ({ request }) => (request.kind === "read" ? "lost" : undefined);
    expect(await codeOf(cluster.run(a!.patch("k", { increment: 1 }, once)))).toBe("unavailable");
    cluster.intercept = undefined;
    for (const node of [a, b, c]) expect(await cluster.run(node!.values("k"))).toEqual([]);
  });
});

describe("beside values that were written whole", () => {
  test("a deletion takes all that its context covers, also on an owner that has missed some of it", async () => {
    const [a, b, c] = await start(3);
    await patched(a!, { increment: 5 });
    const isLost = (from: ManyNode, to: ManyNode) => (sent: Sent) =>
      sent.from === from && sent.to === to && sent.request.kind === "merge" ? "lost" : undefined;
    cluster.intercept = isLost(a!, c!);
    await patched(a!, { increment: 2 });
    const { context } = await cluster.run(b!.get("k"));
    cluster.intercept = isLost(c!, a!);
    await cluster.run(c!.delete("k", { context }));
    cluster.intercept = isLost(a!, c!);
    expect(await patched(a!, { increment: 3 })).toEqual(["10"]);
    cluster.intercept = undefined;
    for (const node of [a, b, c])
      expect(await cluster.run(node!.values("k", { level: "ALL" }))).toEqual(["3"]);
  });

  test("a PUT is a sibling, a change is refused until it is settled, and the counts stay settled", async () => {
    const [a, b, c, d, e] = await start(5);
    await patched(a!, { increment: 5 });
    cluster.partition([a!, d!], [b!, c!, e!]);
    await patched(a!, { increment: 2 });
    await cluster.run(b!.put("k", "whole"));
    cluster.heal();
    await cluster.pass(5000);
    expect(await cluster.run(c!.values("k"))).toEqual(["2", "whole"]);
    expect(await codeOf(cluster.run(c!.patch("k", { increment: 1 })))).toBe("wrong-type");
    const { context } = await cluster.run(c!.get("k"));
    await cluster.run(c!.delete("k", { context }));
    expect(await patched(a!, { increment: 1 })).toEqual(["1"]);
  });

  test("a bucket that keeps the last write takes no change, and eats none that was there", async () => {
    const [a, b] = await start(3);
    await patched(a!, { add: ["tea", "honey"] });
    await cluster.run(a!.clients.buckets.set("demo", "put", { conflicts: "lww" }));
    await cluster.pass(100);
    expect(await codeOf(cluster.run(b!.patch("k", { add: ["x"] })))).toBe("wrong-type");
    await cluster.run(a!.clients.buckets.set("demo", "put", { conflicts: "siblings" }));
    await cluster.pass(100);
    expect(await patched(b!, { add: ["x"] })).toEqual(['["honey","tea","x"]']);
  });

  test("all parts together count as one sibling", async () => {
    const [a] = await start(3);
    await cluster.run(a!.clients.buckets.set("demo", "put", { siblingsMax: 2 }));
    await patched(a!, { add: ["a", "b", "c", "d"] });
    expect(await patched(a!, { add: ["e"] })).toEqual(['["a","b","c","d","e"]']);
  });
});

test("conditions go by the merged value, and a context by what it covers", async () => {
  const [a, b] = await start(3);
  const { state, context } = await cluster.run(a!.patch("k", { add: ["old"] }));
  const condition = { kind: "if-match", etags: [state.etag] } as const;
  expect(await patched(b!, { add: ["new"] }, { condition })).toEqual(['["new","old"]']);
  expect(await codeOf(cluster.run(b!.patch("k", { add: ["x"] }, { condition })))).toBe(
    "precondition-failed",
  );
  expect(await patched(b!, { remove: ["old", "new"] }, { context })).toEqual(['["new"]']);
});

test("a removal is made on what a quorum shows, and a session sees it everywhere", async () => {
  const [a, b, c] = await start(3);
  cluster.intercept = ({ to, request }) =>
    to === a && request.kind === "merge" ? "lost" : undefined;
  cluster.setPhase("syncing", a!);
  await patched(b!, { add: ["tea"] });
  cluster.setPhase("serving", a!);
  cluster.intercept = ({ to, request }) =>
    to === c && request.kind === "merge" ? "lost" : undefined;
  const removed = await cluster.run(a!.patch("k", { remove: ["tea"] }, { session: "new" }));
  expect(valuesOf(removed.state)).toEqual(["-"]);
  const { session } = removed;
  expect(valuesOf(await cluster.run(c!.get("k", { level: "ONE", session })))).toEqual(["-"]);
});

test("where all owners are away others count and add for them, and take nothing away", async () => {
  const [a, b, c, d] = await start(6);
  await patched(a!, { increment: { tea: 1 } });
  await cluster.pass(100);
  cluster.down(a!, b!, c!);
  expect(await patched(d!, { increment: { tea: 2 } })).toEqual(['{"tea":2}']);
  expect(await patched(d!, { increment: { tea: 2 } })).toEqual(['{"tea":4}']);
  expect(await codeOf(cluster.run(d!.patch("k", { delete: ["tea"] })))).toBe("unavailable");
  cluster.up("serving", a!, b!, c!);
  await cluster.pass(10_000);
  expect(await cluster.run(b!.values("k", { level: "ALL" }))).toEqual(['{"tea":5}']);
});

describe("programs from before merged values", () => {
  test("keep PATCH away from all as long as one of them is a member", async () => {
    const [a, b] = await start(3);
    b!.speaks = { min: 1, max: 1 };
    expect(await codeOf(cluster.run(a!.patch("k", { increment: 1 })))).toBe("not-implemented");
    b!.speaks = undefined;
    expect(await codeOf(cluster.run(a!.patch("k", { increment: 1 })))).toBe("unavailable");
    expect(cluster.nodes.map(({ opened }) => opened.store.format)).toEqual([1, 1, 1]);
    b!.speaks = VERSIONS;
    expect(await patched(a!, { increment: 1 })).toEqual(["1"]);
    // A node that holds one knows that there was no such program any more.
    b!.speaks = undefined;
    expect(await patched(a!, { increment: 1 })).toEqual(["2"]);
  });

  test("refuse the data directories of all who hold one, also as a hint", async () => {
    const nodes = await start(5);
    const [a, b, c, d, e] = nodes as [ManyNode, ManyNode, ManyNode, ManyNode, ManyNode];
    cluster.down(c);
    await patched(a, { increment: 1 });
    await cluster.pass(100);
    const formatOf = ({ opened }: ManyNode): number => opened.store.format;
    expect([a, b, d, e].map(formatOf)).toEqual([2, 2, 2, 1]);
    cluster.up("serving", c);
    await cluster.pass(5000);
    expect(formatOf(c)).toBe(2);
    await cluster.run(c.restart());
    expect(formatOf(c)).toBe(2);
  });
});
