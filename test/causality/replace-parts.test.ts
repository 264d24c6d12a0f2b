/** `replace` stores what was sent, and merges as a model does that keeps all operations with what each had seen. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { utf8Text } from "../../src/base/bytes.ts";
import { HutchError, attempt } from "../../src/base/errors.ts";
import { decodeAbridged, isAbridged } from "../../src/causality/abridged-record.ts";
import { type Actor, joinActor } from "../../src/causality/actor.ts";
import { readChange } from "../../src/causality/change.ts";
import { PARTS_MAX, changeParts } from "../../src/causality/change-parts.ts";
import { shownValues } from "../../src/causality/fold.ts";
import { winnerOf } from "../../src/causality/initial-parts.ts";
import { maxHlc } from "../../src/causality/lww.ts";
import { plainValue, tombstone } from "../../src/causality/payload.ts";
import { partBytes } from "../../src/causality/pieces.ts";
import { newestDot } from "../../src/causality/provenance.ts";
import { type Record, decodeRecord, recordOf } from "../../src/causality/record.ts";
import { recordFromJson, recordToJson } from "../../src/causality/record-json.ts";
import { type ReplaceSetting, replaceParts } from "../../src/causality/replace-parts.ts";
import { rewritten } from "../../src/causality/rewritten-state.ts";
import { append, contextOf, merge, supersede } from "../../src/causality/siblings.ts";
import { encodeState } from "../../src/cluster/local/replica/join-states.ts";

const ACTORS = ["a1", "b2", "c3", "d4"].map((end) => joinActor(end.padStart(16, "0"), 1));
const [A, B, C, D] = ACTORS as [Actor, Actor, Actor, Actor];
const { MAX_SAFE_INTEGER } = Number;
const refusal = (code: string) => expect.objectContaining({ code });

/** Applies the change to the stored bytes, as a replica does. */
function patch(before: Record, json: object, given: Partial<ReplaceSetting> = {}): Record {
  const change = readChange(json);
  const { counter = newestDot(before) + 1 } = given;
  const setting: ReplaceSetting = {
    actor: A,
    counter,
    hlc: Math.max(counter, maxHlc(before) + 1),
    nowMs: 1000,
    context: undefined,
    newKeyExpiresAtMs: 0,
    extendedToMs: 0,
    settledHlc: 0,
    bytesMax: Infinity,
    neverExpires: false,
    ...given,
  };
  const stored = before.length === 0 ? [] : decodeAbridged(encodeState(before), change);
  const [step] = change;
  const after =
    step?.word === "replace"
      ? replaceParts(stored, step.json, setting)
      : changeParts(stored, change, setting);
  return decodeRecord(encodeState(after));
}

/** The fieldwise form of 0.13.0 has another mark, and no lists that are not sets. */
function patchFieldwise(before: Record, json: object, given: Partial<ReplaceSetting> = {}): Record {
  const after = patch(before, json, given);
  const winner = winnerOf(after);
  const isListed = JSON.stringify(recordToJson(after)).includes('"list"');
  if (!("replace" in json) || winnerOf(before) !== undefined || isListed) return after;
  const renamed = { ...winner!, actor: winner!.actor.replace("fffffffe", "ffffffff") as Actor };
  return merge(
    after.filter((entry) => entry !== winner),
    [renamed],
  );
}

/** `undefined` for a key without a value. */
function read(record: Record): unknown {
  if (record.length === 0) return undefined;
  const [shown, ...others] = shownValues(decodeAbridged(encodeState(record)));
  expect(others).toEqual([]);
  return shown!.payload.isTombstone ? undefined : JSON.parse(utf8Text(shown!.payload.value)!);
}

function restored(held: Record, saved: Record): Record {
  let counter = newestDot(merge(held, saved));
  return rewritten(held, saved, D, () => ++counter);
}

const name = fc.constantFrom("a", "b", "constructor", "prototype", "é", "🐇", "10", "2");
const scalar = fc.oneof(fc.constantFrom(1, 2, 10, 1.5, "a", "", "[]", null, true), fc.string());
const scalars = fc.oneof(fc.array(scalar), fc.array(scalar, { minLength: 40, maxLength: 60 }));
const anyValue = fc.oneof(
  fc.jsonValue(),
  scalars,
  fc.maxSafeInteger(),
  fc.dictionary(name, fc.oneof(scalar, scalars, fc.maxSafeInteger(), fc.jsonValue())),
);

describe("a replacement", () => {
  const anyWrite = fc.record({
    json: fc.oneof(
      fc.record({ replace: anyValue }),
      fc.record({ add: fc.oneof(scalars, fc.dictionary(name, scalars)) }),
      fc.record({ remove: fc.oneof(scalars, fc.dictionary(name, scalars)) }),
      fc.record({ increment: fc.oneof(fc.integer(), fc.dictionary(name, fc.integer())) }),
      fc.record({ set: fc.dictionary(name, scalar) }),
      fc.record({ delete: fc.array(name) }),
    ),
    write: fc.constantFrom(patch, patchFieldwise),
    isConcurrent: fc.boolean(),
  });
  const plain = fc.constantFrom(undefined, tombstone(1), plainValue(1, new Uint8Array(1)));
  const anyHeld = fc.tuple(fc.array(anyWrite, { maxLength: 3 }), plain).map(([writes, payload]) => {
    let held: Record = [];
    writes.forEach(({ json, write, isConcurrent }, i) => {
      const setting = { actor: ACTORS[i]! };
      const after = attempt(HutchError, () => write(isConcurrent ? [] : held, json, setting));
      held = merge(held, after ?? []);
    });
    return merge(held, recordOf(payload && { actor: D, counter: 1, payload }));
  });

  test("reads back as it was sent or is refused, whatever the key held", () => {
    let stored = 0;
    const readsBack = (held: Record, value: unknown, bytesMax: number): void => {
      const sent = JSON.parse(JSON.stringify(value));
      if (attempt(HutchError, () => readChange({ replace: sent })) === undefined) return;
      stored++;
      const isEmpty = typeof sent === "object" && Object.keys(sent).length === 0;
      const after = patch(held, { replace: sent }, { bytesMax });
      const exported = recordFromJson(JSON.parse(JSON.stringify(recordToJson(after))));
      expect(encodeState(exported)).toEqual(encodeState(after));
      for (const record of [after, merge(held, after), restored(held, after)])
        expect(read(record)).toStrictEqual(isEmpty ? undefined : sent);
    };
    const bytesMax = fc.constantFrom(Infinity, Infinity, 1);
    fc.assert(fc.property(anyHeld, anyValue, bytesMax, readsBack), { numRuns: 600 });
    expect(stored).toBeGreaterThan(300);
  });

  test("keeps a list until its first update makes it a set, which one with repeats refuses", () => {
    const scores = patch(patch([], { replace: { s: [1, 2] } }), { replace: { s: [1, 2, 10, 2] } });
    expect(read(scores)).toEqual({ s: [1, 2, 10, 2] });
    for (const json of [{ add: { s: [3] } }, { remove: { s: [2] } }])
      expect(() => patch(scores, json)).toThrow("list with repeats");
    expect(read(patch(scores, { delete: ["s"], add: { s: [3] } }))).toEqual({ s: [3] });
    expect(read(patch(scores, { set: { s: 3 } }))).toEqual({ s: 3 });
    expect(read(patch(scores, { increment: { n: 1 } }))).toEqual({ n: 1, s: [1, 2, 10, 2] });
    const list = patch([], { replace: [3, 2, 1] });
    expect(read(patch(list, { remove: [2] }))).toEqual([1, 3]);
    expect(read(patch(list, { add: [0] }))).toEqual([0, 1, 2, 3]);
    expect(read(patch(list, { remove: [1, 2, 3] }))).toBeUndefined();
  });

  test("finds a repeat among members that stay encoded", () => {
    const list = patch([], { replace: [7, ...Array.from({ length: 200 }, (_, i) => i)] });
    expect(isAbridged(decodeAbridged(encodeState(list)))).toBe(true);
    expect(() => patch(list, { add: ["x"] })).toThrow(refusal("wrong-type"));
  });

  test("takes lists whose members would exceed a limit, as single values", () => {
    const falling = Array.from({ length: PARTS_MAX }, (_, i) => -i - 1).reverse();
    for (const replace of [falling, { a: falling, b: falling }])
      expect(read(patch([], { replace }))).toEqual(replace);
    const replace = { coordinates: falling.slice(-50) };
    expect(partBytes(patch([], { replace }, { bytesMax: 300 }))).toBeLessThan(300);
  });

  test("wins against one that it has seen from a clock far ahead, and leaves the own clock alone", () => {
    const ahead = patch([], { replace: { by: "ahead" } }, { actor: B, counter: 1e12 });
    const first = patch(ahead, { replace: { by: "first" } }, { counter: 10 });
    expect(read(merge(ahead, first))).toEqual({ by: "first" });
    expect(first.find(({ actor }) => actor === A)!.counterMax).toBe(11);
    // A fallback node has forgotten its first write.
    const second = patch(ahead, { replace: { other: "second" } }, { counter: 20 });
    expect(encodeState(merge(first, second))).toEqual(encodeState(merge(second, first)));
  });

  test("adds no actor each time that it follows one from a clock far ahead", () => {
    let record = patch([], { replace: { by: "ahead" } }, { actor: B, counter: 1e12 });
    for (let n = 1; n <= 1000; n++)
      record = merge(record, patch(record, { replace: { n } }, { counter: 10 * n, holder: A }));
    expect([read(record), record.length]).toEqual([{ n: 1000 }, 4]);
  });

  test("that has lost stays away after the key was deleted", () => {
    const loser = patch([], { replace: { roles: ["admin"] } }, { actor: B, counter: 10 });
    const winner = patch([], { replace: { name: "Ann" } }, { counter: 20 });
    const deleted = append(supersede(winner, contextOf(winner)), C, 30, tombstone(30));
    expect(read(merge(deleted, loser))).toBeUndefined();
  });
});

describe("the form of 0.13.0", () => {
  test("merges field by field", () => {
    const first = patchFieldwise([], { replace: { n: 2, s: [1, 2], a: [{}] } });
    const second = patchFieldwise(first, { replace: { n: 2, s: [1, 10, 2], a: [{}] } });
    const other = patchFieldwise([], { replace: { n: 3, s: [5] } }, { actor: B, counter: 100 });
    const both = merge(second, other);
    expect(read(both)).toEqual({ n: 3, s: [1, 10, 2, 5], a: [{}] });
    for (const record of [both, restored([], both)]) {
      expect(recordToJson(record)["v"]).toBe(1);
      expect(JSON.stringify(recordToJson(record))).not.toMatch(/"list"|"fffffffe/);
    }
  });

  test("is the only one that an export of version 1 holds", () => {
    const json = recordToJson(patch([], { replace: [2, 1] }));
    expect(json["v"]).toBe(2);
    expect(() => recordFromJson({ ...json, v: 1 })).toThrow('"v" must be 2');
    const disguised = JSON.stringify({ ...json, v: 1 }).replace("fffffffe", "ffffffff");
    expect(() => recordFromJson(JSON.parse(disguised))).toThrow('"list" must be');
  });
});

test("an increment changes a counter by its amount, or is refused", () => {
  const nearLimit = fc.integer({ min: 0, max: 6 }).map((gap) => MAX_SAFE_INTEGER - gap);
  const amount = fc.oneof(
    fc.integer({ min: -6, max: 6 }),
    nearLimit,
    nearLimit.map((large) => -large),
  );
  const steps = fc.array(fc.tuple(fc.constantFrom(A, B, C), amount));
  const isExact = (start: number, increments: readonly [Actor, number][]): void => {
    let [record, count] = [patch([], { replace: start }), BigInt(start)];
    for (const [actor, increment] of increments) {
      const after = attempt(HutchError, () => patch(record, { increment }, { actor }));
      if (after !== undefined) [record, count] = [after, count + BigInt(increment)];
      expect(BigInt(read(record) as number)).toBe(count);
    }
  };
  fc.assert(fc.property(amount, steps, isExact), { numRuns: 300 });
  const full = patch([], { replace: MAX_SAFE_INTEGER - 1 });
  expect(() => patch(full, { increment: 5 })).toThrow(refusal("value-too-large"));
  expect(read(patch(full, { increment: 1 }))).toBe(MAX_SAFE_INTEGER);
  expect(read(patch(full, { increment: -5 }))).toBe(MAX_SAFE_INTEGER - 6);
});

describe("concurrent replacements and updates", () => {
  interface Whole {
    readonly tags?: readonly string[];
    readonly n?: number;
    readonly name?: string;
  }
  interface Json {
    readonly replace?: Whole;
    readonly add?: { readonly tags: readonly string[] };
    readonly remove?: { readonly tags: readonly string[] };
    readonly increment?: { readonly n: number };
    readonly set?: { readonly name: string };
    readonly delete?: readonly string[];
  }
  interface Operation extends Json {
    readonly at: number;
    readonly seen: ReadonlySet<Operation>;
  }

  /** The value of a replica that knows these operations. */
  function modelOf(known: ReadonlySet<Operation>): Whole {
    const all = [...known].sort((a, b) => a.at - b.at);
    const winner = all.findLast(({ replace }) => replace !== undefined);
    const after = (one: Operation) => all.filter(({ seen }) => seen.has(one));
    const stays = (one: Operation, field: string): boolean =>
      !after(one).some((later) => later.replace !== undefined || later.delete?.includes(field));
    const live = (field: string) =>
      all.filter((one) => (one === winner || one.replace === undefined) && stays(one, field));
    const members = (one: Operation) =>
      ((one.replace ?? one.add)?.tags ?? []).filter(
        (tag) => !after(one).some(({ remove }) => remove?.tags.includes(tag)),
      );
    const lists = live("tags").filter((one) => members(one).length > 0 || one.replace?.tags);
    const isUntouched = winner !== undefined && !after(winner).some((one) => one.add ?? one.remove);
    const isList = isUntouched && lists.length === 1 && lists[0] === winner;
    const tags = isList ? winner.replace!.tags! : [...new Set(lists.flatMap(members))].sort();
    const amounts = live("n").flatMap((one) => (one.replace ?? one.increment)?.n ?? []);
    const names = live("name").flatMap((one) => (one.replace ?? one.set)?.name ?? []);
    return {
      ...((isList || tags.length > 0) && { tags }),
      ...(amounts.length > 0 && { n: amounts.reduce((sum, one) => sum + one) }),
      ...(names.length > 0 && { name: names.at(-1)! }),
    };
  }

  const tag = fc.constantFrom("x", "y", "z");
  const oneTag = fc.record({ tags: fc.tuple(tag) });
  const [n, text] = [fc.integer({ min: 1, max: 99 }), fc.constantFrom("Ann", "Bob")];
  const whole = fc.record(
    { tags: fc.array(tag, { maxLength: 3 }), n, name: text },
    { requiredKeys: [] },
  );
  const json: fc.Arbitrary<Json> = fc.oneof(
    { weight: 3, arbitrary: fc.record({ replace: whole }) },
    fc.record({ add: oneTag }),
    { weight: 2, arbitrary: fc.record({ remove: oneTag }) },
    fc.record({ increment: fc.record({ n }) }),
    fc.record({ set: fc.record({ name: text }) }),
    fc.record({ delete: fc.subarray(["tags", "n", "name"]) }),
  );
  /** A replica makes a change, or receives one of the earlier states of any replica. */
  const lives = fc.array(fc.tuple(fc.nat(2), fc.oneof(json, fc.nat(5))), {
    maxLength: 24,
    size: "max",
  });

  interface Replica {
    readonly state: Record;
    readonly known: ReadonlySet<Operation>;
  }

  const join = (a: Replica, b: Replica): Replica => ({
    state: merge(a.state, b.state),
    known: new Set([...a.known, ...b.known]),
  });

  function changed(own: Replica, change: Json, actor: Actor, at: number): Replica {
    const state = attempt(HutchError, () => patch(own.state, change, { actor, counter: at }));
    const { tags = [] } = modelOf(own.known);
    const wouldLose = (change.add ?? change.remove) && new Set(tags).size < tags.length;
    expect(state === undefined).toBe(wouldLose === true);
    if (state === undefined) return own;
    return { state, known: new Set([...own.known, { ...change, at, seen: own.known }]) };
  }

  /** All states that the replicas reach, and at last their join. */
  function live(steps: readonly [number, Json | number][]): Replica[] {
    const met: Replica[] = [{ state: [], known: new Set() }];
    const replicas = [met[0]!, met[0]!, met[0]!];
    steps.forEach(([who, what], index) => {
      const own = replicas[who]!;
      replicas[who] =
        typeof what === "number"
          ? join(own, met.at(-1 - what) ?? own)
          : changed(own, what, ACTORS[who]!, 16 * (index + 1));
      met.push(replicas[who]);
    });
    return [...met, replicas.reduce(join)];
  }

  test("leave what the model sees", () => {
    const isAsModel = (steps: [number, Json | number][]): void => {
      for (const { state, known } of live(steps)) {
        expect(read(state) ?? {}).toEqual(modelOf(known));
        expect(read(restored([], state)) ?? {}).toEqual(modelOf(known));
      }
    };
    fc.assert(fc.property(lives, isAsModel), { numRuns: 600 });
  });

  test("merge in any order to the same bytes", () => {
    const bytesOf = (record: Record) => (record.length === 0 ? "" : encodeState(record).toHex());
    const isJoin = (steps: [number, Json | number][]): void => {
      const states = live(steps)
        .slice(-6, -1)
        .map(({ state }) => state);
      for (const a of states) {
        expect(bytesOf(merge(a, a))).toBe(bytesOf(a));
        for (const b of states) {
          expect(bytesOf(merge(b, a))).toBe(bytesOf(merge(a, b)));
          for (const c of states)
            expect(bytesOf(merge(merge(a, b), c))).toBe(bytesOf(merge(a, merge(b, c))));
        }
      }
    };
    fc.assert(fc.property(lives, isJoin), { numRuns: 100 });
  });
});
