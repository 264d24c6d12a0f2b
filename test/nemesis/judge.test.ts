/** The judge of a nemesis run is shown what it must find; the checkers behind it have their own tests. */
import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Explanation } from "../../src/checkers/calm.ts";
import { type Attempt, History, type Operation, type Seen } from "../../src/checkers/history.ts";
import { loadEvidence, saveEvidence } from "../harness/nemesis/history-file.ts";
import { type Evidence, SCHEDULING_MS, judge } from "../harness/nemesis/judge.ts";
import { BUCKETS } from "../harness/nemesis/load.ts";

const PLAIN = BUCKETS[0]!;
const NODE = "0000000000000001";

const seenOf = (counter: number): Seen => ({
  vector: new Map([[NODE, counter]]),
  dots: new Set<string>(),
  hlc: counter,
});
const attemptAt = (startMs: number, endMs: number, status: number): Attempt => {
  const code = status === 0 ? "lost" : "";
  return { node: "n1", startMs, endMs, status, code, detail: "" };
};

/** A put that was acknowledged with the dot of `counter`, and the final read of its key, which shows it. */
function soundHistory(): { history: History; write: Operation; final: Operation } {
  const history = new History();
  const common = { bucket: PLAIN, key: "k", ok: 3, primary: 3, outcome: "ok" } as const;
  const put = { client: "c1", kind: "put", value: "c1.1", startMs: 0, endMs: 5 } as const;
  const write = history.begin({ ...common, ...put, seen: seenOf(7), dot: `${NODE}.7` });
  write.attempts.push(attemptAt(0, 5, 204));
  const versions = [{ dot: `${NODE}.7`, value: "c1.1" }];
  const get = { client: "judge", kind: "get", startMs: 100, endMs: 110 } as const;
  const final = history.begin({ ...common, ...get, seen: seenOf(7), versions });
  return { history, write, final };
}

const EQUAL: Explanation = {
  partition: 1,
  owners: [{ node: "n1", reachable: true, dots: [], stateHash: "a" }],
  fallbacks: [],
  equal: true,
};

const READ = {
  id: 1,
  kind: "read",
  startMs: 0,
  endMs: 1,
  outcome: "ok",
  result: undefined,
} as const;

function evidenceOf(history: History, more: Partial<Evidence> = {}): Evidence {
  return {
    history,
    disturbances: {},
    waits: [],
    strong: { registers: { a: [READ] }, counts: {}, lists: {} },
    isGray: false,
    explained: [["plain/k", EQUAL]],
    rings: [["n1", "1"]],
    hints: [],
    observed: [],
    ...more,
  };
}

function found(history: History, more: Partial<Evidence> = {}): string[] {
  return [
    ...new Set(judge(evidenceOf(history, more)).violations.map(({ invariant }) => invariant)),
  ];
}

describe("the judge of a nemesis run", () => {
  test("finds nothing where nothing is wrong", () => {
    const { history } = soundHistory();
    expect(found(history)).toEqual([]);
  });

  test("S1: finds an acknowledged write that the final read does not know", () => {
    const { history, final } = soundHistory();
    final.versions = [];
    final.seen = seenOf(0);
    expect(found(history)).toContain("S1");
  });

  test("finds what the run has seen besides its history", () => {
    const { history } = soundHistory();
    const differs = { ...EQUAL, equal: false };
    const end = [{ invariant: "a node ended", message: "n1 ended by itself", key: "" }];
    const lateMs = 2000 + SCHEDULING_MS + 501;
    const wait = {
      operation: "#0",
      node: "n1",
      startMs: 0,
      forMs: lateMs,
      timeoutMs: 2000,
      isExcused: false,
    };
    const rings = Object.entries({ n1: "1", n2: "2" });
    expect(found(history, { explained: [["plain/k", differs]] })).toEqual(["L1"]);
    expect(found(history, { rings })).toEqual(["L3"]);
    expect(found(history, { hints: [{ node: "n2", count: 1, bytes: 9 }] })).toEqual(["L4"]);
    expect(found(history, { waits: [wait] })).toEqual(["L5"]);
    expect(found(history, { waits: [{ ...wait, isExcused: true }] })).toEqual([]);
    expect(found(history, { observed: end })).toEqual(["a node ended"]);
  });

  test("finds in evidence that was kept what it found before", async () => {
    const { history, final } = soundHistory();
    final.versions = [];
    const directory = mkdtempSync(join(tmpdir(), "hutch-kept-history-"));
    try {
      const strong = {
        registers: { a: [READ], b: [{ ...READ, result: "x" }] },
        counts: {},
        lists: {},
      };
      const evidence = evidenceOf(history, { strong, hints: [{ node: "n2", count: 1, bytes: 9 }] });
      await saveEvidence(evidence, directory);
      const verdict = judge(await loadEvidence(directory));
      expect(verdict).toEqual(judge(evidence));
      expect(verdict.violations.map(({ invariant }) => invariant)).toEqual([
        "linearizable",
        "S1",
        "L4",
      ]);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });

  test("finds a run in which almost nothing was answered", () => {
    const { history } = soundHistory();
    for (let i = 0; i < 10; i++)
      history.begin({
        client: "c2",
        kind: "get",
        bucket: PLAIN,
        key: "k",
        startMs: 0,
        outcome: "fail",
      });
    expect(found(history)).toEqual(["share"]);
  });

  test("lets a write that a stopped node was sent take effect when the node wakes, and no later", () => {
    const staleMs = 60_000;
    const endOf = (awakeMs: number): number => {
      const { history } = soundHistory();
      const put = { kind: "put", bucket: PLAIN, key: "k", value: "c2.1", startMs: 0 } as const;
      const lost = history.begin({ client: "c2", ...put, endMs: 4000, outcome: "info" });
      lost.attempts.push(attemptAt(0, 4000, 0));
      found(history, { disturbances: { n1: [{ fromMs: 0, toMs: awakeMs }] } });
      return lost.endMs;
    };
    expect(endOf(staleMs)).toBe(staleMs);
    expect(endOf(0)).toBe(4000);
  });
});
