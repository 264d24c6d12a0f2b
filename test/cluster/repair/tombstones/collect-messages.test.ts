/** The bytes of topics `collect` and `held`. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { DecodeError } from "../../../../src/base/encoding/byte-reader.ts";
import { joinActor } from "../../../../src/causality/actor.ts";
import {
  COLLECT_KEYS_MAX,
  COLLECT,
  collectVerdicts,
} from "../../../../src/cluster/repair/tombstones/collect-messages.ts";
import { HELD, heldAnswer } from "../../../../src/cluster/repair/tombstones/held-messages.ts";

const counter = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const key = fc.uint8Array({ minLength: 1, maxLength: 40 });
const collectRequest = fc.record({
  step: fc.constantFrom("compare", "drop"),
  layoutVersion: fc.nat(),
  partition: fc.nat(65_535),
  items: fc.array(
    fc.record({
      internalKey: key,
      newest: counter,
      digest: fc.uint8Array({ minLength: 16, maxLength: 16 }),
    }),
    { maxLength: 5 },
  ),
});
const entry = fc.record({
  actor: fc.constantFrom(joinActor("0102030405060708", 3), joinActor("ff02030405060708", 4e9)),
  counters: fc.array(counter, { minLength: 1, maxLength: 4 }),
});
const verdicts = fc.array(fc.constantFrom("equal", "gone", "other", "later"), { maxLength: 9 });
const knowledge = fc.array(fc.constantFrom("lists", "lacks", "superseded"), { maxLength: 9 });

const plain = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value, (_, part) => (part instanceof Uint8Array ? [...part] : part)) as string,
  );

/** Whatever is cut off, what is left is no message. */
function expectWhole(bytes: Uint8Array, decode: (bytes: Uint8Array) => unknown): void {
  for (let length = 0; length < bytes.length; length++)
    expect(() => decode(bytes.subarray(0, length))).toThrow(DecodeError);
}

test("collect: encode then decode is identity, and a cut message is none", () => {
  fc.assert(
    fc.property(collectRequest, verdicts, (request, answer) => {
      const bytes = COLLECT.encode(request);
      expect(plain(COLLECT.decode(bytes))).toEqual(plain(request));
      expectWhole(bytes, COLLECT.decode);
      const reply = collectVerdicts(answer.length).encode(answer);
      expect(collectVerdicts(answer.length).decode(reply)).toEqual(answer);
      expect(() => collectVerdicts(answer.length + 1).decode(reply)).toThrow(DecodeError);
    }),
    { numRuns: 50 },
  );
});

test("held: encode then decode is identity, and a cut message is none", () => {
  fc.assert(
    fc.property(
      key,
      fc.array(entry, { maxLength: 4 }),
      knowledge,
      counter,
      (internalKey, entries, words, since) => {
        const request = { kind: "ask", internalKey, entries } as const;
        const bytes = HELD.encode(request);
        expect(plain(HELD.decode(bytes))).toEqual(plain(request));
        expectWhole(bytes, HELD.decode);
        const answer = { isServing: true, ownedSince: since, gcFloor: 0, knowledge: words };
        const reply = heldAnswer(words.length).encode(answer);
        expect(heldAnswer(words.length).decode(reply)).toEqual(answer);
        expectWhole(reply, (part) => heldAnswer(words.length).decode(part));
      },
    ),
    { numRuns: 50 },
  );
});

test("what is hostile is refused before anything is made of it", () => {
  const many = new Uint8Array([1, 0, 1, 1, 0xff, 0xff, 0xff, 0x7f]);
  expect(() => COLLECT.decode(many)).toThrow(DecodeError);
  expect(() => COLLECT.decode(new Uint8Array([9]))).toThrow("version 9");
  expect(() => HELD.decode(new Uint8Array([1, 7]))).toThrow(DecodeError);
  const item = { internalKey: new Uint8Array(1), newest: 1, digest: new Uint8Array(16) };
  const items = Array.from({ length: COLLECT_KEYS_MAX }, () => item);
  const whole = COLLECT.encode({ step: "drop", layoutVersion: 1, partition: 1, items });
  // Behind the version, the step, the layout and the partition.
  const tooMany = new Uint8Array([...whole, ...whole.subarray(-19)]);
  expect([...tooMany.subarray(4, 6)]).toEqual([0x80, 0x02]);
  tooMany[4] = 0x81;
  expect(() => COLLECT.decode(tooMany)).toThrow("too many");
});
