/**
 * Quorum reads on several nodes. Invariants:
 *
 *   - what a read at a quorum has shown, the next one shows too: before the answer a quorum holds at least that
 *   - counted are: any state of a serving owner, its absence included; a value, never an absence, of a fallback for an owner that is down; of a
 *     syncing owner a value joins the merge and counts for nothing
 *   - "absent" is said only where enough serving owners say so; else 503 `absence-unproven`
 *   - a reply that cannot be read, says nothing, or comes from damage is a failure and never a vote
 *   - a session is never shown less than it has seen
 *   - an answer leaves nothing behind: no timer, no rejection that nobody hears; replies that come late still mend who lags
 */
import { expect, test } from "bun:test";
import { CorruptionError } from "../../../../src/base/errors.ts";
import { valuesOf } from "../../../harness/parts/one-node.ts";
import { countRequestTimers } from "../../../support/request-timers.ts";
import { ScriptedCluster, codeOf, errorOf, every } from "../../../support/scripted-cluster.ts";

let cluster: ScriptedCluster;

function start(count: number) {
  cluster = new ScriptedCluster(count);
  return cluster.walk("k");
}

const GARBAGE = new Uint8Array([9, 9, 9]);

test("any node answers, owner or not, what a quorum holds", () => {
  const nodes = start(5);
  nodes[4].put("k", "v");
  for (const node of nodes) expect(node.values("k")).toEqual(["v"]);
});

test("X-Replies counts owners that answered", () => {
  const [a] = start(3);
  a.put("k", "v");
  expect(a.get("k").replies).toMatchObject({ n: 3, ok: 2, primary: 2 });
  expect(a.get("k", { level: "ALL" }).replies).toMatchObject({ n: 3, ok: 3, primary: 3 });
  expect(a.get("k", { level: "ONE" }).replies).toMatchObject({ n: 3, ok: 1, primary: 1 });
});

test("replies that differ are written back to a quorum before the answer", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "seen");
  const result = a.get("k");
  expect(valuesOf(result)).toEqual(["seen"]);
  expect(result.readRepair).toBe("done");
  const holders = [a, b, c].filter((node) => node.stored("k").length === 1);
  expect(holders.length).toBeGreaterThanOrEqual(2);
  for (const node of [b, c]) expect(node.values("k")).toEqual(["seen"]);
});

test("the acknowledgements of the write-back may come from any owner, not only the one that lagged", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "seen");
  cluster.intercept = every("merge", "lost", b);
  const result = a.get("k");
  expect(result.readRepair).toBe("done");
  expect(c.stored("k")).toEqual(["seen"]);
});

test("a write-back that no quorum takes is 503 at a named level and X-Read-Repair: incomplete at r=", () => {
  const [a] = start(3);
  a.mintAlone("k", "seen");
  cluster.intercept = every("merge", "lost");
  expect(codeOf(() => a.get("k"))).toBe("unavailable");
  const result = a.get("k", { level: "r=2" });
  expect(result.readRepair).toBe("incomplete");
  expect(valuesOf(result)).toEqual(["seen"]);
});

test("the write-back does not outlive the deadline of the read", () => {
  const [a] = start(3);
  a.mintAlone("k", "seen");
  cluster.intercept = every("merge", "lost");
  const startMs = cluster.nowMs;
  const result = a.get("k", { level: "r=2", timeoutMs: 100 });
  expect(result.readRepair).toBe("incomplete");
  expect(cluster.nowMs - startMs).toBeLessThan(150);
});

test("an owner that cannot be reached does not make a read fail while a quorum can be brought up to date", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "seen");
  cluster.down(b);
  expect(a.values("k")).toEqual(["seen"]);
  expect(c.stored("k")).toEqual(["seen"]);
});

test("with owners down the write-back goes to their fallbacks, as a hint", () => {
  const [a, b, c, d] = start(5);
  cluster.down(b, c);
  a.put("k", "old");
  a.mintAlone("k", "new");
  expect(a.values("k")).toEqual(["new"]);
  expect(d.hinted("k")).toEqual(["new"]);
  expect(d.stored("k")).toEqual([]);
});

test("siblings on two owners are merged on a quorum, and equal ones are not written again", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "left");
  b.mintAlone("k", "right");
  expect(c.values("k", { level: "ALL" })).toEqual(["left", "right"]);
  const merges = cluster.countSent("merge");
  expect(a.get("k").readRepair).toBe("");
  cluster.pass(50);
  expect(cluster.countSent("merge")).toBe(merges);
});

test("at R=1 nothing is written back while somebody waits", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "seen");
  cluster.intercept = every("merge", "lost");
  expect(a.values("k", { level: "ONE" })).toEqual(["seen"]);
  expect(b.values("k", { level: "ONE" })).toEqual([]);
  expect(c.stored("k")).toEqual([]);
});

test("after the answer the owners that lag are mended, those that were not asked included", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "seen");
  b.get("k");
  cluster.pass(50);
  for (const node of [a, b, c]) expect(node.stored("k")).toEqual(["seen"]);
});

test("a reply that comes after the answer still mends its sender", () => {
  const [a, b, c] = start(3);
  cluster.intercept = every("merge", "lost", c);
  a.put("k", "v");
  cluster.intercept = every("read", 60, c);
  a.latencies.set(c.id, { mean: 0, p95: 1 });
  a.latencies.set(b.id, { mean: 1, p95: 1 });
  expect(a.values("k")).toEqual(["v"]);
  expect(c.stored("k")).toEqual([]);
  cluster.pass(100);
  expect(c.stored("k")).toEqual(["v"]);
});

test("what a late reply adds reaches the others too", () => {
  const [a, b, c] = start(3);
  c.mintAlone("k", "only here");
  cluster.intercept = every("read", 60, c);
  a.latencies.set(c.id, { mean: 0, p95: 1 });
  a.latencies.set(b.id, { mean: 1, p95: 1 });
  expect(a.values("k")).toEqual([]);
  cluster.pass(100);
  expect(a.stored("k")).toEqual(["only here"]);
});

test("serving owners prove an absence", () => {
  const [, b] = start(3);
  const result = b.get("k");
  expect(valuesOf(result)).toEqual([]);
  expect(result.etag).toBe("");
});

test("absences of syncing owners prove nothing: 503 absence-unproven", () => {
  const [a, b, c] = start(3);
  cluster.syncing(b, c);
  expect(codeOf(() => a.get("k"))).toBe("absence-unproven");
});

test("a syncing owner does not answer for itself, not even at R=1", () => {
  const [a, b] = start(3);
  b.put("k", "v");
  cluster.pass(50);
  cluster.syncing(a);
  const result = a.get("k", { level: "ONE" });
  expect(valuesOf(result)).toEqual(["v"]);
  expect(cluster.countSent("read")).toBeGreaterThan(0);
});

test("the value of a syncing owner joins the merge and counts for nothing", () => {
  const [a, b, c] = start(3);
  cluster.syncing(a);
  a.mintAlone("k", "mine");
  const result = a.get("k");
  expect(result.replies).toMatchObject({ ok: 2, primary: 2 });
  cluster.down(c);
  const error = errorOf(() => a.get("k"));
  expect(error?.code).toBe("unavailable");
  expect(b.stored("k").length).toBeLessThan(2);
});

test("an owner knows first that it is syncing; what its peers still believe does not count", () => {
  const [a, b, c] = start(3);
  cluster.intercept = every("read", 10);
  const read = a.begin.get("k");
  cluster.pass(5);
  expect(cluster.countSent("read", b)).toBe(1);
  for (const node of [b, c]) node.beginSyncing();
  expect(codeOf(() => cluster.run(read))).toBe("absence-unproven");
});

test("with an owner down its fallback counts, by what was hinted to it", () => {
  const [a, b, c, d] = start(5);
  cluster.down(b, c);
  a.put("k", "v");
  expect(d.hinted("k")).toEqual(["v"]);
  const result = d.get("k");
  expect(valuesOf(result)).toEqual(["v"]);
  expect(result.replies).toMatchObject({ ok: 2, primary: 1 });
});

test("fallbacks do not count for pr, sloppy=?0, ALL", () => {
  const [a, b, c] = start(5);
  cluster.down(b, c);
  a.put("k", "v");
  for (const level of ["r=2, pr=2", "r=2, sloppy=?0", "ALL"])
    expect(codeOf(() => a.get("k", { level }))).toBe("unavailable");
});

test("a fallback without a hint proves no absence", () => {
  const [a, b, c] = start(5);
  cluster.down(b, c);
  expect(codeOf(() => a.get("k"))).toBe("absence-unproven");
});

test("too few reachable owners are 503 at once, and nothing is asked", () => {
  const [a, b, c] = start(3);
  cluster.down(b, c);
  expect(codeOf(() => a.get("k"))).toBe("unavailable");
  expect(cluster.countSent("read")).toBe(0);
});

test("a peer that never answers costs a hedge, not the read", () => {
  const [a, b, c] = start(3);
  a.put("k", "v");
  cluster.pass(50);
  b.fault = "lost";
  a.latencies.set(b.id, { mean: 0, p95: 20 });
  a.latencies.set(c.id, { mean: 1, p95: 20 });
  const startMs = cluster.nowMs;
  expect(a.values("k")).toEqual(["v"]);
  expect(cluster.nowMs - startMs).toBeLessThan(60);
});

test("two that never answer are 504 read-timeout", () => {
  const [a, b, c] = start(3);
  for (const node of [b, c]) node.fault = "lost";
  const startMs = cluster.nowMs;
  const { code, message } = errorOf(() => a.get("k"));
  expect(code).toBe("read-timeout");
  // The read ends with `replica-timeout`, long before its own.
  const [, waitedMs] = /1 of 2 required replicas responded within (\d+) ms/.exec(message)!;
  expect(Number(waitedMs)).toBeCloseTo(cluster.nowMs - startMs, -1);
});

test("a hedge goes out after the slowest peer's p95 and never before 5 ms", () => {
  const [a, b, c] = start(3);
  a.put("k", "v");
  cluster.pass(50);
  cluster.sent.length = 0;
  b.fault = 200;
  a.latencies.set(b.id, { mean: 0, p95: 80 });
  a.latencies.set(c.id, { mean: 1, p95: 1 });
  const read = a.begin.get("k");
  cluster.pass(70);
  expect(cluster.countSent("read", c)).toBe(0);
  cluster.pass(30);
  expect(cluster.countSent("read", c)).toBe(1);
  expect(cluster.run(read).replies.ok).toBe(2);
});

test("hedges have a budget", () => {
  const [a, b, c] = start(3);
  a.put("k", "v");
  cluster.pass(50);
  cluster.sent.length = 0;
  b.fault = "lost";
  a.latencies.set(b.id, { mean: 0, p95: 1 });
  a.latencies.set(c.id, { mean: 1, p95: 1 });
  const reads = Array.from({ length: 50 }, () => a.begin.get("k"));
  cluster.pass(30);
  expect(cluster.countSent("read", c)).toBeLessThan(20);
  for (const read of reads) cluster.run(read);
});

test("the own copy first, then the quickest serving owner", () => {
  const [a, b, c] = start(3);
  a.latencies.set(b.id, { mean: 9, p95: 9 });
  a.latencies.set(c.id, { mean: 2, p95: 9 });
  a.get("k");
  expect(cluster.sent.map(({ to }) => to.name)).toEqual([c.name]);
});

test("a reply that is no message is a failure, and the next owner is asked", () => {
  const [a, b] = start(3);
  a.put("k", "v");
  cluster.pass(50);
  b.fault = "garbage";
  expect(a.values("k")).toEqual(["v"]);
});

test.each(["present", "same"])(
  "garbage in a reply that is well formed (%s) is no vote",
  (state) => {
    const [a, b, , d] = start(4);
    a.put("k", "v");
    cluster.pass(50);
    cluster.tamper = (reply, { to }) =>
      reply.kind !== "record" || to !== a
        ? reply
        : { ...reply, state, record: state === "present" ? GARBAGE : new Uint8Array(0) };
    d.latencies.set(b.id, { mean: 1, p95: 1 });
    for (const level of ["ONE", "QUORUM"]) {
      const result = d.get("k", { level });
      expect(valuesOf(result)).toEqual(["v"]);
      expect(result.replies.ok).toBe(level === "ONE" ? 1 : 2);
    }
  },
);

test("a reply of the wrong kind is no vote", () => {
  const [a, b] = start(3);
  a.put("k", "v");
  cluster.pass(50);
  cluster.tamper = (reply, { to }) => (to === b ? { kind: "stored", isDurable: true } : reply);
  expect(a.values("k")).toEqual(["v"]);
});

test.each(["ONE", "QUORUM"])(
  "a damaged copy is answered for by the other owners, at %s",
  (level) => {
    const [a, b] = start(3);
    a.put("k", "v");
    cluster.pass(50);
    const get = a.store.get.bind(a.store);
    a.store.get = (key) => {
      if (key[2] !== 0) throw new CorruptionError("Cannot read block", "000001.sst", 0);
      return get(key);
    };
    expect(a.values("k", { level })).toEqual(["v"]);
    expect(b.values("k", { level })).toEqual(["v"]);
  },
);

test("a session reads its own write on any node, at R=1 and W=1", () => {
  const [a, b, c] = start(3);
  cluster.intercept = every("merge", "lost");
  const { session } = a.put("k", "mine", { level: "ONE", session: "new" });
  for (const node of [b, c]) {
    const result = node.get("k", { level: "ONE", session });
    expect(valuesOf(result)).toEqual(["mine"]);
  }
});

test("what a session has seen and nobody reachable has is 503 session-unsatisfied", () => {
  const [a, b] = start(3);
  cluster.intercept = every("merge", "lost");
  const { session } = a.put("k", "mine", { level: "ONE", session: "new" });
  cluster.down(a);
  expect(codeOf(() => b.get("k", { level: "ONE", session }))).toBe("session-unsatisfied");
});

test("a read at ONE in a session ignores the values of a syncing replica, which may have been deleted", () => {
  const [a, b, c] = start(3);
  const { session } = a.put("k", "mine", { level: "ALL", session: "new" });
  a.mintAlone("k", "restored");
  // The reader believes that all replicas are syncing, so it asks the first one first.
  cluster.syncing(a, b, c);
  for (const node of [a, c]) cluster.sim.world.network.filter(b.name, node.name, "datagrams");
  b.isHeldSyncing = false;
  cluster.until("one replica serves", () => b.local.view.isServing(b.id));
  expect(a.local.view.isServing(b.id)).toBe(false);
  expect(a.values("k", { level: "ONE", session })).toEqual(["mine"]);
});

test("a session that has read a value never reads an older state", () => {
  const [a, b, c] = start(3);
  a.put("k", "old");
  cluster.pass(50);
  c.mintAlone("k", "new");
  const { session } = c.get("k", { level: "ONE", session: "new" });
  for (const node of [a, b])
    expect(valuesOf(node.get("k", { level: "ONE", session }))).toEqual(["new"]);
});

test("the floor of a session that has forgotten keys asks for a quorum of owners", () => {
  const [a, b, c] = start(5);
  let session = "new";
  for (let i = 0; i < 66; i++) session = a.put(`k${i}`, "v", { session }).session;
  const result = a.get("k", { level: "ONE", session });
  expect(result.replies).toMatchObject({ ok: 2, primary: 2 });
  cluster.down(b, c);
  expect(codeOf(() => a.get("k", { level: "ONE", session }))).toBe("unavailable");
});

test("one value under two dots is one sibling to the reader", () => {
  const [a, b] = start(3);
  a.mintAlone("k", "twice");
  b.mintAlone("k", "twice");
  expect(a.values("k", { level: "ALL" })).toEqual(["twice"]);
  expect(a.stored("k").length).toBe(2);
});

test("a deletion on one side and a value on the other are both shown", () => {
  const [a, b] = start(3);
  a.mintAlone("k", "", { kind: "delete" });
  b.mintAlone("k", "v");
  expect(a.values("k", { level: "ALL" })).toEqual(["-", "v"]);
});

test("in lww the merge of a read keeps the latest and says what it dropped; all owners come to the same", () => {
  const [a, b, c] = start(3);
  a.setBucket("demo", { conflicts: "lww" });
  b.mintAlone("k", "earlier");
  cluster.pass(10);
  a.mintAlone("k", "later");
  expect(c.values("k", { level: "ALL" })).toEqual(["later"]);
  cluster.pass(50);
  for (const node of [a, b, c]) expect(node.stored("k")).toEqual(["later"]);
});

test("an equal state travels as a digest", () => {
  const [a] = start(3);
  a.put("k", "v".repeat(10_000));
  cluster.pass(50);
  let replied = "";
  cluster.tamper = (reply) => {
    if (reply.kind === "record") replied = reply.state;
    return reply;
  };
  a.get("k");
  expect(replied).toBe("same");
});

test("a read leaves no timer behind, whether it is answered, refused or late", () => {
  const [a, b, c] = start(3);
  cluster.pass(50);
  const timers = countRequestTimers(a.clock);
  a.latencies.set(b.id, { mean: 0, p95: 5000 });
  a.get("k");
  cluster.pass(30);
  expect(timers.pending).toBe(0);
  a.latencies.clear();
  b.fault = "lost";
  a.get("k");
  c.fault = "lost";
  codeOf(() => a.get("k", { timeoutMs: 100 }));
  cluster.pass(600);
  expect(timers.pending).toBe(0);
  expect(timers.set).toBeGreaterThan(0);
});

test("replies in every order and number lead to one state, and reads agree", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "1");
  b.mintAlone("k", "2");
  c.mintAlone("k", "3");
  const shown = cluster.run(Promise.all([a, b, c].map((node) => node.begin.get("k"))));
  for (const result of shown) expect(valuesOf(result).length).toBeGreaterThanOrEqual(2);
  a.values("k", { level: "ALL" });
  cluster.pass(50);
  for (const node of [a, b, c]) expect(node.stored("k")).toEqual(["1", "2", "3"]);
});

test("what comes while a read writes back is not shown: a quorum does not have it", () => {
  const [a, b, c] = start(3);
  a.mintAlone("k", "seen");
  c.mintAlone("k", "late");
  // The read of `b` is slow, so `c` is asked as well, and answers before the copies are written.
  cluster.intercept = ({ to, request }) => {
    if (request.kind === "read") return to === b ? 20 : 30;
    return request.kind === "merge" ? 50 : undefined;
  };
  const result = a.get("k");
  expect([valuesOf(result), result.readRepair]).toEqual([["seen"], "done"]);
});

test("EACH_QUORUM of a linked bucket says as much of a key as other levels", () => {
  const [a] = start(3);
  a.parts.links.bring = async () => undefined;
  a.setBucket("pay", { links: ["http://other:1"] });
  a.put("k", "v", { bucket: "pay" });
  const { etag, context } = a.get("k", { bucket: "pay" });
  const each = a.get("k", { bucket: "pay", level: "EACH_QUORUM" });
  expect([each.etag, each.context, each.freshness]).toEqual([etag, context, -1]);
});
