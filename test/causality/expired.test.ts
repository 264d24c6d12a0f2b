import { expect, test } from "bun:test";
import { actorAt } from "../../src/causality/actor.ts";
import { TRIMMED_BYTES_MIN, trimmableAtMs, withoutExpired } from "../../src/causality/expired.ts";
import { type Payload, plainValue, tombstone } from "../../src/causality/payload.ts";
import { recordOf } from "../../src/causality/record.ts";
import { planRestore } from "../../src/causality/restore-plan.ts";
import { deathOf } from "../../src/causality/retention.ts";
import { merge } from "../../src/causality/siblings.ts";
import { etagOf } from "../../src/causality/state-hash.ts";
import { marked } from "../../src/causality/timeline.ts";
import { lacksTouch, touchedRecord } from "../../src/causality/touch.ts";
import { encodeState } from "../../src/cluster/local/replica/join-states.ts";

const EXPIRY = 2_000_000_000_000;
const stateOf = (payload: Payload) =>
  recordOf({ actor: actorAt(new Uint8Array(8).fill(1), 0, 1), counter: 7, payload });
const page = { ...plainValue(7, new Uint8Array(TRIMMED_BYTES_MIN)), expiresAtMs: EXPIRY };
const whole = stateOf(page);
const trimmed = withoutExpired(whole, EXPIRY);

test("trimming keeps a live value, the ETag and the time of collection", () => {
  expect(withoutExpired(whole, EXPIRY - 1)).toBe(whole);
  expect([etagOf(trimmed), deathOf(encodeState(trimmed))]).toEqual([etagOf(whole), EXPIRY]);
});

test("only a long value with an expiry is worth trimming", () => {
  const others = [
    stateOf({ ...page, expiresAtMs: 0 }),
    stateOf({ ...page, value: new Uint8Array(9) }),
  ];
  const times = [whole, trimmed, ...others].map((state) => trimmableAtMs(encodeState(state)));
  expect(times).toEqual([EXPIRY, Infinity, Infinity, Infinity]);
});

test("the merge orders all forms of one dot, also the bare tombstone of an old backup", () => {
  const strong = withoutExpired(stateOf(marked(page, 7, { edition: 3, retries: [] })), EXPIRY);
  const forms = [whole, stateOf(tombstone(7)), trimmed, strong];
  for (const [i, a] of forms.entries())
    for (const [j, b] of forms.entries()) expect(merge(a, b)).toEqual(forms[Math.max(i, j)]!);
});

test("a touch keeps the ETag, and its later expiry wins the merge, also against the trimmed value", () => {
  const touched = touchedRecord(whole, 60_000, EXPIRY - 1);
  const forms = [whole, trimmed, touched, withoutExpired(touched, Infinity)];
  for (const [i, a] of forms.entries())
    for (const [j, b] of forms.entries()) expect(merge(a, b)).toEqual(forms[Math.max(i, j)]!);
  expect([etagOf(touched), deathOf(encodeState(touched))]).toEqual([
    etagOf(whole),
    EXPIRY + 59_999,
  ]);
  expect(forms.map((held) => lacksTouch(held, touched))).toEqual([true, true, false, false]);
});

test("a touch leaves a value that is dead, endless, or has nine tenths of the TTL left", () => {
  const endless = stateOf({ ...page, expiresAtMs: 0 });
  for (const [state, nowMs] of [
    [whole, EXPIRY],
    [trimmed, 0],
    [endless, 0],
    [whole, EXPIRY - 900],
  ] as const)
    expect(touchedRecord(state, 1000, nowMs)).toBe(state);
  expect(touchedRecord(whole, 1000, EXPIRY - 899)).not.toBe(whole);
});

test.each(["siblings", "strong"])(
  "a restore into a %s bucket brings a touch that the value lacks",
  (conflicts) => {
    const saved = touchedRecord(whole, 60_000, EXPIRY - 1);
    const setting = {
      mode: "merge",
      conflicts,
      nowMs: EXPIRY + 1,
      savedFromHlc: 0,
      isOwnWrite: () => false,
    };
    const held =
      conflicts === "strong"
        ? whole.map((entry) => ({ ...entry, actor: actorAt(new Uint8Array(8), 0, 2) }))
        : whole;
    expect(planRestore(held, saved, setting)).toEqual({ outcome: "restored", write: saved });
  },
);
