/** Random states of a key, for laws and round trips. */
import fc from "fast-check";
import { compareBytes, utf8 } from "../../../src/base/bytes.ts";
import { type Actor, joinActor } from "../../../src/causality/actor.ts";
import { encodeMemo, encodePart, type Memo, type Part } from "../../../src/causality/parts.ts";
import type { Payload } from "../../../src/causality/payload.ts";
import type { Record } from "../../../src/causality/record.ts";
import type { Siblings } from "../../../src/causality/siblings.ts";

/** A few nodes with a few incarnations, so that random states meet. */
export const arbitraryActor: fc.Arbitrary<Actor> = fc
  .tuple(
    fc.constantFrom("00000000000000a1", "00000000000000b2", "ffeeddccbbaa9988"),
    fc.integer({ min: 0, max: 2 }),
  )
  .map(([node, incarnation]) => joinActor(node, incarnation));

const text = fc.string({ unit: "grapheme", maxLength: 12 });

const arbitraryValue: fc.Arbitrary<Payload> = fc.record({
  isTombstone: fc.constant(false),
  hlc: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
  expiresAtMs: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 253_402_300_799_999 })),
  contentType: fc.oneof(fc.constantFrom("", "text/plain", "application/json"), text),
  contentEncoding: fc.constantFrom("", "gzip"),
  meta: fc.array(fc.tuple(text, text), { maxLength: 3 }),
  value: fc.uint8Array({ maxLength: 20 }),
});

const arbitraryTombstone: fc.Arbitrary<Payload> = arbitraryValue.map((payload) => ({
  ...payload,
  isTombstone: true,
  value: new Uint8Array(0),
}));

const whole = fc.integer({ min: -(2 ** 53) + 1, max: 2 ** 53 - 1 });
const counter = fc.integer({ min: 1, max: 2 ** 50 });

export const arbitraryPart: fc.Arbitrary<Part> = fc.oneof(
  fc
    .record({ field: text, total: whole, settled: whole, dots: fc.tuple(counter, counter) })
    .map(({ field, total, settled, dots: [since, later] }) => {
      const settledTo = later >= since ? later : 0;
      const note = { settledTo, settled: settledTo === 0 ? 0 : settled };
      return { type: "count" as const, field, since, total, ...note };
    }),
  fc.record({
    type: fc.constant("member"),
    field: text,
    json: text.map((own) => JSON.stringify(own)),
  }),
  fc.record({
    type: fc.constant("latest"),
    field: text.filter((own) => own !== ""),
    json: fc.jsonValue({ maxDepth: 2 }).map((own) => JSON.stringify(own)),
  }),
);

export const arbitraryMemo: fc.Arbitrary<Memo> = fc
  .uniqueArray(
    fc.record({
      field: text,
      at: counter,
      counts: fc
        .uniqueArray(fc.record({ actor: arbitraryActor, counter, amount: whole }), {
          selector: ({ actor }) => actor,
          minLength: 1,
          maxLength: 3,
        })
        .map((counts) => counts.sort((a, b) => (a.actor < b.actor ? -1 : 1))),
    }),
    { selector: ({ field }) => field, maxLength: 3 },
  )
  .map((memo) => memo.toSorted((a, b) => compareBytes(utf8(a.field), utf8(b.field))));

/** Pieces of a value that merges by itself. */
const arbitraryPiece: fc.Arbitrary<Payload> = fc
  .tuple(
    arbitraryTombstone,
    fc.oneof(
      arbitraryPart.map((part) => ({
        isTombstone: false,
        piece: "part" as const,
        value: encodePart(part),
      })),
      arbitraryMemo.map((memo) => ({
        isTombstone: true,
        piece: "memo" as const,
        value: encodeMemo(memo),
      })),
    ),
  )
  .map(([payload, piece]) => ({ ...payload, ...piece }));

const writeId = fc.integer({ min: 1, max: 2 ** 31 - 1 });
const replaced = fc
  .array(fc.record({ id: writeId, hlc: counter }), { minLength: 1, maxLength: 3 })
  .map((writes) => writes.sort((a, b) => a.hlc - b.hlc));
const arbitraryIdentity = fc.oneof(
  fc.record({ writeId }),
  fc.record({ writeId, duplicates: fc.record({ isRepeat: fc.boolean(), replaced }) }),
  fc.record({ duplicates: fc.record({ isRepeat: fc.constant(false), replaced }) }),
);

/** A state as a node stores it. An export has no write ids. */
export const withWriteIds = (records: fc.Arbitrary<Record>): fc.Arbitrary<Record> =>
  fc.tuple(records, arbitraryIdentity).map(([record, identity]) =>
    record.map((entry) => ({
      ...entry,
      values: entry.values.map(({ counter, payload }) => ({
        counter,
        payload: payload.piece === undefined ? { ...payload, ...identity } : payload,
      })),
    })),
  );

export const arbitraryPayload = fc.oneof(
  { weight: 3, arbitrary: arbitraryValue },
  arbitraryTombstone,
  arbitraryPiece,
);

/** Any well-formed state, not nessarily one that a cluster can reach. */
export const arbitraryRecord: fc.Arbitrary<Record> = fc
  .uniqueArray(
    fc.record({
      actor: arbitraryActor,
      beyond: fc.constantFrom(0, 1, 1000),
      counters: fc.uniqueArray(fc.integer({ min: 1, max: 2 ** 50 }), { maxLength: 3 }),
      payloads: fc.array(arbitraryPayload, { minLength: 3, maxLength: 3 }),
    }),
    { selector: (entry) => entry.actor, minLength: 1, maxLength: 4 },
  )
  .map((entries) =>
    entries
      .sort((a, b) => (a.actor < b.actor ? -1 : 1))
      .map(({ actor, beyond, counters, payloads }) => {
        const sorted = counters.sort((a, b) => a - b);
        return {
          actor,
          counterMax: (sorted.at(-1) ?? 1) + beyond,
          values: sorted.map((counter, i) => ({ counter, payload: payloads[i]! })),
        };
      }),
  );

/** A state in one line: `a:9{3,7} b:4{}`. */
export function show<P>(state: Siblings<P>): string {
  return state
    .map(
      ({ actor, counterMax, values }) =>
        `${actor}:${counterMax}{${values.map((v) => v.counter).join(",")}}`,
    )
    .join(" ");
}
