/** The checks of `bench/soak.ts` can fail: each gets a series, a log or a store that is wrong. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { KeyLedger, type KeySet } from "../../bench/soak/application/key-ledger.ts";
import { VersionedText } from "../../bench/soak/application/versioned-text.ts";
import { chartOf } from "../../bench/soak/chart.ts";
import { MAIN_HEAP_MARK, pausesIn } from "../../bench/soak/gc-log.ts";
import { ALLOWANCES, trendOf } from "../harness/growth.ts";
import { readOptions } from "../../bench/soak/plan.ts";
import { type Row, type Run, faultsOf, holdsP99 } from "../../bench/soak/results.ts";
import { Prng } from "../../src/base/prng.ts";

describe("trendOf()", () => {
  const grows = (seconds: number, mibAt: (second: number) => number): boolean | undefined =>
    trendOf(
      Array.from({ length: seconds }, (_, second) => mibAt(second)),
      ALLOWANCES.memory,
    )?.isGrowing;

  test("memory that rises by 8 MiB a second grows within a minute", () => {
    expect(grows(60, (second) => 844 + 8 * second)).toBe(true);
  });

  test("a leak of 150 MiB an hour grows within an hour, also under a sawtooth", () => {
    expect(grows(3600, (second) => 400 + second / 24 + 2 * (second % 85))).toBe(true);
  });

  test("a sawtooth, a flush at the end, and a decline are level", () => {
    expect(grows(300, (second) => 300 + 2 * (second % 85))).toBe(false);
    expect(grows(300, (second) => (second < 290 ? 300 : 880))).toBe(false);
    expect(grows(300, (second) => 900 - 2 * second)).toBe(false);
  });

  test("two samples have no trend", () => {
    expect(grows(2, (second) => 1000 * second)).toBeUndefined();
  });
});

describe("the results", () => {
  const latencies = { p50: 1, p99: 5, p999: 20, longest: 30 };
  const service = { served: 4000, reads: latencies, writes: latencies };
  const rowsOf = (changesAt: (minute: number) => Partial<Row>): Row[] =>
    [0, 1, 2, 3].map((minute) => ({
      ...{ ...service, endSecond: 60 * (minute + 1), isWarmup: minute === 0, failedCount: 0 },
      ...{ memoryMib: [minute === 0 ? 100 : 400], descriptors: 300, diskMib: 1000, backlog: 2 },
      ...{ serverCores: 1, generatorCores: 0.1, ...changesAt(minute) },
    }));
  const level: Run = {
    ...{ ...service, name: "hutch", role: "own", rate: 4000, rows: rowsOf(() => ({})) },
    ...{ problems: {}, diskReadMib: 0, collections: undefined, readBack: undefined },
  };
  const faults = (changes: Partial<Run>, ...args: string[]): string[] =>
    faultsOf({ plan: readOptions(args).plan, runs: [{ ...level, ...changes }] });
  const rows = rowsOf((minute) => ({
    ...{ memoryMib: [500 * minute], descriptors: 100 * minute },
    ...{ diskMib: 1000 * minute, backlog: 3 * minute },
  }));

  test("growth after the warm-up is a fault of this checkout only", () => {
    expect(faults({})).toEqual([]);
    expect(faults({ rows })).toEqual([
      "hutch: memory grew from 500 to 1500",
      "hutch: descriptors grew from 100 to 300",
      "hutch: disk grew from 1000 to 3000",
      "hutch: backlog grew from 3 to 9",
    ]);
    expect(faults({ rows, role: "other" })).toEqual([]);
  });

  test("a search excuses overload, but no wrong answer and no lost write", () => {
    const problems = { "503 overloaded": 7, "wrong body": 1 };
    const readBack = { acknowledgedCount: 1, keyCount: 1, losses: ["a write is lost"] };
    expect(faults({ problems })).toHaveLength(2);
    expect(faults({ problems, rows }, "--rate", "max")).toEqual(["hutch: 1 x wrong body"]);
    expect(faults({ problems, readBack, role: "other" })).toEqual([
      "hutch: 1 x wrong body",
      "hutch: a write is lost",
    ]);
  });

  test("a rate holds only with both p99 below 10 ms and no failure", () => {
    const runs = [
      level,
      { ...level, writes: { ...latencies, p99: 10 } },
      { ...level, problems: { unanswered: 1 } },
    ];
    expect(runs.map(holdsP99)).toEqual([true, false, false]);
  });

  test("the chart has a line for each contestant in each panel", () => {
    const svg = chartOf({
      plan: readOptions([]).plan,
      runs: [level, level, { ...level, name: "Kvrocks", rows }],
    });
    expect(svg.match(/<polyline/g)).toHaveLength(6);
    expect(svg).not.toMatch(/NaN|undefined/);
  });
});

describe("pausesIn()", () => {
  const start = `[GC<0xb>: starting 0.1ms]\n${MAIN_HEAP_MARK}\n[GC<0xa>: START M 1kb => FullCollection, p=99ms (max 99), cycle 99ms END]\n`;
  const worker = "[GC<0xb>: START M 9kb => EdenCollection, p=70ms (max 99), cycle 70ms END]\n";

  test("takes the main heap's pauses after the offset, with their epilogue and sweep", () => {
    const log = [
      `${start}${worker}[GC<0xa>: START M 9kb => EdenCollection, p=4ms (max 99), cycle 4ms END]`,
      "[GC<0xa>: START M 9kb => FullCollection, v=0kb (C:0 M:0) p=8ms (max 99)...]",
      `[GC<0xa>: M 9kb ${worker} => 5kb, p=20ms (max 99), cycle 50ms END]`,
      "[GC<0xa>: epilogue 1ms]\n[GC<0xa>: Full sweep: 9kb => 5kb, 2.5ms]\n[GC<0xb>: epilogue 7ms]",
    ].join("\n");
    expect(pausesIn(log, start.length)).toEqual([
      { ms: 4, isFull: false },
      { ms: 8, isFull: true },
      { ms: 23.5, isFull: true },
    ]);
  });

  test("refuses a log without the mark", () => {
    expect(() => pausesIn(worker, 0)).toThrow("no main heap");
  });
});

describe("KeyLedger", () => {
  /** One key, which has been written twice. */
  async function written(properties: Partial<KeySet> = {}) {
    const store = { version: 0, nowMs: 10_000 };
    const set: KeySet = {
      ...{ name: "keys", keyCount: 1, ...properties },
      write: async (_, version) => (store.version = version),
      read: async () => store.version,
    };
    const ledger = new KeyLedger(set, new Prng("ledger"), () => store.nowMs);
    await ledger.write();
    store.nowMs += 2000;
    await ledger.read();
    await ledger.write();
    const outcome = (version: number, afterMs = 0): Promise<string> => {
      [store.version, store.nowMs] = [version, 12_000 + afterMs];
      return ledger.check(0).then(
        () => "right",
        (error: Error) => error.message.split(" ").at(-1)!,
      );
    };
    return { ledger, outcome };
  }

  test("a lost, a stale and a repeated write are wrong", async () => {
    const { outcome } = await written();
    expect([await outcome(0), await outcome(1), await outcome(2), await outcome(3)]).toEqual([
      "absence",
      "version",
      "right",
      "version",
    ]);
  });

  test("a key is not written again before it is read back", async () => {
    const { ledger } = await written();
    await expect(ledger.write()).rejects.toThrow("waits to be read back");
    await ledger.read();
    await ledger.write();
    expect(ledger.acknowledgedCount).toBe(3);
  });

  test("a session expires neither early nor late", async () => {
    const { outcome } = await written({ ttlMs: 60_000 });
    expect([await outcome(0, 50_000), await outcome(0, 70_000), await outcome(2, 70_000)]).toEqual([
      "absence",
      "right",
      "expiry",
    ]);
  });

  test("a cache may evict a key, but not serve an old version", async () => {
    const { outcome } = await written({ mayEvict: true });
    expect([await outcome(0), await outcome(1)]).toEqual(["right", "version"]);
  });

  test("a bounded read may be stale only within its bound", async () => {
    const { outcome } = await written({ stalenessMs: 1000 });
    expect([await outcome(1, 900), await outcome(1, 1100)]).toEqual(["right", "version"]);
  });
});

test("VersionedText refuses a changed byte and the value of another key", () => {
  const texts = new VersionedText("keys", 100);
  expect(texts.versionIn(texts.of(7, 3), 7)).toBe(3);
  expect(() => texts.versionIn(`${texts.of(7, 3).slice(0, -1)}!`, 7)).toThrow("wrong body");
  expect(() => texts.versionIn(texts.of(8, 3), 7)).toThrow("wrong body");
});
