/** Replicas that store some writes twice, against a twin that knows which versions belong to one write. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { EMPTY_BYTES, utf8 } from "../../src/base/bytes.ts";
import { joinActor } from "../../src/causality/actor.ts";
import { withDuplicatesNoted, withoutDuplicates } from "../../src/causality/duplicates.ts";
import { withoutEarlier } from "../../src/causality/earlier-values.ts";
import { withoutExpired } from "../../src/causality/expired.ts";
import { maxHlc, newestFirst } from "../../src/causality/lww.ts";
import { REPLACED_WRITES_MAX, plainValue } from "../../src/causality/payload.ts";
import { decodeRecord } from "../../src/causality/record.ts";
import { append, contextOf, merge, supersede } from "../../src/causality/siblings.ts";
import { encodeState } from "../../src/cluster/local/replica/join-states.ts";

const ACTORS = [1, 2, 3, 4].map((node) => joinActor(`00000000000000a${node}`, 1));
const join = (a, b) => withoutDuplicates(merge(a, b));
const idsIn = (state) => newestFirst(state).map(({ payload }) => payload.writeId);
const listIn = (state) => newestFirst(state)[0].payload.duplicates?.replaced.map(({ id }) => id);

/** A blind write. All values are equal, so that only their ids tell them apart. */
function written(before, replica, writeId, { isRepeat = false, nowHlc = 0, settledHlc = 0 } = {}) {
  const own = before.find(({ actor }) => actor === ACTORS[replica])?.counterMax ?? 0;
  const hlc = Math.max(nowHlc, own + 1, maxHlc(before) + 1);
  const kept = supersede(before, contextOf(before));
  const value = plainValue(hlc, utf8("same"), writeId);
  const payload = withDuplicatesNoted(value, { writeId, isRepeat }, [before, kept], settledHlc);
  return withoutDuplicates(append(kept, ACTORS[replica], hlc, payload));
}

const replica = fc.nat(ACTORS.length - 1);
/** Few ids, so that attempts of different writes cross in every order. Each replica's clock has its own error. */
const arbitraryLife = fc
  .tuple(
    fc.array(fc.nat(5000), { minLength: ACTORS.length, maxLength: ACTORS.length }),
    fc.array(
      fc.oneof(
        fc.record({ at: replica, id: fc.integer({ min: 1, max: 6 }), isRepeat: fc.boolean() }),
        fc.record({ at: replica, from: replica }),
      ),
      { minLength: 1, maxLength: 40, size: "max" },
    ),
  )
  .map(([offsets, steps]) => {
    const replicas = ACTORS.map(() => []);
    const states = [];
    /** The writes of which a client's later write has replaced a version, and all versions. */
    const [replaced, versions] = [new Set(), []];
    for (const [time, { at, id, isRepeat, from }] of steps.entries()) {
      const before = replicas[at];
      if (id === undefined) replicas[at] = join(before, replicas[from]);
      else {
        for (const other of idsIn(before)) replaced.add(other);
        replicas[at] = written(before, at, id, { isRepeat, nowHlc: 1 + time + offsets[at] });
        versions.push(id);
      }
      states.push(replicas[at]);
    }
    return { replicas, states: states.filter((state) => state.length > 0), replaced, versions };
  });

const RUNS = { numRuns: 1000, seed: 135 };

test("merge is commutative, associative and idempotent, also beside exported values", () => {
  const exported = (state) =>
    state.map((entry) => ({
      ...entry,
      values: entry.values.map(({ counter, payload: { hlc, value } }) => ({
        counter,
        payload: plainValue(hlc, value),
      })),
    }));
  const picks = fc.array(fc.tuple(fc.nat(), fc.boolean()), { minLength: 3, maxLength: 3 });
  fc.assert(
    fc.property(arbitraryLife, picks, ({ states }, drawn) => {
      fc.pre(states.length > 0);
      const [a, b, c] = drawn.map(([at, isExported]) =>
        isExported ? exported(states[at % states.length]) : states[at % states.length],
      );
      expect(encodeState(merge(a, b))).toEqual(encodeState(merge(b, a)));
      expect(encodeState(merge(merge(a, b), c))).toEqual(encodeState(merge(a, merge(b, c))));
      expect(encodeState(merge(a, a))).toEqual(encodeState(a));
      expect(encodeState(join(a, b))).toEqual(encodeState(join(b, a)));
    }),
    RUNS,
  );
});

test("a write that nothing has replaced stays, and so does some value", () => {
  fc.assert(
    fc.property(arbitraryLife, ({ replicas, replaced, versions }) => {
      fc.pre(versions.length > 0);
      // Each replica hears of the others in an order of its own, and then they exchange the results.
      const heard = replicas.map((own, at) =>
        [...replicas.slice(at), ...replicas.slice(0, at)].reduce(join, own),
      );
      const last = heard.reduce(join);
      expect(idsIn(last).length).toBeGreaterThan(0);
      expect(idsIn(last)).toEqual(
        expect.arrayContaining(versions.filter((id) => !replaced.has(id))),
      );
      expect(decodeRecord(encodeState(last))).toEqual(last);
    }),
    RUNS,
  );
});

test("a duplicate goes whatever its timestamp, and adds one entry for its actor", () => {
  const later = written(written(written([], 1, 7, { isRepeat: true }), 1, 8), 1, 9);
  for (const nowHlc of [1, 1_000_000]) {
    const joined = join(written([], 0, 7, { nowHlc }), later);
    expect([idsIn(joined), joined.length]).toEqual([[9], 2]);
  }
});

test("two repeated writes that have replaced each other leave a value", () => {
  const first = written(written([], 0, 1, { isRepeat: true }), 0, 2);
  const second = written(written([], 1, 2, { isRepeat: true }), 1, 1);
  expect(idsIn(join(first, second)).length).toBeGreaterThan(0);
});

test("a full list keeps the first write of each outage, and the horizon empties it", () => {
  let state = [];
  for (let id = 1; id <= 200; id++)
    state = written(state, 0, id, { isRepeat: true, nowHlc: id + (id > 100 ? 1e6 : 0) });
  expect(listIn(state)).toHaveLength(REPLACED_WRITES_MAX);
  expect(listIn(state)).toEqual(expect.arrayContaining([1, 101]));
  expect(listIn(written(state, 0, 201, { settledHlc: 2e6 }))).toBeUndefined();
});

test("a trimmed value keeps its id and its list", () => {
  const [entry] = written(written([], 0, 1, { isRepeat: true }), 0, 2);
  const values = entry.values.map((own) => ({
    ...own,
    payload: { ...own.payload, expiresAtMs: 5 },
  }));
  const trimmed = withoutExpired([{ ...entry, values }], 5);
  expect(newestFirst(trimmed)[0].payload.value).toEqual(EMPTY_BYTES);
  expect([idsIn(trimmed), listIn(trimmed)]).toEqual([[2], [1]]);
});

test("the second rounds of two puts leave a value, if one has a version on each side of the other", () => {
  const repeat = written([], 0, 7, { isRepeat: true, nowHlc: 100 });
  const all = merge(
    merge(repeat, written([], 1, 8, { nowHlc: 200 })),
    written([], 2, 7, { nowHlc: 300 }),
  );
  const [first, other] = newestFirst(all);
  const rounds = [first, other].map((put) =>
    withoutDuplicates(withoutEarlier(all, put, put.counter - 1, 0)),
  );
  expect(idsIn(join(...rounds))).toEqual([7, 7]);
});
