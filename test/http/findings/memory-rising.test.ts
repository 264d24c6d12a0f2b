/** The rule for rising memory on synthetic series, and its way from a node's meter to the findings. */
import { describe, expect, test } from "bun:test";
import { NODE_FACTS } from "../../../src/administration/node-reports.ts";
import { MemoryTrend, SAMPLE_MS } from "../../../src/node/memory-trend.ts";
import type { FindingsReport } from "../../../src/administration/findings.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { fakeMeter } from "../../support/fakes/fake-meter.ts";

const MIB = 2 ** 20;
const MINUTE_MS = 60_000;
const WARM_MIB = 640;
const DAY = 24 * 60;

/** MiB by the minute. */
type Series = (minute: number) => number;

const saw =
  (mib: number, minutes: number): Series =>
  (at) =>
    (mib * (at % minutes)) / minutes;
const ramp =
  (mib: number, minutes: number): Series =>
  (at) =>
    mib * Math.min(1, at / minutes);
const leak =
  (mibPerHour: number, from = 0): Series =>
  (at) =>
    (mibPerHour * Math.max(0, at - from)) / 60;
const level =
  (mib: number, from = 0): Series =>
  (at) =>
    at >= from ? mib : 0;
const sum =
  (...parts: Series[]): Series =>
  (at) =>
    parts.reduce((mib, part) => mib + part(at), 0);

/** The times at which the memory counts as rising, in minutes. It is asked every five, for two days. */
function risingMinutes(own: Series, data: Series = level(0)): number[] {
  const trend = new MemoryTrend(WARM_MIB * MIB);
  const minutes: number[] = [];
  for (let atMs = SAMPLE_MS; atMs <= 2 * DAY * MINUTE_MS; atMs += SAMPLE_MS) {
    const at = atMs / MINUTE_MS;
    trend.record((own(at) + data(at)) * MIB, data(at) * MIB);
    if (at % 5 === 0 && trend.rise() !== undefined) minutes.push(at);
  }
  return minutes;
}

describe("MemoryTrend", () => {
  test.each([5, 60, 240, DAY])("a warm-up of %d minutes is no rise", (minutes) => {
    expect(risingMinutes(sum(level(80), ramp(420, minutes), saw(128, 45)))).toEqual([]);
  });

  test.each([1, 7, 50, 300, 2 * DAY])("a sawtooth of %d minutes is no rise", (minutes) => {
    expect(risingMinutes(sum(level(600), saw(128, minutes)))).toEqual([]);
    expect(risingMinutes(sum(level(600), saw(1150, minutes)), level(4000))).toEqual([]);
  });

  test("one step in the load is no rise", () => {
    expect(risingMinutes(sum(level(400), level(600, 200), saw(128, 3)))).toEqual([]);
  });

  test("a cache that fills, or the Bloom filters of a growing store, are no rise", () => {
    const own = sum(level(500), saw(128, 3));
    for (const data of [ramp(4000, 90), leak(20)]) {
      expect(risingMinutes(own, data)).toEqual([]);
      expect(risingMinutes(sum(own, data))).not.toEqual([]);
    }
  });

  test.each([
    [30_000, 60],
    [400, 60],
    [100, 240],
    [15, DAY],
  ])("a leak of %d MiB an hour is found within %d minutes", (mibPerHour, minutes) => {
    for (const from of [0, DAY]) {
      const [first] = risingMinutes(sum(level(400), saw(128, 4), leak(mibPerHour, from)));
      expect(first).toBeWithin(from, from + minutes + 1);
    }
  });

  test("a leak is reported for as long as it lasts, also beside a filling cache", () => {
    const minutes = risingMinutes(sum(level(400), ramp(400 * 10, 600)), ramp(200, 90));
    expect(minutes.filter((at) => at <= 600)).toHaveLength((600 - 55) / 5);
    expect(minutes.at(-1)).toBeLessThan(600 + DAY);
  });
});

test("the findings name a node whose memory leaks, and its facts tell the other nodes", () => {
  const cluster = new SimCluster("findings of a leak", {
    nodes: 1,
    ports: ({ clock }) => ({
      meter: fakeMeter(() => MIB * (400 + leak(600)(clock.monoMs() / MINUTE_MS))),
    }),
  }).form();
  const foundAfter = (minutes: number) => {
    cluster.world.run(minutes * MINUTE_MS);
    const { findings } = cluster.json<FindingsReport>(0, "/v1/cluster/findings");
    return findings.filter(({ code }) => code === "memory-rising");
  };
  expect(foundAfter(30)).toEqual([]);
  expect(foundAfter(31)).toMatchObject([
    {
      nodes: ["n1"],
      message: expect.stringContaining("n1 has gained 450.0 MiB in the last 60 min"),
    },
  ]);
  const { memoryRise } = NODE_FACTS.parse(cluster.json(0, "/v1/admin/facts"));
  expect(memoryRise?.spanMs).toBe(60 * MINUTE_MS);
});
