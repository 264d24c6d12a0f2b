/** Two-phase collection on a few nodes: when it happens, when it does not, and where it breaks off. */
import { expect, test } from "bun:test";
import { newestDot } from "../../../../src/causality/provenance.ts";
import { stateDigest } from "../../../../src/kernels/kernels.ts";
import { COLLECT } from "../../../../src/cluster/repair/tombstones/collect-messages.ts";
import { CollectingCluster, GC_DELAY_MS } from "../../../support/collecting-cluster.ts";
import { HOUR_MS, Q, ScriptedCluster, every } from "../../../support/scripted-cluster.ts";

/** A cluster in which `k` has been written and deleted. */
function deleted(count = 3) {
  const cluster = new CollectingCluster(count);
  const [first] = cluster.walk("k");
  first.put("k", "v");
  first.delete("k");
  cluster.pass(100);
  expect(cluster.copiesOf("k").slice(0, 3)).toEqual(["-", "-", "-"]);
  return cluster;
}

/** A node takes a new actor when it believes that it has lost data. */
const actorsOf = ({ nodes }) => nodes.map(({ local }) => local.data.replica.name.actor);

const isCollect = ({ request }, step) =>
  request.kind === "repair" &&
  request.topic === "collect" &&
  COLLECT.decode(request.body).step === step;

test("a deletion goes from all owners together, once it is older than gc-delay, and a read still finds nothing", () => {
  const cluster = deleted(4);
  cluster.sleep(GC_DELAY_MS - HOUR_MS);
  expect(cluster.collectAll()).toEqual({ collected: 0, postponed: 0 });
  cluster.sleep(2 * HOUR_MS);
  const newest = newestDot(cluster.walk("k")[0].recordOf("k"));
  expect(cluster.collectAll()).toEqual({ collected: 1, postponed: 0 });
  expect(cluster.copiesOf("k")).toEqual(["", "", "", ""]);
  const { partition } = cluster.address("k");
  for (const node of cluster.walk("k").slice(0, 3))
    expect(node.parts.tombstones.facts.gcFloorOf(partition)).toBe(newest);
  expect(cluster.walk("k")[3].values("k")).toEqual([]);
  expect(cluster.collectAll()).toEqual({ collected: 0, postponed: 0 });
});

test("what is written again after that is a new key, and stays", () => {
  const cluster = deleted();
  const actors = actorsOf(cluster);
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  cluster.collectAll();
  cluster.nodes[1].put("k", "again");
  cluster.pass(100);
  expect(cluster.copiesOf("k")).toEqual(["again", "again", "again"]);
  expect(actorsOf(cluster)).toEqual(actors);
});

test("an expired value is collected like a deletion, gc-delay after it has expired and not before", () => {
  const cluster = new CollectingCluster(3);
  const expiry = { kind: "after", ttlMs: 2 * HOUR_MS };
  cluster.nodes[0].put("k", "v", { expiry });
  cluster.pass(100);
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  expect(cluster.collectAll().collected).toBe(0);
  expect(cluster.copiesOf("k")).toEqual(["v", "v", "v"]);
  cluster.sleep(2 * HOUR_MS);
  expect(cluster.collectAll().collected).toBe(1);
  expect(cluster.copiesOf("k")).toEqual(["", "", ""]);
});

test("a live sibling keeps the deletion next to it", () => {
  const cluster = new CollectingCluster(3);
  const { context } = cluster.nodes[0].put("k", "v");
  cluster.nodes[0].put("k", "other", { context });
  cluster.nodes[0].delete("k", { context });
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  expect(cluster.collectAll().collected).toBe(0);
  expect(cluster.copiesOf("k")).toEqual(["-,other", "-,other", "-,other"]);
});

test.each(["refused", "lost", "cut", "garbage"])(
  "with one owner away (%s) nothing is dropped anywhere; when it is back the rest follows",
  (fault) => {
    const cluster = deleted();
    cluster.sleep(GC_DELAY_MS + HOUR_MS);
    const away = cluster.walk("k")[2];
    cluster.intercept = ({ to }) => (to === away ? fault : undefined);
    expect(cluster.collectAll()).toEqual({ collected: 0, postponed: 1 });
    expect(cluster.copiesOf("k")).toEqual(["-", "-", "-"]);
    cluster.intercept = undefined;
    expect(cluster.collectAll()).toEqual({ collected: 1, postponed: 0 });
  },
);

test("an owner that is down or syncing is not even asked, and nothing is dropped", () => {
  const cluster = deleted();
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  const [, second, third] = cluster.walk("k");
  cluster.syncing(second);
  cluster.down(third);
  const before = cluster.countSent("repair");
  expect(cluster.collectAll().collected).toBe(0);
  expect(cluster.countSent("repair")).toBe(before);
  expect(cluster.copiesOf("k")).toEqual(["-", "-", "-"]);
  cluster.up(third);
  cluster.serving(second);
  expect(cluster.collectAll().collected).toBe(1);
});

test("an owner that has missed the deletion gets it in phase 1, and then all let go of it", () => {
  const cluster = new CollectingCluster(3);
  const [first, , third] = cluster.walk("k");
  first.put("k", "v");
  cluster.pass(100);
  cluster.intercept = every("merge", "full", third);
  first.delete("k");
  cluster.pass(100);
  expect(cluster.copiesOf("k")).toEqual(["-", "-", "v"]);
  // It does not come for a while yet.
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  expect(cluster.collectAll().postponed).toBe(1);
  cluster.intercept = undefined;
  expect(cluster.collectAll().collected).toBe(1);
  expect(cluster.copiesOf("k")).toEqual(["", "", ""]);
});

test("a hint for the key at any owner forbids its collection", () => {
  const cluster = deleted(4);
  const [, second] = cluster.walk("k");
  const other = cluster.walk("k")[3];
  cluster.down(other);
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  const { internalKey } = cluster.address("k");
  const stored = second.store.get(internalKey).value.slice();
  cluster.run(second.hints.add(other.id, internalKey, stored, undefined));
  expect(cluster.collectAll().postponed).toBe(1);
  expect(cluster.copiesOf("k").slice(0, 3)).toEqual(["-", "-", "-"]);
});

test.each([0, 1, 2])(
  "one clock that runs hours ahead collects nothing by itself, owner %d",
  (index) => {
    const cluster = deleted();
    cluster.sleep(GC_DELAY_MS - 2 * HOUR_MS);
    const node = cluster.walk("k")[index];
    const beforeMs = node.local.nowMs();
    // The node believes its clock, and does not hear that the majority contradicts it.
    node.parts.clocks.stop();
    node.clock.step(5 * HOUR_MS);
    node.local.time.trusted.confirm();
    cluster.pass(1000);
    cluster.serving(node);
    expect(node.local.nowMs() - beforeMs).toBeGreaterThan(5 * HOUR_MS);
    expect(cluster.collectAll()).toEqual({ collected: 0, postponed: index === 0 ? 1 : 0 });
    expect(cluster.copiesOf("k")).toEqual(["-", "-", "-"]);
  },
);

test("clocks that were set back an hour collect later, and nothing else", () => {
  const cluster = deleted();
  for (const node of cluster.nodes) node.clock.step(-HOUR_MS);
  cluster.sleep(GC_DELAY_MS - HOUR_MS);
  expect(cluster.collectAll().collected).toBe(0);
  cluster.sleep(2 * HOUR_MS);
  expect(cluster.collectAll().collected).toBe(1);
});

test("a write between the phases wins: it stays where it was, and comes to those who had let go", () => {
  const cluster = deleted();
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  const [first, second] = cluster.walk("k");
  let write;
  cluster.intercept = (sent) => {
    if (isCollect(sent, "drop")) write ??= second.begin.put("k", "new");
    return undefined;
  };
  cluster.collectAll();
  cluster.run(write);
  cluster.pass(100);
  expect(first.values("k", { level: "ALL" })).toEqual(["new"]);
  expect(cluster.copiesOf("k")).toEqual(["new", "new", "new"]);
});

test.each([
  { where: "the collector before phase 2", after: "-,-,-" },
  { where: "one owner in phase 2", after: "-,,-" },
])("$where is lost, and the next sweep ends it", ({ where, after }) => {
  const cluster = deleted();
  const actors = actorsOf(cluster);
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  const [, second] = cluster.walk("k");
  cluster.intercept = (sent) => {
    if (!isCollect(sent, "drop")) return undefined;
    return where === "one owner in phase 2" && sent.to === second ? undefined : "lost";
  };
  expect(cluster.collectAll()).toEqual({ collected: 0, postponed: 1 });
  expect(cluster.copiesOf("k").join(",")).toBe(after);
  cluster.intercept = undefined;
  for (const node of cluster.nodes) node.restart();
  const sends = cluster.countSent("merge");
  expect(cluster.collectAll()).toEqual({ collected: 1, postponed: 0 });
  // Who had let go of it is not given it again.
  expect(cluster.countSent("merge")).toBe(sends);
  expect(cluster.copiesOf("k")).toEqual(["", "", ""]);
  expect(actorsOf(cluster)).toEqual(actors);
});

test("a deletion that a repair gives back to owners that had let go is collected again, and that is the end of it", () => {
  const cluster = deleted();
  const actors = actorsOf(cluster);
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  const [, , third] = cluster.walk("k");
  cluster.intercept = (sent) => (isCollect(sent, "drop") && sent.to === third ? "lost" : undefined);
  cluster.collectAll();
  expect(cluster.copiesOf("k")).toEqual(["-", "", "-"]);
  cluster.intercept = undefined;
  // A quorum read meets both and repairs.
  third.get("k", { level: "ALL" });
  cluster.pass(100);
  expect(cluster.copiesOf("k")).toEqual(["-", "-", "-"]);
  expect(actorsOf(cluster)).toEqual(actors);
  expect(cluster.collectAll()).toEqual({ collected: 1, postponed: 0 });
  expect(cluster.copiesOf("k")).toEqual(["", "", ""]);
  expect(actorsOf(cluster)).toEqual(actors);
});

test("an owner that knows a later layout than the collector drops nothing", () => {
  const cluster = deleted();
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  const [first, second] = cluster.walk("k");
  const { partition, internalKey } = cluster.address("k");
  const digest = stateDigest(first.store.get(internalKey).value);
  const items = [{ internalKey, newest: newestDot(first.recordOf("k")), digest }];
  const ask = (layoutVersion) => {
    const body = COLLECT.encode({ step: "compare", layoutVersion, partition, items });
    const reply = second.ask({ kind: "repair", topic: "collect", body }, first);
    return reply.body.at(-1);
  };
  expect(ask(1)).toBe(3); // later, because of the horizon
  cluster.passHorizon();
  expect(ask(1)).toBe(0); // equal
  expect(ask(0)).toBe(3); // later
});

test("a node alone collects by the same way, in the background, without being asked", () => {
  const flags = {
    gcDelayMs: "24s",
    requestTimeoutMaxMs: "5s",
    hintTtlMs: "3s",
    hintWindowMs: "3s",
  };
  const cluster = new ScriptedCluster(1, { flags });
  const [only] = cluster.nodes;
  for (let i = 0; i < 20; i++) {
    only.put(`k${i}`, "v", { level: "ONE" });
    only.delete(`k${i}`, { level: "ONE" });
  }
  cluster.pass(23_000);
  expect(only.stored("k7")).toEqual(["-"]);
  cluster.pass(4000);
  for (let i = 0; i < 20; i++) expect(only.stored(`k${i}`)).toEqual([]);
  const { sweeps, collected } = only.parts.tombstones.collector.counters;
  expect(collected).toBe(20);
  // Partitions in which nothing is due are not read again and again.
  expect(sweeps).toBeLessThanOrEqual(3 * Q);
});

test("many deletions go in several messages, and live keys among them stay", () => {
  const cluster = new CollectingCluster(3);
  const [first] = cluster.nodes;
  const write = async (i) => {
    await first.begin.put(`k${i}`, "v");
    if (i % 7 !== 0) await first.begin.delete(`k${i}`);
  };
  for (let i = 0; i < 700; i += 50)
    cluster.run(Promise.all(Array.from({ length: 50 }, (_, j) => write(i + j))));
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  expect(cluster.collectAll()).toEqual({ collected: 600, postponed: 0 });
  for (let i = 0; i < 700; i++) {
    const copy = i % 7 === 0 ? "v" : "";
    expect(cluster.copiesOf(`k${i}`)).toEqual([copy, copy, copy]);
  }
});
