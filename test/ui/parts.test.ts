/** Parts of the dashboard that need no browser: words, numbers, events, history, places. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import type { LiveSample, PastSample } from "../../src/http/api/live-api.ts";
import { EventParser } from "../../src/client/wire/event-parser.ts";
import type { LinkSummary } from "../../src/administration/reports.ts";
import {
  SAMPLES_MAX,
  latencyIn,
  pointsOf,
  remembered,
  withRecorded,
} from "../../src/ui/live/history.ts";
import { bucketToBrowse, kindOf, propertiesOf } from "../../src/ui/buckets/bucket-facts.ts";
import { healthOf } from "../../src/ui/overview/health.ts";
import { byNumber, coloursOf } from "../../src/ui/parts/colours.ts";
import {
  counted,
  formatCount,
  formatPercent,
  formatRate,
  listed,
} from "../../src/ui/parts/format.ts";
import { SEGMENTS_MAX } from "../../src/ui/ring/arcs.ts";
import { cellsOf, colourOfAge, hasReplicaDown } from "../../src/ui/repair/verified.ts";

import { wordsOfAdvice } from "../../src/ui/layout/advice.ts";

type State = LiveSample["nodes"][number]["state"];

function sampleOf(states: readonly State[], more: Partial<LiveSample> = {}): LiveSample {
  const zone = { dc: "dc1", rack: "r1", host: "h1" };
  const latency = { count: 0, p50: 0, p95: 0, p99: 0 };
  return {
    node: "n1",
    atMs: 1_000_000,
    cluster: {
      name: "hutch",
      id: "c",
      layoutVersion: 1,
      q: 256,
      n: 3,
      nodes: { up: states.length, suspect: 0, down: 0 },
      partitions: { serving: 256, syncing: 0 },
    },
    nodes: states.map((state, index) => ({
      ...{ id: `n${index + 1}`, address: "", peerAddress: "", zone, weight: 1, state, phi: 0 },
      ...{ incarnation: 1, partitions: 10, keys: 1, bytes: 1, hintsFor: 0 },
    })),
    rates: { reads: 0, writes: 0, deletes: 0, refused: 0, failed: 0 },
    latency: { read: latency, write: latency },
    hints: [],
    disk: { usedBytes: 0, freeBytes: 0 },
    repair: { verified: 0, oldestMs: 0, progress: null, keysMoved: 0 },
    change: null,
    hotKeys: { sampleEvery: 16, samples: 0, keys: [] },
    ...more,
  };
}

test("how many nodes there should be is one sentence", () => {
  const advice = { nodes: 3, wanted: 3, load: 0.7, because: "busy", hold: "" } as const;
  const moves = { bytes: 0, seconds: 0 };
  const of = (more: object) => wordsOfAdvice({ ...advice, moves, ...more });
  expect(of({})).toBe(
    "The cluster has the recommended number of nodes: the utilisation of the request threads is 70 % of its target.",
  );
  expect(of({ wanted: 5, load: 1.6, because: "requests" })).toStartWith(
    "The recommended size is 5 nodes: the request rate is 160 %",
  );
  expect(of({ hold: "n2 is not up and ready" })).toContain("on hold because n2 is not up");
});

describe("the health of a cluster in a sentence", () => {
  const of = (...states: readonly State[]) => healthOf(sampleOf(states), [], [], []);

  test("is good when all are up and nothing waits", () => {
    expect(of("up", "up", "up")).toMatchObject({ level: "good", title: "All 3 nodes are healthy" });
    expect(of("up").title).toBe("The node is healthy");
  });

  test("a link that does not replicate turns it, also beside a node that is down", () => {
    const link = {
      bucket: "shop",
      cluster: "west",
      addresses: [],
      why: "",
      lagSeconds: 0,
      checkedSeconds: null,
      refused: 0,
    };
    const withLink = (state: LinkSummary["state"], node: State = "up") =>
      healthOf(sampleOf(["up", "up", node]), [{ ...link, state }]);
    expect(withLink("down")).toMatchObject({ level: "warn", title: "The link to west is down" });
    expect(withLink("down", "down").title).toBe("n3 is down. The link to west is down");
    for (const state of ["refused", "restored", "waiting", "incomplete"] as const)
      expect(withLink(state).level).toBe("warn");
    for (const state of ["up", "copying"] as const) expect(withLink(state).level).toBe("good");
  });

  test("a finding turns it if it is a problem", () => {
    const finding = { code: "node-down", nodes: [], message: "", remedy: "" } as const;
    const levels = (["warning", "problem"] as const).map(
      (severity) => healthOf(sampleOf(["up"]), [], [{ ...finding, severity }]).level,
    );
    expect(levels).toEqual(["good", "warn"]);
  });

  test("names slow nodes and those that refuse requests", () => {
    const sample = sampleOf(["up", "up", "up"]);
    const strains = [
      { refusedLastMinute: 1000 },
      { refusedLastMinute: 200 },
      { slow: true, delayMs: 203 },
    ];
    const nodes = sample.nodes.map((node, at) => ({ ...node, ...strains[at] }));
    const { level, title, detail } = healthOf({ ...sample, nodes });
    expect([level, title]).toEqual(["warn", "n3 is slow; n1 and n2 refused requests"]);
    expect(detail).toMatch(/203 ms.*1,200 requests/);
  });

  test("one of three down leaves a quorum, two do not", () => {
    const one = of("up", "down", "up");
    expect(one).toMatchObject({ level: "warn", title: "n2 is down" });
    expect(one.detail).toContain("still has a quorum");
    const two = of("up", "down", "down");
    expect(two).toMatchObject({ level: "bad", title: "n2 and n3 are down" });
    expect(two.detail).toContain("2 of their 3 replicas");
  });

  test.each([
    [{ n: 1 }, "bad", "Reads or writes can fail in the bucket b."],
    [{ n: 2, strict: true }, "bad", "Reads or writes can fail in the bucket b."],
    [{ n: 2, strong: true }, "bad", "Reads or writes can fail in the bucket b."],
    [{ consistency: "ALL" }, "bad", "Reads or writes can fail in the bucket b."],
    [{ consistency: "r=1, w=3, pw=3" }, "bad", "Reads or writes can fail in the bucket b."],
    [{ n: 2 }, "bad", "Reads or writes can fail in the bucket b."],
    [
      { n: 2, consistency: "LOCAL_ONE" },
      "warn",
      "Conditional writes and Redis commands can fail in the bucket b.",
    ],
    [
      { cache: { bytesMax: 1, policy: "lru" } },
      "warn",
      "Cached keys can be missing in the bucket b.",
    ],
    [{ strict: true }, "warn", "Every key still has a quorum"],
    [{ strong: true }, "warn", "Every key still has a quorum"],
  ])("one of four down, and a bucket with %j", (properties, level, words) => {
    const healthWith = (state: State) =>
      healthOf(
        sampleOf(["up", "up", "up", state]),
        [],
        [],
        [{ name: "a" }, { name: "b", ...properties }],
      );
    expect(healthWith("down")).toMatchObject({ level, detail: expect.stringContaining(words) });
    for (const state of ["suspect", "syncing"] as const)
      expect(healthWith(state).detail).toContain(words);
  });

  test("nothing is claimed about buckets that are not known", () => {
    const { detail } = healthOf(sampleOf(["up", "up", "down"]));
    expect(detail).toBe("The effect on each bucket is not known yet.");
  });

  test("a node alone with another that is down has lost the quorum of two", () => {
    expect(of("up", "down").level).toBe("bad");
  });

  test("a node that has left is no trouble; one that is catching up, or what waits for it, is told", () => {
    expect(of("up", "left", "up", "up").level).toBe("good");
    expect(of("up", "syncing").title).toBe("n2 is catching up");
    expect(of("up", "suspect").title).toBe("n2 is suspected");
    const hints = [{ node: "n2", count: 1, bytes: 9, oldestMs: 700_000 }];
    const held = healthOf(sampleOf(["up", "up"], { hints }));
    expect(held).toMatchObject({ level: "warn" });
    expect(held.detail).toBe("1 hint pending; the oldest has waited 5 min.");
  });
});

describe("words for numbers", () => {
  test("counts, rates, parts", () => {
    expect([0, 999, 12_345, 1_234_567].map(formatCount)).toEqual(["0", "999", "12,345", "1.2 M"]);
    expect([0, 0.5, 9.94, 10, 1e4].map(formatRate)).toEqual(["0", "0.5", "9.9", "10", "10,000"]);
    expect([0, 0.051, 1].map(formatPercent)).toEqual(["0.0 %", "5.1 %", "100 %"]);
    expect([counted(1, "copy", "copies"), counted(2, "copy", "copies")]).toEqual([
      ...["1 copy", "2 copies"],
    ]);
    expect([listed([]), listed(["a"]), listed(["a", "b", "c"])]).toEqual(["", "a", "a, b and c"]);
  });

  test("n2 comes before n10, and each of twelve names has its own colour", () => {
    const names = Array.from({ length: 12 }, (_, i) => `n${i + 1}`);
    expect([...names].reverse().sort(byNumber)).toEqual(names);
    expect(new Set(names.map(coloursOf(names))).size).toBe(12);
  });
});

describe("EventParser", () => {
  const stream =
    ': hello\n\nevent: sample\ndata: {"a":1}\n\ndata: x\r\ndata: y\r\n\r\nevent: none\n\n';

  test("makes the same events of a stream wherever it is cut", () => {
    const whole = new EventParser().push(stream);
    expect(whole).toEqual([
      { event: "sample", data: '{"a":1}' },
      { event: "message", data: "x\ny" },
    ]);
    const cuts = fc.array(fc.nat(stream.length), { maxLength: 8 });
    fc.assert(
      fc.property(cuts, (at) => {
        const parser = new EventParser();
        const edges = [0, ...at.sort((a, b) => a - b), stream.length];
        const parts = edges.slice(1).map((end, index) => stream.slice(edges[index], end));
        expect(parts.flatMap((part) => parser.push(part))).toEqual([...whole]);
      }),
    );
  });

  test("what has no end is given up", () => {
    const parser = new EventParser();
    const piece = "x".repeat(2 ** 20);
    expect(() => {
      for (let i = 0; i < 20; i++) parser.push(piece);
    }).toThrow("one has no end");
  });
});

test("the history keeps five minutes, and no latency where nothing was asked", () => {
  let history: readonly PastSample[] = [];
  for (let i = 0; i < SAMPLES_MAX + 10; i++)
    history = remembered(history, sampleOf(["up"], { atMs: i * 1000 }));
  expect(history).toHaveLength(SAMPLES_MAX);
  expect([history[0]!.atMs, history.at(-1)!.atMs]).toEqual([10_000, 909_000]);
  expect(latencyIn(history[0]!, "read", "p99")).toBe(null);
  const asked = { count: 1, p50: 2, p95: 3, p99: 4 };
  const latency = { read: asked, write: asked };
  expect(latencyIn({ ...history[0]!, latency }, "write", "p50")).toBe(2);
});

describe("cells of the repair strip", () => {
  const verified = (partition: number, lastVerifiedMs: number, differed = false) => ({
    ...{ partition, lastVerifiedMs, lastPeer: `p${partition}`, differed },
  });

  test("one per partition, with the age of its last comparison", () => {
    const cells = cellsOf(4, [verified(1, 40_000), verified(3, 90_000, true)], 100_000);
    expect(cells.map(({ ageMs }) => ageMs)).toEqual([-1, 60_000, -1, 10_000]);
    expect(cells.map(({ differed }) => differed)).toEqual([false, false, false, true]);
    expect(colourOfAge(-1)).toBe("var(--raised)");
    expect(colourOfAge(10_000)).not.toBe(colourOfAge(60_000));
  });

  test("many partitions share a cell, which is as old as the oldest of them", () => {
    const cells = cellsOf(65_536, [verified(0, 90), verified(1, 10), verified(64, 95)], 100);
    expect(cells).toHaveLength(SEGMENTS_MAX);
    expect(cells[0]).toMatchObject({ from: 0, to: 63, ageMs: 90, lastPeer: "p1" });
    expect(cells[1]).toMatchObject({ from: 64, to: 127, ageMs: 5 });
  });
});

test("only the partitions of a node that is down lack a replica", () => {
  const ring = ["n2", "n3"].map((id, partition) => ({ partition, owners: ["n1", id], state: "" }));
  const lacking = cellsOf(2, [], 0).map((cell) => hasReplicaDown(cell, ring, new Set(["n3"])));
  expect(lacking).toEqual([false, true]);
});

test.each([
  ["the page was just opened", [3, 4], [1, 2, 3], "1 2 3 4"],
  ["the node has restarted", [1, 2], [20, 21], "1 2 gap 20 21"],
  ["the node has no samples", [1, 2], [], "1 2"],
  ["the clock was set back", [], [1, 2, 3, 4, 2, 3], "1 2 3"],
  ["the machine has slept", [], [1, 2, 5000], "5000"],
])("the charts join the page's samples and the node's: %s", (_, own, recorded, expected) => {
  const at = (seconds: readonly number[]) =>
    seconds.flatMap((second) => remembered([], sampleOf(["up"], { atMs: second * 1000 })));
  const points = pointsOf(withRecorded(at(own), at(recorded)));
  expect(points.map(({ past }) => (past ? past.atMs / 1000 : "gap")).join(" ")).toBe(expected);
});

test("the key browser opens on a bucket that has keys to list", () => {
  const of = (name: string, keys: number) => ({ name, size: { keys, bytes: keys } });
  const cache = { ...of("b", 9), cache: { bytesMax: 1, policy: "lru" } };
  expect(bucketToBrowse([of("a", 0), cache, of("c", 1)])).toBe("c");
  expect([[cache], [{ name: "old" }], []].map(bucketToBrowse)).toEqual(["b", "old", undefined]);
});

test("an ordinary bucket is called so, and shows its expiry events", () => {
  const bucket = { name: "carts", n: 3, conflicts: "siblings", expiryEvents: true };
  expect([kindOf(bucket), ...propertiesOf(bucket)]).toEqual(["ordinary", "n = 3", "expiry events"]);
});

test("a cluster is not healthy while a replica is rebuilt, although all nodes are up", () => {
  const sample = sampleOf(["up", "up", "up"]);
  const cluster = { ...sample.cluster, partitions: { serving: 0, syncing: 16 } };
  expect(healthOf({ ...sample, cluster }).title).toBe("16 partitions lack a complete replica");
});
