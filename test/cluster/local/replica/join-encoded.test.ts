/** `Replica.join` decides the common case on bytes. Without `encoded` it decodes, and is the twin of that shortcut. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { utf8 } from "../../../../src/base/bytes.ts";
import { HutchError } from "../../../../src/base/errors.ts";
import { absorbs, decodeAbridged } from "../../../../src/causality/abridged-record.ts";
import { encodePart } from "../../../../src/causality/parts.ts";
import { plainValue } from "../../../../src/causality/payload.ts";
import { joinActor } from "../../../../src/causality/actor.ts";
import {
  type Record,
  decodeRecord,
  recordOf,
  supersedes,
} from "../../../../src/causality/record.ts";
import { encodeState } from "../../../../src/cluster/local/replica/join-states.ts";
import type { MergeOptions } from "../../../../src/cluster/local/replica/merge-gate.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { encodeRemembered } from "../../../../src/cluster/local/replica/idempotency.ts";
import { PUT } from "../../../harness/parts/one-node.ts";
import {
  arbitraryActor,
  arbitraryPayload,
  arbitraryRecord,
} from "../../../support/models/arbitrary-record.ts";

const RUNS = 2000;
const mostly = <T>(usual: fc.Arbitrary<T>, rare: fc.Arbitrary<T>) =>
  fc.oneof({ weight: 4, arbitrary: usual }, rare);
const seldom = mostly(fc.constant(false), fc.boolean());

const single = fc
  .record({
    actor: mostly(fc.constant(joinActor("00000000000000a1", 1)), arbitraryActor),
    counter: fc.constantFrom(1, 2, 255, 256, 257, 2 ** 32 - 1, 2 ** 32, 2 ** 48),
    payload: arbitraryPayload,
  })
  .map(recordOf);
const state = mostly<Record>(single, arbitraryRecord).map(encodeState);

const situation = fc.record({
  stored: fc.option(state, { nil: undefined }),
  incoming: state,
  conflicts: fc.constantFrom("siblings" as const, "lww" as const),
  isConditional: fc.boolean(),
  hasSide: fc.boolean(),
  isSuspect: seldom,
  isVerified: seldom,
  isLost: seldom,
});
type Situation = typeof situation extends fc.Arbitrary<infer Drawn> ? Drawn : never;

const node = makeLocalNode({ config: { driftMaxMs: Infinity } });

/** The idempotency entry of a conditional PATCH by the first actor of the record. */
function sideOf(record: Record): MergeOptions["side"] {
  if (record.length === 0) return undefined;
  const { actor, counterMax: counter } = record[0]!;
  const write = { expiresAtMs: 1, actor, counter, conflictDropped: 0, context: "", record };
  const request = { ...PUT, kind: "patch", condition: { kind: "if-match", etags: "*" } } as const;
  return { key: utf8("side"), value: encodeRemembered(request, write) };
}

/** The result of a join, and all its effects. */
function joined(
  { stored, incoming, conflicts, isSuspect, isLost, hasSide, ...options }: Situation,
  more: MergeOptions,
) {
  const { store } = node;
  const { replica } = node.data;
  Object.assign(store, { get: () => undefined });
  const bucket = node.buckets.get("b");
  const place = node.buckets.placeOf(
    { ...bucket, properties: { ...bucket.properties, conflicts } },
    utf8("k"),
  );
  Object.assign(store, { get: () => stored && { value: stored, sequence: 1 } });
  replica.gate = { isSuspect: () => isSuspect, consider: () => Promise.resolve() };
  replica.isLost = () => isLost;
  replica.clock.last = replica.counters.merged = replica.counters.conflictsDropped = 0;
  try {
    const decode = more.encoded === undefined ? decodeRecord : decodeAbridged;
    const side = hasSide ? sideOf(decodeRecord(incoming)) : undefined;
    const { after } = replica.join(place, decode(incoming), { ...options, side, ...more });
    return { after: after?.toHex(), hlc: replica.clock.last, ...replica.counters };
  } catch (thrown) {
    if (thrown instanceof HutchError) return thrown.code;
    throw thrown;
  }
}

test("a join has the same result and effects with and without the incoming bytes", () => {
  let shortcuts = 0;
  fc.assert(
    fc.property(situation, (drawn) => {
      const { stored, incoming } = drawn;
      const result = joined(drawn, { encoded: incoming });
      expect(result).toEqual(joined(drawn, {}));
      if (typeof result !== "string" && stored && supersedes(incoming, stored)) shortcuts++;
    }),
    { numRuns: RUNS },
  );
  expect(shortcuts).toBeGreaterThan(RUNS / 20);
});

/** A set that lacks one member. Its last dots may be those of plain values. */
const largeSet = fc
  .tuple(fc.integer({ min: 40, max: 43 }), fc.nat(2))
  .map(([counterMax, removed]) => {
    const values = Array.from({ length: counterMax }, (_, at) => {
      const payload = plainValue(
        at + 1,
        encodePart({ type: "member", field: "", json: `"m${at}"` }),
      );
      return {
        counter: at + 1,
        payload: at > 40 ? payload : { ...payload, piece: "part" as const },
      };
    });
    return encodeState([
      { actor: joinActor("00000000000000a1", 1), counterMax, values: values.toSpliced(removed, 1) },
    ]);
  });

test("a join of large sets has the same result and effects whether or not it decodes their members", () => {
  let shortcuts = 0;
  fc.assert(
    fc.property(situation, largeSet, largeSet, (others, stored, incoming) => {
      const drawn = { ...others, stored, incoming };
      expect(joined(drawn, { encoded: incoming })).toEqual(joined(drawn, {}));
      if (absorbs(incoming, stored)) shortcuts++;
    }),
    { numRuns: RUNS, seed: 1 },
  );
  expect(shortcuts).toBeGreaterThan(RUNS / 20);
});
