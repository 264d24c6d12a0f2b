/** The pure decision, where a running node's clock would hide what it does. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { joinActor } from "../../../../src/causality/actor.ts";
import { tombstone } from "../../../../src/causality/payload.ts";
import type { Record } from "../../../../src/causality/record.ts";
import { merge, valueCount } from "../../../../src/causality/siblings.ts";
import {
  type WriteSetting,
  decideAny,
  decideWrite,
} from "../../../../src/cluster/local/replica/write-decision.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../../src/quorum/operation.ts";
import { PUT } from "../../../harness/parts/one-node.ts";

const ME = joinActor("0102030405060708", 1);
const OTHER = joinActor("ffeeddccbbaa9988", 1);
const before: Record = [
  { actor: OTHER, counterMax: 5, values: [{ counter: 5, payload: tombstone(9000) }] },
];
const setting = {
  properties: DEFAULT_BUCKET_PROPERTIES,
  context: undefined,
  actor: ME,
  counter: 100,
  nowMs: 0,
};

test("a write is stamped above all that the state and the context hold, whatever the clock says", () => {
  expect(decideWrite(before, PUT, setting).seenHlc).toBe(9001);
  const context = { entries: [], dots: [], hlc: 20_000 };
  expect(decideWrite(before, PUT, { ...setting, context }).seenHlc).toBe(20_001);
  expect(decideWrite([], PUT, setting).seenHlc).toBe(100);
});

test("what a sealed context covers is replaced, also what the coordinator has never seen", () => {
  const elsewhere = joinActor("00000000000000a1", 1);
  const context = {
    entries: [
      { actor: elsewhere, counter: 7 },
      { actor: OTHER, counter: 6 },
    ],
    dots: [],
    hlc: 1,
  };
  const { after, seen } = decideWrite(before, PUT, { ...setting, context });
  expect(after.map(({ actor, counterMax }) => [actor, counterMax])).toEqual([
    [elsewhere, 7],
    [ME, 100],
    [OTHER, 6],
  ]);
  expect(seen.entries).toEqual([
    { actor: elsewhere, counter: 7 },
    { actor: ME, counter: 100 },
    { actor: OTHER, counter: 6 },
  ]);
  // The replaced value comes from an owner that the minter could not ask: it is no sibling.
  const late: Record = [
    { actor: elsewhere, counterMax: 7, values: [{ counter: 7, payload: tombstone(1) }] },
  ];
  expect(valueCount(merge(late, after))).toBe(1);
});

test("the token of a write claims no version of its coordinator that the writer has not seen, replaced or not", () => {
  const held: Record = [{ actor: ME, counterMax: 50, values: [] }, ...before];
  const tokenAfter = (entries: { actor: typeof ME; counter: number }[], dots = entries.slice(1)) =>
    decideWrite(held, PUT, {
      ...setting,
      context: { entries: entries.slice(0, 1), dots, hlc: 0 },
    }).seen;
  // Somebody has replaced 50 here, and who wrote up to 40 knows nothing of that.
  const behind = tokenAfter([{ actor: ME, counter: 40 }]);
  expect([behind.entries, behind.dots]).toEqual([
    [{ actor: ME, counter: 40 }],
    [{ actor: ME, counter: 100 }],
  ]);
  // A writer that has seen all of them goes on with a vector, which stays short.
  const whole = tokenAfter([{ actor: ME, counter: 50 }]);
  expect([whole.entries, whole.dots]).toEqual([[{ actor: ME, counter: 100 }], []]);
  // A token is bounded all the same.
  const dots = Array.from({ length: 32 }, (_, i) => ({ actor: ME, counter: 11 + i }));
  const full = tokenAfter([{ actor: ME, counter: 10 }], dots);
  expect([full.entries, full.dots]).toEqual([[{ actor: ME, counter: 100 }], []]);
});

test("in a lww bucket a client's context does not decide what is replaced", () => {
  const properties = { ...DEFAULT_BUCKET_PROPERTIES, conflicts: "lww" as const };
  const context = { entries: [], dots: [], hlc: 0 };
  const { after, conflictDropped } = decideWrite(before, PUT, { ...setting, properties, context });
  expect(after.flatMap(({ values }) => values.map((value) => value.counter))).toEqual([100]);
  expect(conflictDropped).toBe(1);
});

test("a PUT that replaces what its writer did not say to have read is known as such, and gives up all but one value", () => {
  const payload = { ...tombstone(9000), isTombstone: false };
  const one: Record = [{ actor: OTHER, counterMax: 5, values: [{ counter: 5, payload }] }];
  const other = { counter: 9, payload: { ...payload, value: utf8("other") } };
  const two: Record = [{ actor: OTHER, counterMax: 9, values: [one[0]!.values[0]!, other] }];
  const outcome = (
    held: Record,
    request: Partial<typeof PUT> = {},
    changes: Partial<WriteSetting> = {},
  ) => {
    const decision = decideWrite(held, { ...PUT, ...request }, { ...setting, ...changes });
    return [decision.isUnread, decision.conflictDropped];
  };
  expect(outcome(one)).toEqual([true, 0]);
  expect(outcome(two)).toEqual([true, 1]);
  // Nothing is there, or nothing that lives.
  expect([outcome([]), outcome(before)]).toEqual(Array(2).fill([false, 0]));
  // The writer knew, deletes whatever is there, or has its value kept beside the others.
  const context = { entries: [], dots: [], hlc: 0 };
  const properties = { ...DEFAULT_BUCKET_PROPERTIES, blindPut: "sibling" as const };
  const condition = { kind: "if-match", etags: ["x"] } as const;
  expect([
    outcome(two, {}, { context }),
    outcome(two, { condition }),
    outcome(two, { kind: "delete" }),
    outcome(two, {}, { properties }),
  ]).toEqual(Array(4).fill([false, 0]));
});

test("the short way of a write on nothing, or on its coordinator's own value, comes to what the long one does", () => {
  const value = (counter: number, changes: object = {}) => ({
    counter,
    payload: { ...tombstone(counter), isTombstone: false, value: utf8("v"), ...changes },
  });
  const own = (...values: ReturnType<typeof value>[]): Record => [
    { actor: ME, counterMax: 50, values },
  ];
  const states: Record[] = [
    [],
    own(),
    own(value(50)),
    own(value(50, { hlc: 900 })),
    own(value(50, { expiresAtMs: 5 })),
    own({ counter: 50, payload: tombstone(50) }),
    own(value(40), value(50)),
    [...own(value(50)), ...before],
    before,
  ];
  const requests = [
    PUT,
    { ...PUT, kind: "delete" as const },
    { ...PUT, expiry: { kind: "keep" as const } },
    { ...PUT, expiry: { kind: "after" as const, ttlMs: 7 } },
    { ...PUT, condition: { kind: "if-match" as const, etags: "*" as const } },
  ];
  const properties = [
    DEFAULT_BUCKET_PROPERTIES,
    { ...DEFAULT_BUCKET_PROPERTIES, blindPut: "sibling" as const },
    { ...DEFAULT_BUCKET_PROPERTIES, conflicts: "lww" as const, ttl: 60 },
  ];
  const contexts = [undefined, { entries: [], dots: [], hlc: 0 }];
  for (const state of states)
    for (const request of requests)
      for (const each of properties)
        for (const context of contexts) {
          const where = { ...setting, settledHlc: 0, nowMs: 10, properties: each, context };
          expect(decideWrite(state, request, where)).toEqual(decideAny(state, request, where));
        }
});

test("a keep that replaces no value takes the latest expiry of the live siblings", () => {
  const keptBeside = (expiries, context, ttl = 0) => {
    const values = expiries.map((expiresAtMs, at) => ({
      counter: 6 + at,
      payload: { ...tombstone(6 + at), isTombstone: false, expiresAtMs },
    }));
    const state = [{ actor: OTHER, counterMax: 5 + values.length, values }];
    const properties = { ...DEFAULT_BUCKET_PROPERTIES, blindPut: "sibling", ttl };
    const where = { ...setting, settledHlc: 0, nowMs: 10, properties, context };
    const { after } = decideWrite(state, { ...PUT, expiry: { kind: "keep" } }, where);
    return after.find(({ actor }) => actor === ME).values[0].payload.expiresAtMs;
  };
  const readUpTo = (counter) => ({ entries: [{ actor: OTHER, counter }], dots: [], hlc: counter });
  expect(keptBeside([500, 900, 700], readUpTo(5))).toBe(900);
  expect(keptBeside([0, 500], readUpTo(5), 60)).toBe(0);
  expect(keptBeside([9, 500], readUpTo(6))).toBe(500);
  // A replaced value comes first.
  expect(keptBeside([500, 900], readUpTo(6))).toBe(500);
  // Without a live sibling, and for a blind write, the bucket decides.
  expect(keptBeside([9], readUpTo(5), 60)).toBe(60_010);
  expect(keptBeside([500], undefined, 60)).toBe(60_010);
});
