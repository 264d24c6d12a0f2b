/**
 * Writes on several nodes: who mints, what happens when the minter does not answer, what is read first. Invariants:
 *
 *   - a write gets one version, from a serving replica or else from the first healthy fallback node
 *   - writes without a context that follow each other leave one value, through whichever nodes they come
 *   - a write goes to a second minter only where the first surely has not taken it, or where two dots of it do no harm; never a conditional one
 *   - 503 is said only while nothing of the write can be anywhere; after a doubt the answer is 504
 *   - a condition is judged on what a quorum of owners holds, and succeeds only with a quorum of owners
 *   - a retry with the same Idempotency-Key is the same write on any node that can hear of the first, and acknowledges only what it has stored
 */
import { expect, test } from "bun:test";
import { valuesOf } from "../../../harness/parts/one-node.ts";
import { countRequestTimers } from "../../../support/request-timers.ts";
import { ScriptedCluster, codeOf, errorOf, every } from "../../../support/scripted-cluster.ts";

let cluster: ScriptedCluster;

function start(count: number) {
  cluster = new ScriptedCluster(count);
  return cluster.walk("k");
}

const UNLESS_THERE = { condition: { kind: "if-none-match", etags: "*" } } as const;
const isForwardTo = (node, { to, request }) => to === node && request.kind === "coordinate";

test("a write gets one version, whichever node receives it", () => {
  const nodes = start(5);
  for (const [i, node] of nodes.entries()) {
    node.put("k", `v${i}`);
    expect(cluster.minted).toBe(i + 1);
  }
  expect(nodes[0].clients.keys.counters.minted).toBe(5);
});

test("writes without a context through different nodes leave one value on every owner", () => {
  const nodes = start(5);
  for (const [i, node] of nodes.entries()) node.put("k", `v${i}`);
  cluster.pass(50);
  for (const owner of nodes.slice(0, 3)) expect(owner.stored("k")).toEqual(["v4"]);
});

test("a write with a context is coordinated by the first replica too", () => {
  const [a, b, c, d] = start(4);
  a.put("k", "1");
  for (const node of [b, c, d]) node.put("k", "3", { context: node.get("k").context });
  expect(a.clients.keys.counters.minted).toBe(4);
  expect(d.values("k")).toEqual(["3"]);
});

test("a context replaces what it covers and nothing else", () => {
  const [a, b] = start(3);
  const { context } = a.put("k", "1");
  a.put("k", "2");
  b.put("k", "3", { context });
  expect(a.values("k")).toEqual(["2", "3"]);
  const read = b.get("k");
  b.put("k", "4", { context: read.context });
  expect(a.values("k")).toEqual(["4"]);
});

test("a context that names a single write replaces it, also on an owner that has never seen it", () => {
  const [a, b] = start(3);
  a.setBucket("demo", { blindPut: "sibling" });
  a.put("k", "1");
  cluster.pass(50);
  cluster.intercept = every("merge", "lost", b);
  const { context } = a.put("k", "2");
  cluster.intercept = undefined;
  expect(b.stored("k")).toEqual(["1"]);
  b.put("k", "3", { context });
  expect(a.values("k", { level: "ALL" })).toEqual(["1", "3"]);
});

test("both sides of a partition write, and the conflict comes back as siblings", () => {
  const [a, b, c, d, e] = start(5);
  cluster.partition([a, d], [b, c, e]);
  a.put("k", "left");
  c.put("k", "right");
  cluster.heal();
  cluster.pass(1000);
  for (const node of [a, b, c, d, e]) {
    expect(node.values("k")).toEqual(["left", "right"]);
    expect(node.hinted("k")).toEqual([]);
  }
  const { context } = d.get("k");
  d.put("k", "both", { context });
  cluster.pass(50);
  for (const node of [a, b, c]) expect(node.stored("k")).toEqual(["both"]);
});

test("a replica that is syncing does not coordinate", () => {
  const [a, b] = start(3);
  cluster.syncing(a);
  a.put("k", "v");
  expect(a.clients.keys.counters.minted).toBe(0);
  expect(b.clients.keys.counters.minted).toBe(1);
  expect(a.stored("k")).toEqual(["v"]);
});

test("a syncing replica refuses a write from a node that does not know its state yet, and the next replica coordinates", () => {
  const [a, b, , d] = start(4);
  cluster.intercept = every("coordinate", 10, a);
  const write = d.begin.put("k", "v");
  cluster.pass(5);
  expect(cluster.countSent("coordinate", a)).toBe(1);
  a.beginSyncing();
  cluster.run(write);
  expect(b.clients.keys.counters.minted).toBe(1);
  expect(cluster.minted).toBe(1);
});

test("with no replica up the first healthy fallback node coordinates, and the next one keeps a hint", () => {
  const [a, b, c, d, e] = start(5);
  cluster.down(a, b, c);
  const { acks } = e.put("k", "v");
  expect(acks).toMatchObject({ n: 3, ok: 2, primary: 0, hinted: 2 });
  expect(d.clients.keys.counters.minted).toBe(1);
  expect(d.stored("k")).toEqual([]);
  expect([d.hinted("k"), e.hinted("k")]).toEqual([["v"], ["v"]]);
  expect(d.hintCount(a)).toBe(1);
});

test("a write that a fallback node coordinated reaches the replicas when they are back, as one value", () => {
  const [a, b, c, d, e] = start(5);
  cluster.down(a, b, c);
  e.put("k", "1");
  e.put("k", "2");
  cluster.up(a, b, c);
  cluster.pass(1000);
  for (const node of [a, b]) expect(node.stored("k")).toEqual(["2"]);
  expect([d.hinted("k"), e.hinted("k")]).toEqual([[], []]);
  expect(c.values("k")).toEqual(["2"]);
});

test("a fallback that has handed over does not go on under the same name", () => {
  const [a, b, c, d] = start(5);
  const owners = [a, b, c];
  cluster.down(...owners);
  d.put("k", "1", { level: "ONE" });
  cluster.up(...owners);
  cluster.down(...owners);
  d.put("k", "2", { level: "ONE" });
  cluster.up(...owners);
  // The second was blind to the first, so it may not supersede it: forgetting is not knowing.
  expect(b.values("k", { level: "ALL" })).toEqual(["1", "2"]);
  const actors = a.recordOf("k").map(({ actor }) => actor);
  expect(new Set(actors).size).toBe(2);
});

test("with too few replicas up a write is 503 at once and nothing is sent", () => {
  const [a, b, c] = start(3);
  cluster.down(b, c);
  cluster.sent.length = 0;
  expect(errorOf(() => a.put("k", "v"))).toMatchObject({
    code: "unavailable",
    message: "Cannot write: 1 replica is reachable, want 2",
  });
  expect(cluster.minted).toBe(0);
  expect(cluster.sent).toEqual([]);
});

test("forward: a coordinator that refuses the connection is passed over", () => {
  const [a, b, , d] = start(4);
  a.fault = "refused";
  const { acks } = d.put("k", "v");
  expect(acks.ok).toBe(2);
  expect(b.clients.keys.counters.minted).toBe(1);
  expect(cluster.minted).toBe(1);
});

test.each([
  "shutting-down",
  "overloaded",
  "disk-full",
  "clock-skew",
  "data-corrupt",
  "unavailable",
])("forward: a coordinator that says %s has not taken it, and the next one is asked", (code) => {
  const [a, b, , d] = start(4);
  cluster.tamper = (reply, sent) =>
    isForwardTo(a, sent) ? { kind: "failed", code, message: "no", retry: "safe", data: {} } : reply;
  d.put("k", "v");
  expect(b.clients.keys.counters.minted).toBe(1);
});

test.each(["lost", "cut", "mute", "garbage"])(
  "after a coordinator that is %s the write has one version",
  (fault) => {
    const [a, b, , d] = start(4);
    cluster.intercept = every("coordinate", fault, a);
    d.put("k", "v");
    const minted = [a, b].map(({ clients }) => clients.keys.counters.minted);
    expect(minted).toEqual(fault === "lost" ? [0, 1] : [1, 0]);
    cluster.intercept = undefined;
    cluster.pass(1000);
    expect(d.values("k", { level: "ALL" })).toEqual(["v"]);
  },
);

test.each(["cut", "mute", "lost"])(
  "a conditional write whose coordinator is %s gets HTTP 504 and goes to no other node",
  (fault) => {
    const [a, b, , d] = start(4);
    cluster.intercept = every("coordinate", fault, a);
    const error = errorOf(() => d.put("k", "v", UNLESS_THERE));
    expect(error).toMatchObject({ code: "write-indeterminate" });
    const result = fault === "cut" ? "failed" : "timeout";
    expect(error?.data["acks"]).toEqual([{ node: a.name, role: "primary", result }]);
    expect(b.clients.keys.counters.minted).toBe(0);
  },
);

test("a conditional write may take its one coordinator all of its time", () => {
  const [a, , , d] = start(4);
  cluster.intercept = every("coordinate", 800, a);
  d.put("k", "v", UNLESS_THERE);
  expect(a.clients.keys.counters.minted).toBe(1);
});

test("forward: a conditional write may go on where the first coordinator has surely not seen it", () => {
  const [a, b, , d] = start(4);
  a.fault = "refused";
  d.put("k", "v", UNLESS_THERE);
  expect(b.clients.keys.counters.minted).toBe(1);
});

test("after one coordinator that may have taken it, no later refusal makes the outcome certain", () => {
  const [a, b, c, d] = start(4);
  for (const later of ["refused", "failed"]) {
    cluster.intercept = (sent) => {
      if (sent.request.kind !== "coordinate") return undefined;
      if (sent.to === a) return "mute";
      return later === "refused" ? "refused" : undefined;
    };
    cluster.tamper = (reply, sent) =>
      isForwardTo(b, sent) || isForwardTo(c, sent)
        ? { kind: "failed", code: "overloaded", message: "no", retry: "safe", data: {} }
        : reply;
    const error = errorOf(() => d.put("k", later));
    expect(error?.code).toBe("write-indeterminate");
    cluster.intercept = undefined;
    cluster.tamper = undefined;
    expect(d.values("k")).toEqual([later]);
  }
});

test("nor do refusals of later coordinators, the node itself among them", () => {
  const [a, b, c] = start(3);
  cluster.intercept = (sent) =>
    every("coordinate", "mute", a)(sent) ?? every("notice", "lost")(sent);
  // Two clocks that agreed would be a majority.
  b.clock.step(60_000);
  c.clock.step(120_000);
  const error = errorOf(() => b.put("k", "v"));
  expect(error?.code).toBe("write-indeterminate");
  expect(cluster.minted).toBe(1);
});

test("a node that cannot assign a version forwards its own write", () => {
  const [a, b] = start(3);
  a.clock.step(60_000);
  const { context } = a.put("k", "1");
  a.put("k", "2", { context });
  expect(b.clients.keys.counters.minted).toBe(2);
});

test("forward: the deadline travels, and a write that nobody finishes in time is 504", () => {
  const [a, , , d] = start(4);
  cluster.intercept = every("coordinate", "lost");
  const startMs = cluster.nowMs;
  const error = errorOf(() => d.put("k", "v", { timeoutMs: 700 }));
  expect(error?.code).toBe("write-indeterminate");
  expect(cluster.nowMs - startMs).toBeLessThan(750);
  expect(a.clients.keys.counters.minted).toBe(0);
});

test("a refusal of the coordinator comes back as it is, data and all", () => {
  const [a, , , d] = start(4);
  a.put("k", "v");
  const { etag, context } = a.get("k");
  const error = errorOf(() => d.put("k", "w", UNLESS_THERE));
  expect(error).toMatchObject({ code: "precondition-failed", data: { etag, context } });
});

test("the response to a forwarded write is the coordinator's: context, state, acks, session", () => {
  const [a, , , d] = start(4);
  const result = d.put("k", "v", { session: "new" });
  expect(valuesOf(result.state)).toEqual(["v"]);
  expect(result.acks).toMatchObject({ n: 3, hinted: 0 });
  expect(result.acks.primary).toBeGreaterThanOrEqual(2);
  expect(result.session).not.toBe("");
  a.put("k", "w", { context: result.context });
  expect(d.values("k")).toEqual(["w"]);
});

test("DELETE without a context removes what a quorum shows, not only what the coordinator has", () => {
  const [a, b, c] = start(3);
  b.mintAlone("k", "elsewhere");
  c.mintAlone("k", "there too");
  a.delete("k", { level: "ALL" });
  cluster.pass(50);
  expect(b.values("k")).not.toContain("elsewhere");
  expect(a.stored("k")).toContain("-");
});

test("after a delete with a context a PUT with the context of its answer leaves one value", () => {
  const [a, b] = start(3);
  a.put("k", "1");
  const { context } = b.delete("k");
  expect(a.get("k").isTombstone).toBe(true);
  b.put("k", "2", { context });
  expect(a.values("k")).toEqual(["2"]);
});

test("a delete that cannot ask a quorum deletes what it reaches, where fallbacks can take it", () => {
  const [a, b, c] = start(5);
  a.put("k", "v");
  cluster.pass(50);
  cluster.down(b, c);
  a.delete("k");
  expect(a.stored("k")).toEqual(["-"]);
});

test("a delete that promises a quorum of owners is refused where none can say what there is", () => {
  const [a, b, c] = start(3);
  b.mintAlone("k", "elsewhere");
  c.mintAlone("k", "elsewhere");
  cluster.intercept = every("read", "lost");
  a.setBucket("strict", { strict: true });
  expect(codeOf(() => a.delete("k", { level: "ALL" }))).toBe("read-timeout");
  // Another replica would forward the delete, and be its second read.
  const [first] = cluster.walk("k", "strict");
  expect(codeOf(() => first.delete("k", { bucket: "strict" }))).toBe("read-timeout");
  first.delete("k", { bucket: "strict", level: "ONE" });
});

test("If-None-Match: * is judged on a quorum, not on the minter's own copy", () => {
  const [a, b, c] = start(3);
  b.mintAlone("k", "there");
  c.mintAlone("k", "there");
  expect(codeOf(() => a.put("k", "v", UNLESS_THERE))).toBe("precondition-failed");
});

test("If-Match is judged on a quorum, by the ETag of its merge", () => {
  const [a, b, c] = start(3);
  b.mintAlone("k", "1");
  const { etag } = c.get("k", { level: "ALL" });
  const condition = { kind: "if-match", etags: [etag] } as const;
  a.put("k", "2", { condition });
  expect(c.values("k")).toEqual(["2"]);
  expect(codeOf(() => c.put("k", "3", { condition }))).toBe("precondition-failed");
});

test("`*` matches a live value; a tombstone is none", () => {
  const [a, b] = start(3);
  a.put("k", "1");
  a.delete("k");
  b.put("k", "2", UNLESS_THERE);
  expect(a.values("k")).toEqual(["2"]);
});

test("a replica that has something the coordinator has not seen refuses the conditional write", () => {
  const [a, b, c] = start(3);
  cluster.intercept = every("read", "lost", c);
  c.mintAlone("k", "raced");
  a.put("k", "v", UNLESS_THERE);
  cluster.pass(50);
  expect(b.stored("k")).toEqual(["v"]);
  expect(c.stored("k")).toEqual(["raced"]);
});

test("a condition needs a quorum of owners, at ONE too", () => {
  const [a, b, c] = start(5);
  cluster.down(b, c);
  for (const level of ["ONE", "QUORUM"]) {
    const write = a.begin.put("k", "v", { level, ...UNLESS_THERE });
    expect(codeOf(() => cluster.run(write))).toBe("unavailable");
  }
  expect(cluster.minted).toBe(0);
});

test("no fallback judges a condition by its hints alone", () => {
  const [a, b, c, d] = start(5);
  a.put("k", "v");
  cluster.down(a, b, c);
  expect(codeOf(() => d.put("k", "w", UNLESS_THERE))).toBe("unavailable");
});

test("of two conditional creations at the same time at most one owner quorum says yes, or both are siblings", () => {
  const [a, b, c] = start(3);
  const writes = [a, b, c].map((node, i) => node.begin.put("k", `v${i}`, UNLESS_THERE));
  const outcomes = cluster.run(Promise.allSettled(writes));
  expect(outcomes.filter(({ status }) => status === "fulfilled").length).toBe(1);
  expect(a.values("k").length).toBe(1);
});

const RETRY = { idempotencyKey: "order-7" } as const;

test("a retry on another node is the same write", () => {
  const [a, b, c] = start(3);
  const first = a.put("k", "v", RETRY);
  for (const node of [b, c]) {
    const again = node.put("k", "v", RETRY);
    expect(again.isReplay).toBe(true);
    expect(again.context).toBe(first.context);
  }
  expect(cluster.minted).toBe(1);
});

test("a retry is the same write when the first coordinator is gone", () => {
  const [a, b, c] = start(3);
  a.put("k", "v", RETRY);
  cluster.pass(50);
  cluster.down(a);
  for (const node of [b, c]) {
    const again = node.put("k", "v", RETRY);
    expect(again.isReplay).toBe(true);
    expect(again.acks).toMatchObject({ ok: 2, primary: 2 });
  }
  expect(cluster.minted).toBe(1);
});

test("a retry is the same write where only one other owner has heard of it, and then both have the value", () => {
  const [a, b, c] = start(3);
  cluster.intercept = every("merge", "lost", b);
  a.put("k", "v", RETRY);
  expect(b.stored("k")).toEqual([]);
  cluster.intercept = undefined;
  cluster.down(a);
  const again = b.put("k", "v", RETRY);
  expect(again.isReplay).toBe(true);
  expect(again.acks.ok).toBe(2);
  expect(b.stored("k")).toEqual(["v"]);
  expect(cluster.minted).toBe(1);
  expect(c.stored("k")).toEqual(["v"]);
});

test("a retry keeps the hints that its first attempt had no need of", () => {
  const [a, b, c] = start(3);
  a.put("k", "v", RETRY);
  cluster.pass(50);
  cluster.down(c);
  expect(a.hintCount(c) + b.hintCount(c)).toBe(0);
  a.put("k", "v", RETRY);
  cluster.pass(50);
  expect(a.hintCount(c) + b.hintCount(c)).toBeGreaterThan(0);
});

test("the retry of a conditional write is not judged on its first attempt where nobody who remembers that has answered", () => {
  const [a, b, c] = start(3);
  b.fault = "lost";
  const write = { ...RETRY, ...UNLESS_THERE };
  a.put("k", "v", write);
  b.fault = undefined;
  cluster.down(a);
  cluster.intercept = every("claim", "lost");
  // It has not heard of the first attempt, and leaves the write to the next owner, who has.
  const again = b.put("k", "v", write);
  expect(again.isReplay).toBe(true);
  expect([cluster.minted, c.clients.keys.counters.replayed]).toEqual([1, 1]);
});

test("a retry with another body is 422", () => {
  const [a, b] = start(3);
  a.put("k", "v", RETRY);
  cluster.pass(50);
  expect(codeOf(() => b.put("k", "w", RETRY))).toBe("idempotency-mismatch");
});

test("with owners down the memory stands with the fallbacks, and those still stand in", () => {
  const [a, b, c, d, e] = start(5);
  cluster.down(b, c);
  const { acks } = a.put("k", "v", RETRY);
  expect(acks).toMatchObject({ primary: 1 });
  cluster.pass(50);
  expect([d.hinted("k"), e.hinted("k")]).toEqual([["v"], ["v"]]);
});

test("an owner that is slow to remember does not hold the write beyond its deadline", () => {
  const [a, b] = start(3);
  cluster.intercept = every("read", "lost", b);
  const startMs = cluster.nowMs;
  codeOf(() => a.put("k", "v", { ...RETRY, timeoutMs: 100 }));
  expect(cluster.nowMs - startMs).toBeLessThan(150);
});

test("a session's write replaces its own earlier one, whichever node coordinated that", () => {
  const [a, b] = start(3);
  cluster.syncing(a);
  cluster.intercept = every("merge", "lost", a);
  const first = b.put("k", "1", { session: "new" });
  cluster.serving(a);
  expect(a.stored("k")).toEqual([]);
  a.put("k", "2", { session: first.session });
  expect(b.values("k")).toEqual(["2"]);
});

test("a session's write replaces its own earlier one where one owner alone has that", () => {
  const [a, b, c] = start(3);
  cluster.intercept = ({ request, to }) =>
    request.kind === "merge" || isForwardTo(a, { to, request }) ? "lost" : undefined;
  const first = c.put("k", "1", { session: "new", level: "ONE" });
  const holder = [a, b, c].find((node) => node.stored("k").length === 1);
  cluster.intercept = undefined;
  a.put("k", "2", { session: first.session });
  cluster.pass(1000);
  expect(holder.name).not.toBe(a.name);
  expect(a.values("k", { level: "ALL" })).toEqual(["2"]);
});

test("too many siblings refuse the client's write with context and count, on any node", () => {
  const [a, , , d] = start(4);
  a.setBucket("demo", { blindPut: "sibling", siblingsMax: 2 });
  for (const value of ["1", "2"]) d.put("k", value);
  const error = errorOf(() => d.put("k", "3"));
  expect(error).toMatchObject({ code: "too-many-siblings", data: { siblings: 2 } });
});

test("a replica whose clock has jumped does not coordinate; the next one does", () => {
  const [a, b, , d] = start(4);
  a.clock.step(60_000);
  d.put("k", "v");
  expect(b.clients.keys.counters.minted).toBe(1);
});

test("in lww a later write wins over one stamped ahead, and both converge", () => {
  const [a, b, c] = start(3);
  a.setBucket("demo", { conflicts: "lww" });
  b.clock.step(400);
  b.mintAlone("k", "ahead");
  a.get("k", { level: "ALL" });
  a.put("k", "later");
  cluster.pass(50);
  for (const node of [a, b, c]) expect(node.stored("k")).toEqual(["later"]);
});

test("a write leaves no timer behind, acknowledged or not", () => {
  const [a, b, c] = start(3);
  cluster.pass(50);
  const timers = countRequestTimers(a.clock);
  a.put("k", "v");
  codeOf(() => a.put("k", "v", { ...UNLESS_THERE, timeoutMs: 100 }));
  b.fault = "lost";
  c.fault = "mute";
  codeOf(() => a.put("k", "w", { timeoutMs: 100 }));
  cluster.pass(600);
  expect(timers.pending).toBe(0);
  expect(timers.set).toBeGreaterThan(0);
});

test("stopping waits for the write that is under way", () => {
  const [a, b, c] = start(3);
  for (const node of [b, c]) node.fault = 50;
  const write = a.begin.put("k", "v");
  cluster.pass(5);
  let isStopped = false;
  const stopped = a.clients.stop().then(() => (isStopped = true));
  cluster.pass(5);
  expect(isStopped).toBe(false);
  expect(cluster.run(write).acks.ok).toBeGreaterThanOrEqual(2);
  cluster.run(stopped);
});

test("properties that are set while the first write into a bucket is under way stay", () => {
  start(3);
  const [a] = cluster.walk("k", "new");
  cluster.intercept = every("read", 50);
  const writing = a.begin.put("k", "v", { bucket: "new", ...UNLESS_THERE });
  cluster.pass(10);
  a.setBucket("new", { ttl: 60 });
  cluster.run(writing);
  expect(a.clients.buckets.properties("new").ttl).toBe(60);
});
