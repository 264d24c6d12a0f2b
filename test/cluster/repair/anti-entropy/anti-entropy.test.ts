/** Nodes that hold different things, and what it takes until they hold the same. */
import { describe, expect, spyOn, test } from "bun:test";
import { compareBytes, hex, utf8 } from "../../../../src/base/bytes.ts";
import { CorruptionError, HutchError } from "../../../../src/base/errors.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { treesSharedWith } from "../../../../src/cluster/repair/anti-entropy/held-trees.ts";
import {
  HASHES_MAX,
  RECORD_BYTES_MAX,
} from "../../../../src/cluster/repair/anti-entropy/exchange-codec.ts";
import { MESSAGE_BYTES_MAX } from "../../../../src/ports/transport.ts";
import { PartitionScan } from "../../../../src/cluster/local/keyspace/partition-scan.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { sliced } from "../../../support/long-run.ts";
import { HOUR_MS, Q, ScriptedCluster } from "../../../support/scripted-cluster.ts";
import { PUT } from "../../../harness/parts/one-node.ts";

const PARTITIONS = Array.from({ length: Q }, (_, partition) => partition);

/** All that clients wrote, as this node's disk has it. */
function contentOf({ store }, partitions = PARTITIONS) {
  const range = { lower: new Uint8Array(0), upper: undefined };
  using scan = new PartitionScan(store, partitions, range, false);
  const lines = [];
  for (; scan.isValid; scan.next()) lines.push(`${hex(scan.key)} ${hex(scan.value)}`);
  return lines.join("\n");
}

/** Writes values that only this node has. `entries` are pairs of key and value. */
function mintAll({ cluster, local }, entries, bucket = "demo") {
  const writes = entries.map(([key, value]) => {
    const place = local.buckets.placeOf(local.buckets.get(bucket), utf8(key));
    return local.data.replica.mint(place, { ...PUT, value: utf8(value) }, local.nowMs()).durable;
  });
  cluster.run(Promise.all(writes));
}

function mintMany(node, count, prefix = "k", value = "v") {
  mintAll(
    node,
    keysOf(count, prefix).map((key, i) => [key, `${value}${i}`]),
  );
}

const keysOf = (count, prefix = "k") => Array.from({ length: count }, (_, i) => `${prefix}${i}`);

const keysIn = (cluster, partition, count, prefix) =>
  keysOf(count, prefix).filter((key) => cluster.address(key).partition === partition);

/** Exchanges the trees that the nodes share, one after the other. */
function exchange(from, to, options = { direction: "both" }, partitions = PARTITIONS) {
  return treesSharedWith(from.local, to.id)
    .filter(({ partition }) => partitions.includes(partition))
    .map((tree) =>
      from.cluster.run(from.parts.antiEntropy.exchange(to.id, tree, options), 120_000),
    );
}

const sum = (results, of) => results.reduce((total, result) => total + of(result), 0);

/** No round of the horizon begins, and none of anti-entropy unless `flags` shorten its interval. */
function started(count = 2, flags = { repairIntervalMs: "90d" }) {
  const cluster = new ScriptedCluster(count, {
    flags: { memtableBytes: "1MiB", walSegmentBytes: "4MiB", ...flags },
  });
  for (const { parts } of cluster.nodes) parts.horizon.stop();
  return cluster;
}

const repairsSent = (cluster, topic) =>
  cluster.sent.flatMap(({ request }) =>
    request.kind === "repair" && request.topic === topic ? [request.body] : [],
  );

describe("anti-entropy: an exchange", () => {
  test("what either side missed is on both, byte for byte", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    mintMany(a, 40, "only-a");
    mintMany(b, 30, "only-b");
    mintMany(a, 20, "both", "from-a");
    mintMany(b, 20, "both", "from-b");
    const results = exchange(a, b);
    expect(contentOf(a)).toBe(contentOf(b));
    expect(results.every(({ isComplete, isEqual }) => isComplete && isEqual)).toBe(true);
    expect(a.stored("both3")).toEqual(["from-a3", "from-b3"]);
    expect(sum(results, ({ keysReceived }) => keysReceived)).toBe(50);
    expect(sum(results, ({ keysSent }) => keysSent)).toBe(60);
  });

  test("siblings move as one record, deletions too", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    a.put("cart", "base", { level: "ALL" });
    a.mintAlone("cart", "one");
    b.mintAlone("cart", "two");
    exchange(a, b);
    expect(b.stored("cart")).toEqual(["one", "two"]);
    a.mintAlone("gone", "x");
    a.mintAlone("gone", "", { kind: "delete" });
    exchange(b, a);
    expect(b.stored("gone")).toEqual(["-"]);
    expect(contentOf(a)).toBe(contentOf(b));
  });

  test("equal partitions cost one small message; nothing is scanned or moved", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    for (let i = 0; i < 20; i++) a.put(`k${i}`, "v", { level: "ALL" });
    cluster.sent.length = 0;
    const results = exchange(a, b);
    for (const { isEqual, isComplete, bytesSent, bytesReceived } of results) {
      expect([isEqual, isComplete]).toEqual([true, true]);
      expect(bytesSent + bytesReceived).toBeLessThan(64);
    }
    expect(repairsSent(cluster, "compare")).toEqual([]);
  });

  test("a write that is on its way is not taken for a difference", () => {
    const cluster = started();
    const [a, b] = cluster.walk("late");
    for (let i = 0; i < 40; i++) a.put(`k${i}`, "v", { level: "ALL" });
    const { partition } = cluster.address("late");
    b.fault = 400;
    const write = a.begin.put("late", "v", { level: "ONE" });
    cluster.pass(10);
    b.fault = undefined;
    cluster.sent.length = 0;
    const [result] = exchange(a, b, { direction: "both" }, [partition]);
    cluster.run(write);
    expect(repairsSent(cluster, "hashes").length).toBeGreaterThan(0);
    expect(repairsSent(cluster, "compare")).toEqual([]);
    expect(result.isComplete).toBe(true);
  });

  test("a push brings the peer what it lacks, and nothing back", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    mintMany(a, 60, "a");
    mintMany(b, 60, "b");
    const before = contentOf(a);
    const options = { direction: "push", isBulk: true };
    const results = exchange(a, b, options);
    expect(results.every(({ isComplete }) => isComplete)).toBe(true);
    expect(contentOf(a)).toBe(before);
    for (let i = 0; i < 60; i++) expect(b.stored(`a${i}`)).toEqual([`v${i}`]);
    expect(sum(exchange(a, b, options), ({ keysSent }) => keysSent)).toBe(0);
  });

  test("buckets with other numbers of copies are in trees of their own", () => {
    const cluster = started(3);
    const [a, b] = cluster.nodes;
    a.setBucket("two", { n: 2 });
    cluster.pass(2000);
    mintMany(a, 30, "three");
    mintAll(
      a,
      keysOf(60, "two").map((key) => [key, "v"]),
      "two",
    );
    exchange(a, b);
    for (let i = 0; i < 60; i++) {
      const isOwner = cluster.walk(`two${i}`, "two").slice(0, 2).includes(b);
      expect(b.stored(`two${i}`, "two")).toEqual(
        isOwner && cluster.walk(`two${i}`, "two").slice(0, 2).includes(a) ? ["v"] : [],
      );
    }
    expect(b.stored("three7")).toEqual(["v7"]);
  });

  test("many large records: no message holds more than a page, and one record of any size passes", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const large = "x".repeat(100_000);
    for (let i = 0; i < 60; i++) a.mintAlone(`k${i}`, `${i}${large}`);
    b.mintAlone("huge", "y".repeat(3 * RECORD_BYTES_MAX));
    const results = exchange(a, b);
    expect(contentOf(a)).toBe(contentOf(b));
    expect(results.every(({ isComplete }) => isComplete)).toBe(true);
    const bodies = [...repairsSent(cluster, "store"), ...repairsSent(cluster, "compare")];
    for (const body of bodies)
      expect(body.length).toBeLessThan(RECORD_BYTES_MAX + 8 * HASHES_MAX + 4096);
    expect(RECORD_BYTES_MAX * 4).toBeLessThan(MESSAGE_BYTES_MAX);
  });

  test.each([
    ["compared pages", { comparePageHashes: 2 }, true],
    ["streamed pages", { exchangePageRecords: 2 }, false],
    ["the records of one page", { exchangePageRecords: 2, scanSliceEntries: 1 }, true],
  ])("the wait for a slow peer is no background work: %s", (_, parameters, hasKeys) => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const pairsOf = (count, prefix) => keysIn(cluster, 0, count, prefix).map((key) => [key, "v"]);
    mintAll(a, pairsOf(200, "a"));
    if (hasKeys) mintAll(b, pairsOf(50, "b"));
    Object.assign(a.local.parameters, parameters);
    b.fault = 200;
    exchange(a, b, { direction: "both" }, [0]);
    expect(contentOf(a)).toBe(contentOf(b));
    expect(repairsSent(cluster, "store").length).toBeGreaterThan(3);
    expect(a.local.work.pace.counters.workMs).toBeLessThan(50);
  });

  test("what is written while nodes exchange is not lost", () => {
    const cluster = started(3);
    const [a, b, c] = cluster.nodes;
    mintMany(a, 200, "a");
    mintMany(b, 200, "b");
    const writes = [];
    const intercepted = { count: 0 };
    cluster.intercept = ({ request }) => {
      if (request.kind === "repair" && request.topic !== "roots") {
        const i = intercepted.count++;
        const node = cluster.nodes[i % 3];
        writes.push(
          node.begin.put(`w${i % 50}`, `write ${i}`),
          node.begin.put(`a${i % 200}`, `again ${i}`),
        );
      }
      return undefined;
    };
    exchange(a, b);
    cluster.intercept = undefined;
    cluster.run(Promise.all(writes), 60_000);
    for (const [from, to] of [
      [a, b],
      [b, c],
      [c, a],
      [a, b],
    ])
      exchange(from, to);
    expect(writes.length).toBeGreaterThan(20);
    expect(contentOf(a)).toBe(contentOf(b));
    expect(contentOf(b)).toBe(contentOf(c));
    const last = Math.max(...writes.keys()) >> 1;
    expect(a.values(`w${last % 50}`).length).toBeGreaterThan(0);
  });

  test("whatever three nodes hold, rounds of all pairs make them equal", () => {
    for (let seed = 0; seed < sliced(6, 3); seed++) {
      const prng = new Prng(`anti-entropy ${seed}`);
      const cluster = started(3);
      const count = 10 ** (1 + (seed % 3));
      for (let i = 0; i < count; i++) {
        const node = cluster.nodes[prng.below(3)];
        const key = `k${prng.below(count)}`;
        if (prng.below(5) === 0) node.mintAlone(key, "", { kind: "delete" });
        else node.mintAlone(key, "v".repeat(1 + prng.below(50)));
      }
      for (let round = 0; round < 2; round++)
        for (const node of cluster.nodes)
          cluster.run(node.parts.antiEntropy.runNow().finished, 600_000);
      const [a, b, c] = cluster.nodes.map((node) => contentOf(node));
      expect([a === b, b === c, seed]).toEqual([true, true, seed]);
      const roots = cluster.nodes.map((node) =>
        PARTITIONS.map((p) => node.parts.antiEntropy.trees.tree(p, 3).root().join()).join(" "),
      );
      expect(new Set(roots).size).toBe(1);
    }
  });
});

describe("anti-entropy: faults", () => {
  test("a message that is lost, cut off or answered late is sent again", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    mintMany(a, 100, "a");
    mintMany(b, 100, "b");
    let count = 0;
    const faults = ["lost", "cut", undefined, "mute", undefined, "full", undefined];
    cluster.intercept = ({ request }) =>
      request.kind === "repair" ? faults[count++ % faults.length] : undefined;
    const results = exchange(a, b);
    expect(results.every(({ isComplete }) => isComplete)).toBe(true);
    expect(contentOf(a)).toBe(contentOf(b));
  });

  test("an exchange that breaks off goes on where it was", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const large = "x".repeat(20_000);
    const { partition } = cluster.address("k0");
    const keys = keysIn(cluster, partition, 20_000).slice(0, 250);
    for (const key of keys) a.mintAlone(key, large);
    let stores = 0;
    cluster.intercept = ({ request }) =>
      request.kind === "repair" && request.topic === "store" && ++stores > 3
        ? "refused"
        : undefined;
    const options = { direction: "both", isBulk: true };
    const [first] = exchange(a, b, options, [partition]);
    expect(first.isComplete).toBe(false);
    expect(first.failure).toContain("unreachable");
    expect(first.keysSent).toBeGreaterThan(100);
    cluster.intercept = undefined;
    const [second] = exchange(a, b, options, [partition]);
    expect(second.isComplete).toBe(true);
    expect(first.keysSent + second.keysSent).toBe(keys.length);
    expect(contentOf(a)).toBe(contentOf(b));
  });

  test("after a restart in the middle the trees find what is left", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const large = "x".repeat(20_000);
    const { partition } = cluster.address("k0");
    for (const key of keysIn(cluster, partition, 2000)) b.mintAlone(key, large);
    let compares = 0;
    cluster.intercept = ({ request }) =>
      request.kind === "repair" && request.topic === "compare" && ++compares > 1
        ? "refused"
        : undefined;
    const options = { direction: "both", isBulk: true };
    const [first] = exchange(a, b, options, [partition]);
    expect(first.keysReceived).toBeGreaterThan(20);
    a.restart();
    cluster.intercept = undefined;
    cluster.pass(2000);
    const [second] = exchange(a, b, options, [partition]);
    expect(second.isComplete).toBe(true);
    expect(contentOf(a)).toBe(contentOf(b));
  });

  test("a record that cannot be merged does not stop the others, and the exchange is not complete", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const { partition } = cluster.address("k0");
    const keys = keysIn(cluster, partition, 600);
    for (const key of keys.slice(1)) a.mintAlone(key, "v");
    // A node whose clock a majority has confirmed accepts a state from the future.
    b.parts.clocks.stop();
    b.local.time.trusted.isVerified = false;
    const { replica } = a.local.data;
    const future = { ...PUT, value: utf8("from the future") };
    const aheadMs = a.local.nowMs() + HOUR_MS;
    const place = a.local.buckets.locate(cluster.address(keys[0]).internalKey);
    cluster.run(replica.mint(place, future, aheadMs).durable);
    const [result] = exchange(a, b, { direction: "both" }, [partition]);
    expect(result.isComplete).toBe(false);
    expect(b.stored(keys[0])).toEqual([]);
    for (const key of keys.slice(1)) expect(b.stored(key)).toEqual(["v"]);
  });

  test("garbage in place of an answer ends the exchange, and nothing else", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    mintMany(a, 50, "a");
    mintMany(b, 50, "b");
    for (let cut = 0; cut < 12; cut++) {
      cluster.tamper = (reply) =>
        reply.kind === "repair" ? { kind: "repair", body: reply.body.slice(0, cut * 3) } : reply;
      const results = exchange(a, b, { direction: "both", isBulk: true });
      for (const { isComplete, failure } of results) expect(isComplete).toBe(failure === undefined);
    }
    cluster.tamper = undefined;
    exchange(a, b);
    expect(contentOf(a)).toBe(contentOf(b));
  });

  test("a node whose trees are being built is left out, and compared by its keys in bulk", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const { partition } = cluster.address("a7");
    mintMany(a, 100, "a");
    mintMany(b, 100, "b");
    b.parts.antiEntropy.trees.isReady = () => false;
    const [periodic] = exchange(a, b, { direction: "both" }, [partition]);
    expect(periodic.failure).toBe("unknown");
    expect(b.stored("a7")).toEqual([]);
    const bulk = { direction: "both", isBulk: true };
    const [complete] = exchange(a, b, bulk, [partition]);
    expect(complete.isComplete).toBe(true);
    expect(contentOf(a, [partition])).toBe(contentOf(b, [partition]));
  });

  test("owners agree on the highest floor of collected deletions", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const floorOf = (node, partition) => node.parts.tombstones.facts.gcFloorOf(partition);
    a.parts.tombstones.facts.learnFloor(3, 777);
    b.parts.tombstones.facts.learnFloor(4, 888);
    exchange(a, b, { direction: "both" }, [3, 4]);
    expect([floorOf(b, 3), floorOf(a, 4)]).toEqual([777, 888]);
  });
});

describe("anti-entropy: damage", () => {
  /** From now on a read in the range throws, until its key is written again, and snapshots name the range as lost. */
  function loseRange({ store }, range) {
    const mended = new Set();
    const isLost = (key) =>
      !mended.has(hex(key)) &&
      compareBytes(key, range.start) >= 0 &&
      compareBytes(key, range.end) <= 0;
    const [get, apply, snapshot] = [store.get, store.apply, store.snapshot].map((method) =>
      method.bind(store),
    );
    store.get = (key) => {
      if (isLost(key)) throw new CorruptionError("Cannot read key: lost", "", -1);
      return get(key);
    };
    store.apply = (batch) => {
      for (const key of batch.keys) mended.add(hex(key));
      return apply(batch);
    };
    store.snapshot = () => Object.defineProperty(snapshot(), "lostRanges", { value: [range] });
  }

  test("a lost range is fetched again by its keys, and until then nobody takes its silence for an absence", () => {
    const cluster = started(3);
    const [a, b, c] = cluster.nodes;
    for (let i = 0; i < 100; i++) a.put(`k${i}`, "v", { level: "ALL" });
    const { partition } = cluster.address("k0");
    const lower = new Uint8Array([partition >> 8, partition]);
    const end = new Uint8Array([partition >> 8, partition, 0xff]);
    const whole = contentOf(b, [partition]);
    const gone = new WriteBatch();
    for (let i = 0; i < 100; i++) {
      const { internalKey } = cluster.address(`k${i}`);
      if (cluster.address(`k${i}`).partition === partition) gone.delete(internalKey);
    }
    cluster.run(a.store.apply(gone));
    loseRange(a, { start: lower, end });
    const compared = { direction: "both", heal: { lower, upper: end } };
    const [fromHoled] = exchange(b, a, compared, [partition]);
    expect(fromHoled.isComplete).toBe(false);
    const heal = { lower, upper: end };
    const repair = a.parts.antiEntropy.repairPartitions([partition], { heal });
    expect(cluster.run(repair, 60_000)).toBe(true);
    expect(contentOf(a, [partition])).toBe(whole);
    expect(contentOf(c, [partition])).toBe(whole);
    expect(a.local.data.replica.read(cluster.address("k0"))).toBeDefined();
  });
});

test.each(["stream", "compare"])(
  "anti-entropy sends nothing that the own disk may still refuse (%s)",
  (way) => {
    const cluster = started(3);
    const [a, b] = cluster.nodes;
    const { partition } = cluster.address("k");
    if (way === "compare") b.mintAlone("k", "before");
    a.mintAlone("k", "v");
    const released = Promise.withResolvers();
    const holding = (source) => Object.assign(source, { whenDurable: () => released.promise });
    const snapshot = a.store.snapshot.bind(a.store);
    holding(a.store).snapshot = () => holding(snapshot());
    const before = contentOf(b);
    const exchanging = a.parts.antiEntropy.exchange(
      b.id,
      { partition, n: 3 },
      { direction: "push" },
    );
    cluster.pass(2000);
    expect(contentOf(b)).toBe(before);
    released.resolve();
    cluster.run(exchanging);
    expect(contentOf(b)).not.toBe(before);
    expect(a.store.failure).toBeUndefined();
  },
);

describe("anti-entropy: suspects", () => {
  /** Two nodes that take every new key for one that may have been deleted, and let `consider` decide on it. */
  function suspicious(consider) {
    const cluster = started();
    const isSuspect = (_partition, before) => before.length === 0;
    for (const { local } of cluster.nodes) local.data.replica.gate = { isSuspect, consider };
    return cluster;
  }

  test("a suspect is asked about with its source; refused, it stops nothing else", () => {
    const sources = [];
    const cluster = suspicious(async (_place, _incoming, { source }) => {
      sources.push(source);
      throw new HutchError("suspect-state", "nobody can vouch for it");
    });
    const [a, b] = cluster.nodes;
    const { partition } = cluster.address("known");
    const review = spyOn(a.parts.tombstones.suspects, "review");
    b.mintAlone("known", "here");
    a.mintAlone("known", "there");
    mintMany(a, 100, "old");
    const olds = keysIn(cluster, partition, 100, "old");
    const [result] = exchange(a, b, { direction: "both" }, [partition]);
    expect(result.isComplete).toBe(false);
    expect(b.stored("known")).toEqual(["here", "there"]);
    expect(olds.length).toBeGreaterThan(0);
    for (const key of olds) expect(b.stored(key)).toEqual([]);
    const ownedSince = a.parts.tombstones.facts.ownedSinceOf(partition);
    expect(ownedSince).toBeGreaterThan(0);
    const source = { node: a.id, purpose: "exchange", ownedSince };
    expect(sources[0]).toEqual(source);
    const refused = new Set(review.mock.calls.map(([key]) => hex(key)));
    expect(refused).toEqual(new Set(olds.map((key) => hex(cluster.address(key).internalKey))));
  });

  test("what the other owners confirm counts as moved; what was compared with several needs no word of theirs", () => {
    let asked = 0;
    const cluster = suspicious(async () => void asked++);
    const [a, b] = cluster.nodes;
    mintMany(a, 20, "old");
    const results = exchange(a, b);
    expect(results.every(({ isComplete }) => isComplete)).toBe(true);
    expect(asked).toBeGreaterThan(0);
    asked = 0;
    const repair = b.parts.antiEntropy.repairPartitions(PARTITIONS, {});
    expect(cluster.run(repair, 60_000)).toBe(true);
    expect([asked, b.stored("old3")]).toEqual([0, ["v3"]]);
  });
});

describe("anti-entropy: the service", () => {
  test("rounds come by themselves, for all pairs, and never two at once", () => {
    const cluster = started(3, { repairIntervalMs: "10s" });
    const [a, b, c] = cluster.nodes;
    mintMany(a, 30, "a");
    mintMany(c, 30, "c");
    cluster.pass(30_000);
    expect(contentOf(a)).toBe(contentOf(b));
    expect(contentOf(b)).toBe(contentOf(c));
    const report = a.parts.antiEntropy.report();
    expect(report.partitions.length).toBe(Q);
    expect(report.totals.rounds).toBeGreaterThanOrEqual(2);
    expect(report.running).toBeUndefined();
    b.fault = "lost";
    cluster.pass(60_000);
    expect(a.parts.antiEntropy.report().totals.roundsSkipped).toBeGreaterThan(0);
  });

  test("a round on request tells how far it is", () => {
    const cluster = started(3);
    const [a, b] = cluster.nodes;
    mintMany(b, 50);
    const { antiEntropy } = a.parts;
    const { round, finished } = antiEntropy.runNow();
    expect(antiEntropy.runNow().round).toBe(round);
    cluster.run(finished, 60_000);
    expect(round.isFinished).toBe(true);
    expect([round.done, round.failed]).toEqual([round.total, 0]);
    expect(round.total).toBe(2 * Q);
    expect(round.differing).toBeGreaterThan(0);
  });

  test("a node that lost everything is complete again from the others, a quorum of them at least", () => {
    const cluster = started(3);
    const [a, b, c] = cluster.nodes;
    mintMany(b, 300, "b");
    mintMany(c, 300, "c");
    const repair = (hasForgotten = false) => {
      const { antiEntropy } = a.parts;
      return cluster.run(antiEntropy.repairPartitions(PARTITIONS, { hasForgotten }), 300_000);
    };
    expect(repair(true)).toBe(true);
    for (let i = 0; i < 300; i++)
      expect([a.stored(`b${i}`), a.stored(`c${i}`)]).toEqual([[`v${i}`], [`v${i}`]]);
    cluster.down(b);
    // What it missed, the other two have; what it lost, one of them may have had alone.
    expect([repair(), repair(true)]).toEqual([true, false]);
    cluster.down(c);
    expect(repair()).toBe(false);
  });

  test("everything rests: background work goes through the node's pace", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    mintMany(a, 100, "a", "x".repeat(1000));
    const before = a.local.work.pace.counters.bytes;
    exchange(a, b);
    expect(a.local.work.pace.counters.bytes - before).toBeGreaterThan(100_000);
  });

  test("close() calls off what is under way", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    mintMany(b, 50);
    const { finished, round } = a.parts.antiEntropy.runNow();
    cluster.run(a.parts.antiEntropy.close());
    cluster.run(finished);
    expect(round.isFinished).toBe(true);
    expect(a.stored("k1")).toEqual([]);
  });

  test("close() waits for every exchange of a tree, whichever began last", () => {
    const cluster = started();
    const [a, b] = cluster.nodes;
    const { partition } = cluster.address("k0");
    mintAll(
      b,
      keysIn(cluster, partition, 8000).map((key) => [key, "v"]),
    );
    const { antiEntropy } = a.parts;
    const tree = treesSharedWith(a.local, b.id).find((each) => each.partition === partition);
    // A busy node: what comes in is merged in parts.
    a.local.work.pace.rest = () => a.local.clock.sleep(100);
    void antiEntropy.exchange(b.id, tree, { direction: "both", isBulk: true });
    while (contentOf(a) === "") cluster.pass(10);
    void antiEntropy.exchange(b.id, tree, { direction: "push" });
    cluster.run(antiEntropy.close());
    const bytes = contentOf(a).length;
    cluster.pass(5000);
    expect(contentOf(a)).toHaveLength(bytes);
  });
});
