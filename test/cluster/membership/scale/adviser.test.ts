import { describe, expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import {
  advise,
  type ClusterLoad,
  type LoadSpan,
  type NodeLoad,
  SPAN_COUNT,
} from "../../../../src/cluster/membership/scale/adviser.ts";
import type { ScaleLimits } from "../../../../src/administration/scaling.ts";

const LIMITS: ScaleLimits = { min: 3, max: 12, perNode: 0 };
const GIB = 2 ** 30;
/** At which a node counts as full. */
const BUSY_FULL = 0.6;

const CALM: LoadSpan = { busy: 0.5, requests: 100, memory: 0.1 };
const nodeWith = (span: Partial<LoadSpan>, others: Partial<NodeLoad> = {}): NodeLoad => ({
  spans: Array.from({ length: SPAN_COUNT }, () => ({ ...CALM, ...span })),
  bytes: GIB,
  diskBytes: 10 * GIB,
  ...others,
});
const clusterOf = (nodes: readonly NodeLoad[], others: Partial<ClusterLoad> = {}): ClusterLoad => ({
  spanMs: 60_000,
  nodes,
  settledSpans: SPAN_COUNT,
  obstacle: "",
  shrinkObstacle: "",
  copies: 3,
  isMachineFull: false,
  ...others,
});
const many = (count: number, span: Partial<LoadSpan>, others: Partial<NodeLoad> = {}): NodeLoad[] =>
  Array.from({ length: count }, () => nodeWith(span, others));

describe("advise() asks for", () => {
  test.each([
    ["as many as there are at the right load", many(4, { busy: 0.6 }), 4, "busy"],
    ["as many as bring the load back to 1", many(4, { busy: 0.75 }), 5, "busy"],
    ["at most half as many again", many(4, { busy: 1 }), 6, "busy"],
    ["one less in calm", many(5, { busy: 0.2 }), 4, "busy"],
    [
      "one less in calm, where the memory of the others will do",
      many(5, { busy: 0.2, memory: 0.45 }),
      4,
      "memory",
    ],
    ["no less where it would not", many(5, { busy: 0.2, memory: 0.55 }), 5, "memory"],
    ["no less where it would be high then", many(5, { busy: 0.4 }), 5, "busy"],
    ["no less than copies want", many(3, { busy: 0.01 }), 3, "memory"],
    ["at most max", many(11, { busy: 1 }), 12, "busy"],
    [
      "more for want of memory on one node",
      [...many(4, {}), nodeWith({ memory: 0.7 })],
      6,
      "memory",
    ],
    [
      "more for want of disk on one node",
      [...many(4, {}), nodeWith({}, { diskBytes: GIB / 0.7 })],
      6,
      "disk",
    ],
    ["min at once", many(1, {}), 3, "limits"],
    ["one less than more than max", many(15, { busy: 0.55 }), 14, "limits"],
  ] as const)("%s", (_, nodes, wanted, because) => {
    const advice = advise(clusterOf(nodes), LIMITS);
    expect(advice).toMatchObject({ nodes: nodes.length, wanted, because, hold: "" });
  });

  test("more than a tenth more, which other autoscalers leave out", () => {
    for (const count of [3, 10, 20, 100]) {
      const { wanted } = advise(clusterOf(many(count, { busy: 0.67 })), { ...LIMITS, max: 999 });
      expect(wanted / count).toBeGreaterThan(1.1);
    }
  });

  test("what requests want where somebody says what a node can do, however busy it is", () => {
    const limits = { ...LIMITS, perNode: 1000 };
    const busy = clusterOf(many(4, { busy: 1, requests: 900 }), { isMachineFull: true });
    expect(advise(busy, limits)).toMatchObject({ wanted: 4, load: 0.9, because: "requests" });
    const asked = clusterOf(many(4, { busy: 0.1, requests: 1200 }), { isMachineFull: true });
    expect(advise(asked, limits)).toMatchObject({ wanted: 5, load: 1.2, because: "requests" });
  });
});

describe("advise() holds back", () => {
  const high = many(4, { busy: 0.9 });
  const calm = many(5, { busy: 0.1 });
  test.each([
    [
      "what the ring cannot do now",
      clusterOf(high, { obstacle: "n2 is not up" }),
      /^n2 is not up$/,
    ],
    [
      "growth soon after a change",
      clusterOf(high, { settledSpans: 6 }),
      /^only 6m of the required 7m /,
    ],
    [
      "shrinking after a change",
      clusterOf(calm, { settledSpans: 29 }),
      /^only 29m of the required 30m /,
    ],
    [
      "shrinking where a node is not measured for so long",
      clusterOf([...calm, nodeWith({}, { spans: [CALM] })]),
      /^only 1m of/,
    ],
    ["growth on a full machine", clusterOf(high, { isMachineFull: true }), /no idle core/],
    [
      "what takes hours",
      clusterOf(many(4, { busy: 0.9 }, { bytes: 200 * GIB, diskBytes: 2000 * GIB })),
      /^it would take about 196m, which is above --max-change-time$/,
    ],
    [
      "shrinking that it would not reverse",
      clusterOf(many(4, { busy: 0.1 }, { bytes: 100 * GIB, diskBytes: 2000 * GIB })),
      /^adding the node again would take about 163m/,
    ],
    ["growth beyond max", clusterOf(many(12, { busy: 1 })), /but the maximum is 12$/],
    [
      "growth for a load that has just begun",
      clusterOf(many(4, {}, { spans: [{ ...CALM, busy: 1 }] })),
      /above 110 % for 7m$/,
    ],
    [
      "fewer nodes than copies",
      clusterOf(many(5, {}), { copies: 5 }),
      /^5 replicas .* 5 nodes$/,
      4,
    ],
    [
      "fewer disks than needed",
      clusterOf(many(5, {}, { diskBytes: 2 * GIB })),
      /lack disk space/,
      4,
    ],
  ] as const)("%s", (_, cluster, hold, max = 12) => {
    const advice = advise(cluster, { ...LIMITS, max });
    expect(advice.wanted).toBe(cluster.nodes.length);
    expect(advice.hold).toMatch(hold);
  });

  test("nothing for hours where disks fill up", () => {
    const full = clusterOf(many(4, {}, { diskBytes: 500 * GIB, bytes: 400 * GIB }), {
      isMachineFull: true,
    });
    expect(advise(full, LIMITS)).toMatchObject({ wanted: 6, because: "disk", hold: "" });
  });
});

describe("advise() with much data", () => {
  const wantedOf = (count: number, busy: number, totalGib: number, limits = LIMITS): number => {
    const sizes = { bytes: (totalGib * GIB) / count, diskBytes: 1e6 * GIB };
    return advise(clusterOf(many(count, { busy }, sizes)), limits).wanted;
  };

  test("grows three nodes of up to 98 GiB, and larger ones if it may take longer", () => {
    expect([98, 99].map((gib) => wantedOf(3, 1, 3 * gib))).toEqual([4, 3]);
    expect(wantedOf(3, 1, 3 * 99, { ...LIMITS, changeMsMax: 3 * 3_600_000 })).toBe(4);
  });

  test("shrinks exactly the clusters that it would grow again", () => {
    for (let count = 4; count <= LIMITS.max; count++)
      for (let gib = 1; gib < 10_000; gib *= 1.3)
        expect(wantedOf(count, 0.01, gib) < count).toBe(wantedOf(count - 1, 1, gib) >= count);
  });
});

/** Minutes that a change of the ring takes. */
const CHANGE_MINUTES = 10;
const DAY_MINUTES = 1440;

/**
 * What a hand that follows the advice does in a day.
 *
 * @param loadOf by minute: the load of each node, if there were as many as at the beginning; 1 is right
 */
function dayOf(
  loadOf: (minute: number, node: number) => number,
  { nodes = 4, limits = LIMITS, seed = "day" } = {},
): string {
  const prng = new Prng(seed);
  const first = nodes;
  let history: LoadSpan[][] = Array.from({ length: nodes }, () => []);
  let changedAt = 0;
  let count = nodes;
  const counts = [count];
  for (let minute = 0; minute < DAY_MINUTES; minute++) {
    if (minute === changedAt) history = Array.from({ length: count }, (_, at) => history[at] ?? []);
    const isChanging = minute < changedAt;
    for (const [at, spans] of history.entries()) {
      // While nodes join, all are busier than their clients make them.
      const share = (loadOf(minute, at) * first) / history.length + (isChanging ? 0.4 : 0);
      const busy = Math.min(1, share * BUSY_FULL * (0.95 + 0.1 * prng.float()));
      spans.unshift({ busy, requests: 0, memory: 0.1 });
      spans.length = Math.min(spans.length, SPAN_COUNT);
    }
    const measured = history.map((spans) => ({ spans, bytes: GIB, diskBytes: 10 * GIB }));
    const { wanted } = advise(
      clusterOf(measured, {
        obstacle: isChanging ? "the ring is changing" : "",
        settledSpans: Math.max(0, minute - changedAt + 1),
      }),
      limits,
    );
    if (wanted === history.length) continue;
    count = wanted;
    counts.push(count);
    changedAt = minute + CHANGE_MINUTES;
  }
  return counts.join(" ");
}

const HOUR = 60;
const isAt = (minute: number, from: number, to: number): boolean =>
  minute >= from * HOUR && minute < to * HOUR;

describe("a day of a cluster that follows advise():", () => {
  test.each([
    ["steady", () => 0.9, "4"],
    ["a step up", (minute: number) => (minute < 9 * HOUR ? 0.8 : 1.4), "4 6"],
    ["a long step up", (minute: number) => (minute < 9 * HOUR ? 0.8 : 1.7), "4 6 7"],
    ["office hours", (minute: number) => (isAt(minute, 9, 17) ? 1.4 : 0.85), "4 6 5"],
    ["a slow rise", (minute: number) => 0.8 + (0.7 * minute) / DAY_MINUTES, "4 5 6"],
    ["saw teeth of half an hour", (minute: number) => 0.7 + (0.7 * (minute % 30)) / 30, "4 5"],
    ["saw teeth of an hour", (minute: number) => 0.7 + (0.7 * (minute % 60)) / 60, "4 5"],
    ["one hot node", (_: number, node: number) => (node === 0 ? 1.6 : 0.75), "4"],
  ] as const)("%s", (_, loadOf, counts) => {
    for (const seed of ["a", "b", "c"]) expect(dayOf(loadOf, { seed })).toBe(counts);
  });

  test("a spike of 5 minutes changes nothing, however high it is and whenever it comes", () => {
    for (const start of [600, 600.1, 600.5, 600.9])
      for (const height of [1.2, 2, 10]) {
        const partOf = (minute: number): number =>
          Math.max(0, Math.min(minute + 1, start + 5) - Math.max(minute, start));
        expect(dayOf((minute) => 0.8 + (height - 0.8) * partOf(minute))).toBe("4");
      }
  });

  test("it never has fewer nodes than min, nor more than max", () => {
    const wild = (minute: number): number => (isAt(minute, 6, 12) ? 9 : 0.01);
    const counts = dayOf(wild, { nodes: 4, limits: { min: 3, max: 8, perNode: 0 } }).split(" ");
    expect(Math.max(...counts.map(Number))).toBe(8);
    expect(Math.min(...counts.map(Number))).toBe(3);
    expect(counts.at(-1)).toBe("3");
  });
});

test("a disk that one partition fills gets no further node, unless the cluster is busy too", () => {
  const adviceWith = (partitionBytes: number, busy: number) =>
    advise(
      clusterOf([...many(4, { busy }), nodeWith({ busy }, { bytes: 8 * GIB, partitionBytes })]),
      LIMITS,
    );
  expect(adviceWith(7 * GIB, 0.5)).toMatchObject({
    wanted: 5,
    hold: expect.stringContaining("one partition"),
  });
  expect(adviceWith(GIB, 0.5)).toMatchObject({ wanted: 7, hold: "" });
  expect(adviceWith(7 * GIB, 0.9)).toMatchObject({ wanted: 7, hold: "" });
});
