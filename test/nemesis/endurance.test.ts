/** Each check of an endurance run is shown evidence that it must accept, and similar evidence that it must reject. */
import { describe, expect, test } from "bun:test";
import type { Outcome } from "../../src/checkers/history.ts";
import type { RegisterCall } from "../../src/checkers/register.ts";
import { Documents } from "../harness/nemesis/endurance/documents.ts";
import {
  type EnduranceEvidence,
  SETTLING_MS,
  judgeEndurance,
} from "../harness/nemesis/endurance/verdict.ts";
import type { Call, CountCall, KeyCalls } from "../harness/nemesis/key-calls.ts";
import { drawClients } from "../harness/nemesis/load.ts";
import { SPARED, drawEndurancePlan } from "../harness/nemesis/plan.ts";

const FAULT_MS = 1000;
const CALM_MS = FAULT_MS + SETTLING_MS + 1;
const FINAL_MS = 2 * CALM_MS;
const SAMPLE = { memoryMib: 150, descriptors: 50, threads: 12, diskMib: 20 };

const at = (startMs: number, outcome: Outcome = "ok"): Call => ({
  startMs,
  endMs: startMs + 5,
  outcome,
});
const add = (name: string, result: number, call: Call): CountCall => ({
  ...call,
  kind: "add",
  name,
  result,
});
const count = (result: number, ms = FINAL_MS): CountCall => ({
  ...at(ms),
  kind: "read",
  name: "read",
  result,
});
const set = (arg: string, call: Call): RegisterCall => ({
  ...call,
  id: call.startMs,
  kind: "write",
  arg,
});
const get = (result: string, ms = FINAL_MS): RegisterCall => ({
  ...at(ms),
  id: ms,
  kind: "read",
  result,
});

const NONE: KeyCalls = { registers: {}, counts: {}, lists: {} };
const string = (...k: RegisterCall[]): KeyCalls => ({ ...NONE, registers: { k } });
const counter = (...k: CountCall[]): KeyCalls => ({ ...NONE, counts: { k } });
const list = (k: string[], ...calls: CountCall[]): KeyCalls => ({
  ...counter(...calls),
  lists: { k },
});

const SOUND = list(
  ["a", "b"],
  add("a", 1, at(0)),
  add("b", 0, at(10, "info")),
  add("c", 0, at(20, "info")),
  count(2),
);
const EVIDENCE: EnduranceEvidence = {
  redis: { "redis-ordinary": SOUND, "redis-default": SOUND },
  strangeReplies: [],
  faults: [{ fromMs: FAULT_MS, toMs: FAULT_MS }],
  samples: [SAMPLE, SAMPLE, SAMPLE],
  exercised: { flushes: 1 },
};

function found(more: Partial<EnduranceEvidence>): string[] {
  const violations = judgeEndurance({ ...EVIDENCE, ...more }).flatMap((part) => part.violations);
  return [...new Set(violations.map(({ invariant }) => invariant))];
}

const ordinary = (calls: KeyCalls) => ({ redis: { ...EVIDENCE.redis, "redis-ordinary": calls } });
const strong = (calls: KeyCalls) => ({ redis: { ...EVIDENCE.redis, "redis-default": calls } });

describe("judgeEndurance()", () => {
  test("accepts commands of unknown outcome, whether or not they took effect", () => {
    expect(found({})).toEqual([]);
  });

  test.each<[string, string, (ms: number) => KeyCalls]>([
    ["a lost item", "pushes", (ms) => list(["b"], add("a", 1, at(ms)), add("b", 1, at(ms)))],
    ["a lost increment", "increments", (ms) => counter(add("a", 1, at(ms)), count(0))],
    [
      "a count given twice at once",
      "increments",
      (ms) => counter(add("a", 1, at(ms)), add("b", 1, at(ms))),
    ],
    [
      "a count given again",
      "increments",
      (ms) => counter(add("a", 1, at(ms)), add("b", 1, at(FINAL_MS))),
    ],
    [
      "a count that goes back",
      "reads",
      (ms) => counter(add("a", 0, at(ms, "info")), count(1, ms), count(0)),
    ],
    [
      "a lost SET",
      "strings",
      (ms) => string(set("a", at(0)), set("b", at(ms)), get("b", ms + 9), get("a")),
    ],
  ])("excuses and counts %s only in an ordinary bucket during a takeover", (_, figure, lossAt) => {
    const excused = ordinary(lossAt(FAULT_MS));
    expect(found(excused)).toEqual([]);
    const figures = judgeEndurance({ ...EVIDENCE, ...excused }).flatMap((part) => part.figures);
    expect(figures.join()).toContain(`"${figure}":1`);
    const expected = [figure === "strings" ? "linearizable" : "lost"];
    expect(found(strong(lossAt(FAULT_MS)))).toEqual(expected);
    expect(found(ordinary(lossAt(FAULT_MS - 20)))).toEqual(expected);
    expect(found(ordinary(lossAt(CALM_MS)))).toEqual(expected);
  });

  const [answered, refused, unknown] = [at(FAULT_MS), at(FAULT_MS, "fail"), at(FAULT_MS, "info")];
  test.each<[string, string, KeyCalls]>([
    ["an increment that counts twice", "wrong answer", counter(add("a", 1, answered), count(2))],
    ["a refused increment that counts", "wrong answer", counter(add("a", 0, refused), count(1))],
    ["a refused item", "wrong answer", list(["a"], count(0, 0), add("a", 0, refused))],
    ["a doubled item", "wrong answer", list(["a", "a"], count(0, 0), add("a", 0, unknown))],
    [
      "a moved item",
      "wrong answer",
      list(["b", "a"], add("a", 1, answered), add("b", 2, answered)),
    ],
    ["a refused value", "linearizable", string(set("a", refused), get("a", FAULT_MS + 9))],
    ["a bucket that answers nothing", "share", counter(add("a", 0, refused))],
    ["a bucket without calls", "share", NONE],
  ])("never excuses %s", (_, invariant, calls) => {
    expect(found(ordinary(calls))).toEqual([invariant]);
  });

  test.each(Object.entries({ memoryMib: 220, descriptors: 90, threads: 21, diskMib: 150 }))(
    "finds a leak of %s, and accepts a peak",
    (quantity, amount) => {
      const grown = { ...SAMPLE, [quantity]: amount };
      expect(found({ samples: [SAMPLE, SAMPLE, grown] })).toEqual(["leak"]);
      expect(found({ samples: [SAMPLE, grown, SAMPLE] })).toEqual([]);
    },
  );

  test("finds an unexpected error, and a run that has left something out", () => {
    expect(found({ strangeReplies: ["WRONGTYPE"] })).toEqual(["Redis error"]);
    expect(found({ exercised: { flushes: 0 } })).toEqual(["not exercised"]);
    expect(found({ samples: [] })).toEqual(["not exercised"]);
  });
});

test("a document is JSON of 20 to 100 KB, and stands for its value only while it is whole", () => {
  const documents = new Documents();
  for (let i = 0; i < 200; i++) {
    const value = `c1.${i}`;
    const text = documents.expand(value);
    expect(documents.shrink(text)).toBe(value);
    if (text === value) continue;
    expect(JSON.parse(text).document).toBe(value);
    expect(text.length).toBeWithin(20_000, 100_000);
    expect(documents.shrink(text.replace("paid", "sent"))).not.toBe(value);
    expect(documents.shrink(text.slice(0, -1))).not.toBe(value);
  }
  expect(documents.counts.verified).toBeWithin(20, 60);
});

test("drawEndurancePlan() has a fault every minute or two, and kills all nodes but the spared one", () => {
  const { faults } = drawEndurancePlan("1", { durationMs: 120 * 60_000 });
  for (const [index, { atMs }] of faults.entries())
    expect(atMs - (faults[index - 1]?.atMs ?? 0)).toBeWithin(60_000, 120_001);
  const killed = new Set(faults.flatMap(({ kind, nodes }) => (kind === "kill" ? nodes : [])));
  expect([killed.size, killed.has(SPARED)]).toEqual([4, false]);
  expect(new Set(faults.map(({ kind }) => kind)).size).toBe(6);
});

test("drawClients() gives a delayed client the keys of the present window", () => {
  let elapsedMs = 0;
  const { steps } = drawClients("1", 10_000, 30, () => elapsedMs)[0]!;
  elapsedMs = 200_000;
  expect(steps.filter(({ key }) => key.startsWith("w10-")).length).toBeGreaterThan(
    steps.length / 2,
  );
});
