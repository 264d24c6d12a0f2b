/**
 * One write to its replicas. Invariants:
 *
 *   - an owner that is down has its share kept: by the next healthy fallback where the level is sloppy, else by a hint in the write's own batch
 *   - a refused connection is down; slowness, a lost link, overload are not, and make no hint: the key is noted and sent again
 *   - acknowledged is what is on that node's disk: a hint counts when it is durable, and only at a sloppy level; ALL and pw count owners only
 *   - X-Acks says who has it; a 504 names everybody who was asked
 *   - W does not wait for the slowest, and the answer does not stop what is under way
 *   - an import is merged by the owners, minted by nobody, and acknowledged by a quorum
 */
import { expect, spyOn, test } from "bun:test";
import { recordToJson } from "../../../../src/causality/record-json.ts";
import { STEADY_AFTER_MS } from "../../../../src/cluster/local/node/steadiness.ts";
import { utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { HutchError } from "../../../../src/base/errors.ts";
import { hintKey } from "../../../../src/cluster/local/hints/hint-format.ts";
import {
  ScriptedCluster,
  type ScriptedNode,
  codeOf,
  errorOf,
  every,
} from "../../../support/scripted-cluster.ts";

let cluster: ScriptedCluster;

function start(count: number, flags = {}) {
  cluster = new ScriptedCluster(count, { flags });
  return cluster.walk("k");
}

/** A blind put at the first replica then reads no quorum first. */
function startSteady(count: number) {
  const nodes = start(count);
  cluster.pass(STEADY_AFTER_MS + 1000);
  return nodes;
}

function refuseBatches({ store }: ScriptedNode): void {
  const error = new HutchError("disk-full", "Cannot write: the disk is full", { retry: "safe" });
  store.apply = () => Promise.reject(error);
}

test("of three nodes one is down, and its share is a hint in the write's own batch", () => {
  const [a, b, c] = start(3);
  a.put("first", "v");
  cluster.pass(50);
  cluster.down(c);
  const apply = spyOn(a.store, "apply");
  const { acks } = a.put("k", "v");
  expect(acks).toEqual({ n: 3, ok: 2, primary: 2, hinted: 1, durable: 2 });
  const { internalKey } = cluster.address("k");
  expect(apply.mock.calls.map(([batch]) => batch.keys)).toEqual([
    expect.arrayContaining([internalKey, hintKey(c.id, internalKey)]),
  ]);
  expect([a.hintCount(c), b.hintCount(c)]).toEqual([1, 0]);
});

test("of five nodes two owners are down, and two fallbacks acknowledge for them", () => {
  const [a, b, c, d, e] = start(5);
  cluster.down(b, c);
  const { acks } = a.put("k", "v");
  expect(acks).toMatchObject({ n: 3, primary: 1 });
  expect(acks.ok).toBeGreaterThanOrEqual(2);
  cluster.pass(50);
  expect([d.hintCount(b), e.hintCount(c)]).toEqual([1, 1]);
  expect([d.stored("k"), e.stored("k")]).toEqual([[], []]);
});

test("hints reach the owner when it is back, and are gone then", () => {
  const [a, b, c, d] = start(5);
  cluster.down(b, c);
  a.put("k", "v");
  cluster.up(b, c);
  for (const node of [b, c]) expect(node.stored("k")).toEqual(["v"]);
  expect(d.hintCount(b)).toBe(0);
});

test("an owner that refuses the connection is down before gossip knows: a fallback takes its share", () => {
  const [a, b, , d] = start(5);
  b.fault = "refused";
  const { acks } = a.put("k", "v", { level: "w=3" });
  expect(acks).toMatchObject({ ok: 3, primary: 2, hinted: 1 });
  expect(d.hintCount(b)).toBe(1);
});

test("with nobody to stand in, the refused owner's share is a hint of our own", () => {
  const [a, b] = start(3);
  b.fault = "refused";
  a.put("k", "v");
  cluster.pass(50);
  expect(a.hintCount(b)).toBe(1);
});

test.each(["lost", "mute", "cut", "garbage"])(
  "an owner that is up and %s gets no hint; its key is noted and sent again",
  (fault) => {
    const [a, b, , d, e] = start(5, { hintReplayDelayMs: "1s" });
    b.fault = fault;
    const { acks } = a.put("k", "v");
    expect(acks.ok).toBe(2);
    cluster.pass(600);
    expect([a, d, e].map((node) => node.hintCount(b))).toEqual([0, 0, 0]);
    expect(a.handoff.deliveries.counters.unacknowledged).toBe(1);
    b.fault = undefined;
    cluster.pass(2000);
    expect(b.stored("k")).toEqual(["v"]);
  },
);

test("an owner that says it is overloaded gets no hint", () => {
  const [a, b, , d] = start(5);
  cluster.tamper = (reply, { to, request }) =>
    to === b && request.kind === "merge"
      ? { kind: "failed", code: "overloaded", message: "busy", retry: "safe", data: {} }
      : reply;
  a.put("k", "v");
  cluster.pass(50);
  expect(d.hintCount(b)).toBe(0);
  expect(a.handoff.deliveries.counters.unacknowledged).toBe(1);
});

test.each(["disk-full", "shutting-down", "not-owner"])(
  "an owner that says %s cannot take it for a while: a fallback does",
  (code) => {
    const [a, b, , d] = start(5);
    cluster.tamper = (reply, { to, request }) =>
      to === b && request.kind === "merge"
        ? { kind: "failed", code, message: "no", retry: "safe", data: {} }
        : reply;
    const { acks } = a.put("k", "v", { level: "w=3" });
    expect(acks).toMatchObject({ ok: 3, primary: 2, hinted: 1 });
    expect(d.hintCount(b)).toBe(1);
  },
);

test("a hint that its keeper cannot store is no acknowledgement; the next fallback is asked", () => {
  const [a, b, , d, e] = start(5);
  cluster.down(b);
  d.hints.add = () => Promise.reject(new HutchError("disk-full", "Cannot keep a hint"));
  const { acks } = a.put("k", "v", { level: "w=3" });
  expect(acks).toMatchObject({ ok: 3, primary: 2, hinted: 1 });
  expect(e.hintCount(b)).toBe(1);
});

test("fewer than W owners, strict: 503 and nothing is written", () => {
  const [a, b, c, d, e] = start(5);
  cluster.down(b, c);
  for (const level of ["w=2, sloppy=?0", "ALL", "pw=2"])
    expect(codeOf(() => a.put("k", "v", { level }))).toBe("unavailable");
  a.setBucket("strict", { strict: true });
  expect(codeOf(() => a.put("k", "v", { bucket: "strict" }))).toBe("unavailable");
  expect([a, d, e].map((node) => node.stored("k"))).toEqual([[], [], []]);
  expect(cluster.countSent("merge")).toBe(0);
});

test("fewer than W owners, sloppy: acknowledged, and the answer says how many are hints", () => {
  const [a, b, c] = start(5);
  cluster.down(b, c);
  const { acks } = a.put("k", "v", { level: "w=3" });
  expect(acks).toEqual({ n: 3, ok: 3, primary: 1, hinted: 2, durable: 3 });
});

test("a strict write counts owners only, and still keeps a hint for one that is down", () => {
  const [a, b, c, d] = start(5);
  cluster.down(c);
  const { acks } = a.put("k", "v", { level: "w=2, sloppy=?0" });
  expect(acks).toMatchObject({ ok: 2, primary: 2, hinted: 1 });
  expect([a.hintCount(c), b.hintCount(c), d.hintCount(c)]).toEqual([1, 0, 0]);
});

test("too few acknowledgements are 504, with everybody who was asked and what came of it", () => {
  const [a, b, c] = start(3);
  b.fault = "lost";
  c.fault = "cut";
  const error = errorOf(() => a.put("k", "v", { timeoutMs: 300 }));
  expect(error).toMatchObject({
    code: "write-indeterminate",
    retry: "safe-with-idempotency-key",
    data: {
      required: 2,
      acks: [
        { node: a.name, role: "primary", result: "ok" },
        { node: b.name, role: "primary", result: "timeout" },
        { node: c.name, role: "primary", result: "failed" },
      ],
    },
    message: "1 of 2 required acknowledgements within 300 ms",
  });
  expect(a.stored("k")).toEqual(["v"]);
});

test("when the last hope has failed nobody waits for the deadline", () => {
  const [a, b, c] = startSteady(3);
  for (const node of [b, c]) node.fault = "cut";
  const startMs = cluster.nowMs;
  const error = errorOf(() => a.put("k", "v"));
  expect(cluster.nowMs - startMs).toBeLessThan(50);
  // Nor does it say that somebody was waited for.
  expect([error?.code, error?.message]).toEqual([
    "write-indeterminate",
    `1 of 2 required acknowledgements: ${b.name}, ${c.name} failed`,
  ]);
});

test("one replica is waited for its share of the time, and asked again while its answer is needed", () => {
  const [a, b, c] = startSteady(3);
  for (const node of [b, c]) node.fault = "lost";
  const startMs = cluster.nowMs;
  expect(codeOf(() => a.put("k", "v"))).toBe("write-indeterminate");
  expect(cluster.countSent("merge", b)).toBeGreaterThanOrEqual(3);
  expect(cluster.nowMs - startMs).toBeLessThanOrEqual(2050);
});

test("owners that are silent, and then known to be down, are stood in for before the write fails", () => {
  const [minter, second, third, fourth, fifth] = start(5);
  for (const node of [second, third]) node.fault = "lost";
  const [write, deadlineMs] = [minter.begin.put("k", "v"), cluster.nowMs + 2000];
  cluster.pass(700);
  cluster.down(second, third);
  const { acks } = cluster.run(write);
  // The retry at the owners would have lasted until the deadline.
  expect(cluster.nowMs).toBeLessThan(deadlineMs - 100);
  expect(acks.ok).toBeGreaterThanOrEqual(2);
  expect([...fourth.hinted("k"), ...fifth.hinted("k")]).toContain("v");
});

test("W does not wait for the slowest, which gets the write all the same", () => {
  const [a, b] = start(3);
  b.fault = 200;
  const startMs = cluster.nowMs;
  a.put("k", "v");
  expect(cluster.nowMs - startMs).toBeLessThan(50);
  expect(b.stored("k")).toEqual([]);
  cluster.pass(300);
  expect(b.stored("k")).toEqual(["v"]);
});

test("ONE is answered by the own copy, and goes to the others all the same", () => {
  const [a, b, c] = start(3);
  const { acks } = a.put("k", "v", { level: "ONE" });
  expect(acks.ok).toBeGreaterThanOrEqual(1);
  cluster.pass(50);
  for (const node of [b, c]) expect(node.stored("k")).toEqual(["v"]);
});

test("durable counts disks; where fsync is left to the system it is 0 and dw is refused", () => {
  const [a] = start(3, { fsync: "os" });
  const { acks } = a.put("k", "v", { level: "ALL" });
  expect(acks).toMatchObject({ ok: 3, durable: 0 });
  expect(codeOf(() => a.put("k", "v", { level: "dw=1" }))).toBe("unavailable");
});

test("the coordinator's own disk fails: the others' acknowledgements count, and without them the outcome is open", () => {
  const [a, b, c] = start(3);
  refuseBatches(a);
  const { acks } = a.put("k", "v");
  expect(acks).toMatchObject({ ok: 2, primary: 2 });
  for (const node of [b, c]) node.fault = "lost";
  expect(codeOf(() => a.put("k", "w"))).toBe("write-indeterminate");
});

test("hints in a batch that the disk takes back are not counted as held", () => {
  const [a, b, c] = start(3);
  cluster.down(c);
  refuseBatches(a);
  b.fault = "lost";
  codeOf(() => a.put("k", "v"));
  expect(a.hintCount(c)).toBe(0);
});

test("nor are those in a batch that finds no room for a new segment of the log", () => {
  const [a, , c] = start(3);
  cluster.down(c);
  a.disk.faults.quotaBytes = 1;
  codeOf(() => a.put("k", "v".repeat(70_000)));
  expect(a.hintCount(c)).toBe(0);
});

test("a fallback node that coordinates and may keep no hint has nothing to acknowledge with: 503", () => {
  const [a, b, c, d] = start(4, { hintWindowMs: "1s" });
  cluster.down(a, b, c);
  d.put("k", "v", { level: "ONE" });
  cluster.pass(2000);
  expect(codeOf(() => d.put("k", "w", { level: "ONE" }))).toBe("unavailable");
  expect(d.hinted("k")).toEqual(["v"]);
});

test("the same write ten times in any order is one value with one dot", () => {
  const [a, b] = start(3);
  cluster.intercept = every("merge", "lost", b);
  a.put("k", "1");
  a.put("k", "2");
  const merges = cluster.sent.filter(({ to, request }) => to === b && request.kind === "merge");
  cluster.intercept = undefined;
  for (let i = 0; i < 10; i++)
    for (const { request } of i % 2 === 0 ? merges.toReversed() : merges)
      expect(b.ask(request, a)).toMatchObject({ kind: "stored" });
  expect(b.recordOf("k")).toEqual(a.recordOf("k"));
  expect(b.stored("k")).toEqual(["2"]);
});

function exported(from: ScriptedNode, key: string) {
  const entries = from.clients.listings.export("demo", new Uint8Array(0));
  return cluster.run(Array.fromAsync(entries)).find((entry) => utf8Text(entry.key) === key);
}

test("import: any node sends the state to the replicas, idempotently and without a new version", () => {
  const [a] = start(5);
  a.put("k", "v");
  cluster.pass(50);
  const entry = exported(a, "k");
  const [owner, , , stranger] = cluster.walk("k", "copy");
  for (const node of [stranger, stranger, owner])
    cluster.run(node.clients.keys.importMerge("copy", entry));
  cluster.pass(50);
  for (const node of cluster.walk("k", "copy").slice(0, 3))
    expect(recordToJson(node.recordOf("k", "copy"))).toEqual(recordToJson(a.recordOf("k")));
  expect(stranger.stored("k", "copy")).toEqual([]);
  expect(cluster.minted).toBe(1);
});

test("import: with owners down a quorum of owners and fallbacks takes it, else it is 503", () => {
  const [a, b, c, d, e] = start(5);
  a.put("k", "v");
  cluster.pass(50);
  const entry = exported(a, "k");
  cluster.down(b, c);
  for (const node of [a, d, e]) cluster.run(node.clients.keys.importMerge("demo", entry));
  cluster.pass(50);
  expect(d.hintCount(b) + e.hintCount(b)).toBeGreaterThan(0);
  cluster.down(d, e);
  expect(codeOf(() => cluster.run(a.clients.keys.importMerge("demo", entry)))).toBe("unavailable");
});

test("a queue that is full for a while delays a write and does not fail it, forwarded or not, nor a read", () => {
  const [a, b, c, d] = start(4);
  let isFull = true;
  cluster.intercept = () => (isFull ? "full" : undefined);
  const writes = [a.begin.put("k", "own"), d.begin.put("j", "forwarded")];
  const read = b.begin.get("k");
  cluster.pass(300);
  isFull = false;
  const results = cluster.run(Promise.all(writes));
  expect(results.map(({ acks }) => acks.ok >= 2)).toEqual([true, true]);
  cluster.run(read);
  expect(c.values("k")).toEqual(["own"]);
  expect(c.values("j")).toEqual(["forwarded"]);
});

test("import through a node that could only keep hints, with too few others up, is refused before anything is sent", () => {
  const [first, second, third, outside] = start(4);
  first.put("k", "v");
  const entry = exported(first, "k");
  cluster.down(second, third);
  const sentBefore = cluster.sent.length;
  expect(codeOf(() => cluster.run(outside.clients.keys.importMerge("demo", entry)))).toBe(
    "unavailable",
  );
  expect(cluster.sent.slice(sentBefore).filter(({ request }) => request.kind === "merge")).toEqual(
    [],
  );
});

test("import: no owner in time is an error, and what cannot be read is 400", () => {
  const [a, b, c] = start(3);
  a.put("k", "v");
  const entry = exported(a, "k");
  const outcome = () => codeOf(() => cluster.run(a.clients.keys.importMerge("demo", entry)));
  // Half of the members have to store the mark of an import before its first key is sent.
  for (const node of [b, c]) node.fault = "lost";
  expect(outcome()).toBe("unavailable");
  for (const node of [b, c]) node.fault = undefined;
  cluster.pass(5000);
  expect(outcome()).toBe("accepted");
  for (const node of [b, c]) node.fault = "lost";
  expect(outcome()).toBe("write-indeterminate");
  const broken = { key: utf8("k"), record: { entries: 7 } };
  expect(codeOf(() => cluster.run(a.clients.keys.importMerge("demo", broken)))).toBe("bad-request");
});

test.each([
  [0, "acknowledged"],
  [1, "write-indeterminate"],
])("a write whose links both break, after %i pauses of its node, is %s", (pauses, outcome) => {
  const [a] = start(3);
  let cuts = 0;
  cluster.intercept = ({ request }) => {
    if (request.kind !== "merge" || ++cuts > 2) return undefined;
    a.local.time.pauseCount += pauses;
    return "cut";
  };
  if (pauses === 0) expect(a.put("k", "v").acks.ok).toBe(2);
  else expect(codeOf(() => a.put("k", "v"))).toBe(outcome);
});
