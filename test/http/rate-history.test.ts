import { estimateShallowMemoryUsageOf } from "bun:jsc";
import { expect, test } from "bun:test";
import { RateHistory } from "../../src/http/observe/rate-history.ts";
import { HttpCounters } from "../../src/http/request/http-counters.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { fakeMeter } from "../support/fakes/fake-meter.ts";
import { strictJobs } from "../harness/parts/open-store.ts";

function started(downCount: number) {
  const [counters, clock] = [new HttpCounters(), new TurnClock()];
  const history = new RateHistory(
    counters,
    clock,
    fakeMeter(() => 5e8),
  );
  const node = { view: { down: Array.from({ length: downCount }, (_, index) => `n${index}`) } };
  history.start(node, strictJobs(clock));
  return { kv: counters.kv, clock, history, node };
}

/** Counts shared objects each time, and 16 bytes more for each member, so it overestimates. */
function bytesOf(value: unknown): number {
  if (typeof value === "string") return 32 + 2 * value.length;
  if (!(value instanceof Object)) return 0;
  const members = Object.values(value).map((member) => 16 + bytesOf(member));
  return members.reduce((sum, bytes) => sum + bytes, estimateShallowMemoryUsageOf(value));
}

test("RateHistory records each second by itself, until it is stopped", () => {
  const { kv, clock, history, node } = started(0);
  for (const ms of [100, 100]) kv.read.ok.record(ms);
  clock.advance(1000);
  kv.read.ok.record(1);
  kv.write.failed.record(1);
  node.view = { down: ["n2"] };
  clock.advance(1000);
  kv.read.ok.record(4);
  clock.advance(1000);
  clock.advance(1000);
  history.stop();
  clock.advance(1000);
  const rows = history.samples.map(({ rates, latency, nodesDown }) =>
    [rates.reads, rates.failed, Math.round(latency.read.p99), nodesDown].join(),
  );
  expect(rows).toEqual(["2,0,106,0", "1,1,1,1", "1,0,4,1", "0,0,0,1"]);
});

test("RateHistory keeps 15 minutes in less than 2 MiB, also among 1,000 members", () => {
  const [few, many] = [2, 999].map((downCount) => {
    const { kv, clock, history } = started(downCount);
    for (let second = 0; second < 3600; second++) {
      for (const { ok } of [kv.read, kv.write]) ok.record(second / 7);
      clock.advance(1000);
    }
    expect(history.samples).toHaveLength(900);
    expect(clock.wallMs() - history.samples[0]!.atMs).toBe(899_000);
    return bytesOf(history.samples);
  });
  expect(Math.max(few!, many!)).toBeLessThan(2 * 2 ** 20);
});

test("RateHistory records the memory, and the longest pause of each kind in each second", () => {
  const clock = new TurnClock();
  const meter = fakeMeter(() => 1000);
  const { young, full } = meter.gcPauses;
  full.record(500);
  const history = new RateHistory(new HttpCounters(), clock, meter);
  history.start({ view: { down: [] } }, strictJobs(clock));
  for (const ms of [1, 8, 2]) young.record(ms);
  clock.advance(1000);
  young.record(4);
  full.record(30);
  clock.advance(1000);
  clock.advance(1000);
  const rows = history.samples.map(({ runtime }) => Object.values(runtime!).map(Math.round).join());
  expect(rows).toEqual(["1000,8,0", "1000,4,31", "1000,0,0"]);
});
