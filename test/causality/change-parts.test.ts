/** Values that merge by themselves, against a dumb twin that keeps all operations with what each had seen. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { utf8Text } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { type Actor, joinActor } from "../../src/causality/actor.ts";
import { type Change, readChange } from "../../src/causality/change.ts";
import { changeParts, PARTS_MAX, type ChangeSetting } from "../../src/causality/change-parts.ts";
import { shownValues } from "../../src/causality/fold.ts";
import { type Payload, tombstone } from "../../src/causality/payload.ts";
import { piecesOf } from "../../src/causality/pieces.ts";
import { encodeRecord, type Record } from "../../src/causality/record.ts";
import { contextOf, merge } from "../../src/causality/siblings.ts";
import {
  foldTwin,
  mergeTwins,
  NO_OPERATIONS,
  type Twin,
  writeTwin,
} from "../support/models/merging-twin.ts";

const NODES = ["a1", "b2", "c3"].map((end) => end.padStart(16, "0"));
const [A, B] = NODES.map((node) => joinActor(node, 1)) as [Actor, Actor];
/** Dots between two writes, so that those of one never meet the next. */
const STRIDE = 16;

const SETTING = {
  nowMs: 1000,
  context: undefined,
  newKeyExpiresAtMs: 0,
  extendedToMs: 0,
  settledHlc: 0,
} satisfies Partial<ChangeSetting>;

function change(before: Record, json: object, setting: Partial<ChangeSetting> = {}): Record {
  const { actor = A, counter = 1 + Math.max(0, ...before.map((entry) => entry.counterMax)) } =
    setting;
  const whole = { ...SETTING, actor, counter, hlc: counter, ...setting };
  return changeParts(before, readChange(json), whole);
}

function bytesOf(record: Record): Uint8Array {
  const writer = new ByteWriter(256);
  if (record.length > 0) encodeRecord(writer, record);
  return writer.finish();
}

/** "" where the key is absent. */
function seen(record: Record, nowMs = 1000): string {
  const [shown] = record.length === 0 ? [] : shownValues(record);
  if (shown === undefined || shown.payload.isTombstone) return "";
  const { expiresAtMs, value } = shown.payload;
  return expiresAtMs !== 0 && expiresAtMs <= nowMs ? "" : utf8Text(value)!;
}

const field = fc.constantFrom("tea", "milk", "é", "🐇", "\ufffd");
const member = fc.constantFrom("x", "y", 1, null);
const amount = fc.integer({ min: -3, max: 9 });
const list = fc.array(member, { minLength: 1, maxLength: 2 });

/** Everything that can be asked for. */
const anyChange = fc.oneof(
  fc.record({ increment: fc.dictionary(field, amount, { maxKeys: 2 }) }),
  fc.record({ delete: fc.array(field, { maxLength: 2 }) }),
  fc.record({ set: fc.dictionary(field, fc.constantFrom(true, "Ann", [1]), { maxKeys: 2 }) }),
  fc.record({ add: fc.dictionary(field, list, { maxKeys: 2 }) }),
  fc.record({ remove: fc.dictionary(field, list, { maxKeys: 2 }) }),
  fc.record({ increment: amount }),
  fc.record({ add: list }),
  fc.record({ remove: list }),
);

/** One thing in a cart, so that counting and removing meet all the time. */
const cartChange = fc.oneof(
  { weight: 3, arbitrary: amount.map((tea) => ({ increment: { tea } })) },
  { weight: 2, arbitrary: fc.constant({ delete: ["tea"] }) },
  amount.map((tea) => ({ delete: ["tea"], increment: { tea } })),
);

const setChange = fc.oneof(
  list.map((add) => ({ add })),
  list.map((remove) => ({ remove })),
);

const WHAT = ["change", "change", "change", "merge", "merge", "late", "all", "restart"] as const;

const livesOf = (json: fc.Arbitrary<object>) =>
  fc.array(
    fc.record({
      who: fc.nat({ max: 2 }),
      other: fc.nat({ max: 2 }),
      late: fc.nat({ max: 60 }),
      what: fc.constantFrom(...WHAT),
      json,
    }),
    { maxLength: 30, size: "max" },
  );

interface Step {
  readonly who: number;
  readonly other: number;
  readonly late: number;
  readonly what: (typeof WHAT)[number];
  readonly json: object;
}

interface Replica {
  readonly state: Record;
  readonly twin: Twin;
}

/**
 * A random life of three replicas: changes, exchanges, old states that arrive late, nodes that begin a new life, and
 * moments in which all have heard of everything. All states met on the way.
 */
function live(steps: readonly Step[]): Replica[] {
  const replicas: Replica[] = NODES.map(() => ({ state: [], twin: NO_OPERATIONS }));
  const incarnations = NODES.map(() => 1);
  const met: Replica[] = [{ state: [], twin: NO_OPERATIONS }];
  const join = (a: Replica, b: Replica): Replica => ({
    state: merge(a.state, b.state),
    twin: mergeTwins(a.twin, b.twin),
  });
  let settledHlc = 0;
  steps.forEach(({ who, other, late, what, json }, index) => {
    const actor = joinActor(NODES[who]!, incarnations[who]!);
    const hlc = STRIDE * (index + 1);
    const own = replicas[who]!;
    if (what === "merge") replicas[who] = join(own, replicas[other]!);
    else if (what === "late") replicas[who] = join(own, met[late % met.length]!);
    else if (what === "restart") incarnations[who]!++;
    else if (what === "all") {
      replicas.fill(replicas.reduce(join));
      settledHlc = hlc;
    } else {
      const wanted: Change = readChange(json);
      const setting = {
        ...SETTING,
        actor,
        counter: hlc,
        hlc,
        settledHlc,
        holder: who > 0 ? actor : undefined,
      };
      try {
        const state = changeParts(own.state, wanted, setting);
        replicas[who] = { state, twin: writeTwin(own.twin, actor, hlc, wanted) };
      } catch (thrown) {
        expect((thrown as HutchError).code).toBe("wrong-type");
      }
    }
    met.push(replicas[who]!);
  });
  return met;
}

describe("changeParts", () => {
  test.each([
    ["of everything", anyChange, 1000],
    ["of a cart", cartChange, 2000],
    ["of a set", setChange, 1000],
  ])("leaves what a twin that keeps all operations sees, in lives %s", (_, changes, numRuns) => {
    const isAsTwin = (steps: readonly Step[]): void => {
      for (const { state, twin } of live(steps)) expect(seen(state)).toBe(foldTwin(twin));
    };
    fc.assert(fc.property(livesOf(changes), isAsTwin), { numRuns });
  });

  test("states that replicas reach merge in any order to the same bytes", () => {
    const isJoin = (steps: readonly Step[]): void => {
      const met = live(steps)
        .slice(-5)
        .map(({ state }) => state);
      for (const a of met) {
        expect(bytesOf(merge(a, a))).toEqual(bytesOf(a));
        for (const b of met) {
          const joined = merge(a, b);
          expect(bytesOf(merge(b, a))).toEqual(bytesOf(joined));
          expect(seen(merge(b, a))).toBe(seen(joined));
          for (const c of met)
            expect(bytesOf(merge(joined, c))).toEqual(bytesOf(merge(a, merge(b, c))));
        }
      }
    };
    fc.assert(fc.property(livesOf(anyChange), isJoin), { numRuns: 200 });
  });

  test("takes away first, whatever the order of the words", () => {
    const before = change([], { increment: { tea: 5, milk: 1 }, add: { tags: ["a", "b"] } });
    const json = {
      increment: { tea: 2 },
      add: { tags: ["a"] },
      remove: { tags: ["a", "b"] },
      delete: ["tea"],
    };
    expect(seen(change(before, json))).toBe('{"milk":1,"tags":["a"],"tea":2}');
  });

  test("an emptied value is absent, and lists the dot of what emptied it", () => {
    const record = change(change([], { add: ["tea"] }), { remove: ["tea", "never there"] });
    expect(seen(record)).toBe("");
    expect(record.flatMap(({ values }) => values.map(({ counter }) => counter))).toEqual([2]);
    expect(seen(change(record, { increment: 1 }))).toBe("1");
  });

  test.each([
    [{ increment: 1 }, { add: ["x"] }],
    [{ increment: 1 }, { set: { name: "Ann" } }],
    [{ increment: 1 }, { delete: ["name"] }],
    [{ add: ["x"] }, { increment: { x: 1 } }],
    [{ set: { name: "Ann" } }, { increment: 1 }],
    [{ set: { name: "Ann" } }, { increment: { name: 1 } }],
    [{ increment: { tea: 1 } }, { remove: { tea: ["x"] } }],
  ])("after %j, %j is of the wrong type", (first, then) => {
    expect(() => change(change([], first), then)).toThrow(
      expect.objectContaining({ code: "wrong-type" }),
    );
  });

  test("a change that meets a value of a PUT is told what to do", () => {
    const plain: Payload = { ...tombstone(1), isTombstone: false };
    const put: Record = [{ actor: B, counterMax: 1, values: [{ counter: 1, payload: plain }] }];
    const refused = (record: Record) => () => change(record, { increment: 1 });
    expect(refused(put)).toThrow('{"replace":VALUE}');
    expect(refused(merge(put, change([], { increment: 1 })))).toThrow("GET shows both");
  });

  test("with a context, takes away only members that it covers; counts go whole", () => {
    const first = change([], { add: ["old"] });
    const both = change(first, { add: ["new"] });
    const context = contextOf(first);
    expect(seen(change(both, { remove: ["old", "new"] }, { context }))).toBe('["new"]');
    const counted = change(change([], { increment: { tea: 1 } }), { increment: { tea: 1 } });
    expect(seen(change(counted, { delete: ["tea"] }, { context }))).toBe("");
  });

  test("a change keeps the key's expiry, or extends it, also where it only takes away", () => {
    const begun = change([], { add: ["a"] }, { newKeyExpiresAtMs: 2000 });
    const kept = change(begun, { add: ["b"] }, { newKeyExpiresAtMs: 9000, nowMs: 1500 });
    expect([seen(kept, 1999), seen(kept, 2000)]).toEqual(['["a","b"]', ""]);
    const extended = change(kept, { remove: ["b"] }, { extendedToMs: 3000 });
    expect([seen(extended, 2999), seen(extended, 3000)]).toEqual(['["a"]', ""]);
    const anew = change(extended, { add: ["c"] }, { newKeyExpiresAtMs: 9000, nowMs: 3000 });
    expect([seen(anew, 8999), seen(anew, 9000)]).toEqual(['["c"]', ""]);
    const emptied = change(change([], { increment: { a: 1 } }, { newKeyExpiresAtMs: 9000 }), {
      delete: ["a"],
    });
    const again = change(emptied, { increment: { a: 2 } }, { newKeyExpiresAtMs: 2000 });
    expect([seen(again, 1999), seen(again, 2000)]).toEqual(['{"a":2}', ""]);
    const shorter = change(change([], { increment: 1 }), { increment: 1 }, { extendedToMs: 2000 });
    expect(seen(shorter, 1e12)).toBe("2");
  });

  test("refuses more parts than a key may have, and numbers that are none any more", () => {
    const tags = Array.from({ length: 1000 }, (_, i) => `t${i}`);
    let record: Record = [];
    for (let i = 0; i < PARTS_MAX / 1000; i++)
      record = change(record, { add: { [`f${i}`]: tags } });
    const tooLarge = expect.objectContaining({ code: "value-too-large" });
    expect(() => change(record, { add: { more: ["x"] } })).toThrow(tooLarge);
    expect(() => change(record, { add: { f0: ["t0"] }, delete: ["f1"] })).not.toThrow();
    const most = change([], { increment: Number.MAX_SAFE_INTEGER });
    expect(() => change(most, { increment: 1 })).toThrow(tooLarge);
    const beside = change([], { increment: 5 }, { actor: B });
    expect(seen(merge(most, beside))).toBe(String(Number.MAX_SAFE_INTEGER));
  });

  test("a map that gains and loses fields stays small, whichever replica removes them", () => {
    let record: Record = [];
    for (let round = 0; round < 20; round++) {
      const fields = Array.from({ length: 1000 }, (_, at) => `f${round}-${at}`);
      const [adding, removing] = [A, round % 2 === 0 ? B : A].map((actor) => ({
        actor,
        holder: actor,
      }));
      record = change(
        record,
        { increment: Object.fromEntries(fields.map((field) => [field, 1])) },
        adding,
      );
      record = change(record, { delete: fields }, removing);
      expect(bytesOf(record).length).toBeLessThan(70_000);
    }
    record = change(record, { increment: { tea: 1 } }, { holder: A });
    expect([seen(record), bytesOf(record).length < 100]).toEqual(['{"tea":1}', true]);
  });

  test("a memo is forgotten when the removal is known everywhere, and not before", () => {
    const removed = change(change([], { increment: { tea: 5 } }), { delete: ["tea"] });
    const memosAfter = (settledHlc: number): number =>
      piecesOf(change(removed, { increment: { milk: 1 } }, { settledHlc })).memos.length;
    expect([memosAfter(0), memosAfter(2), memosAfter(3)]).toEqual([1, 1, 0]);
  });
});

describe("readChange", () => {
  test.each([
    [1, "bad-request"],
    [{}, "bad-request"],
    [{ increments: 1 }, "unknown-field"],
    [{ increment: 1.5 }, "bad-request"],
    [{ increment: 2 ** 53 }, "bad-request"],
    [{ increment: { "": 1 } }, "bad-request"],
    [{ increment: { "\ud800": 1 } }, "bad-request"],
    [{ increment: [1] }, "bad-request"],
    [{ add: "tea" }, "bad-request"],
    [{ add: [["tea"]] }, "bad-request"],
    [{ add: { tags: "new" } }, "bad-request"],
    [{ set: [1] }, "bad-request"],
    [{ set: { size: 1e300 } }, "bad-request"],
    [{ delete: { tea: 1 } }, "bad-request"],
  ])("refuses %j as %s", (json, code) => {
    expect(() => readChange(json)).toThrow(expect.objectContaining({ code }));
  });

  test.each([
    [{ increment: "1.5" }, '"increment" is not an object'],
    [{ increment: { tea: "2" } }, '"2" cannot be counted'],
    [{ increment: 1.5 }, "1.5 cannot be counted"],
    [{ increment: Infinity }, "Infinity cannot be counted"],
  ])("says of %j that %s", (json, words) => {
    expect(() => readChange(json)).toThrow(words);
  });

  test("refuses more than 1,000 changes at once", () => {
    expect(readChange({ add: Array(1000).fill("x") })).toHaveLength(1000);
    expect(() => readChange({ add: Array(1001).fill("x") })).toThrow("1001 changes at once");
  });
});
