/** The bodies of exchange messages: what is written is read, and nothing else is. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { DecodeError } from "../../../../src/base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../../src/base/encoding/byte-writer.ts";
import { compareBytes, utf8 } from "../../../../src/base/bytes.ts";
import {
  type CompareMessage,
  type CompareReply,
  HASHES_MAX,
  ROOTS_MAX,
  type RootReply,
  COMPARE,
  HASHES,
  ROOTS,
  STORE,
  compareReply,
  decodeHashes,
  encodeHashes,
  rootVerdicts,
  storeReply,
} from "../../../../src/cluster/repair/anti-entropy/exchange-codec.ts";

const PARTITION = 0x0102;
const tree = { partition: PARTITION, n: 3 };
const hlc = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const words = (count: number): fc.Arbitrary<Uint32Array> =>
  fc
    .array(fc.integer({ min: 0, max: 2 ** 32 - 1 }), { minLength: 2 * count, maxLength: 2 * count })
    .map((list) => new Uint32Array(list));
const ascending = (below: number): fc.Arbitrary<number[]> =>
  fc
    .uniqueArray(fc.integer({ min: 0, max: below - 1 }), { maxLength: 20 })
    .map((numbers) => numbers.sort((a, b) => a - b));
const keyOf = (name: Uint8Array): Uint8Array => new Uint8Array([1, 2, ...name]);
const records = fc
  .uniqueArray(fc.uint8Array({ minLength: 1, maxLength: 8 }), { maxLength: 8, selector: String })
  .map((names) =>
    names
      .map(keyOf)
      .sort(compareBytes)
      .map((key) => ({ key, record: utf8(`record ${key.length}`) })),
  );

/** What it reads as itself is all that it reads. */
function expectStrict(bytes: Uint8Array, decode: (bytes: Uint8Array) => unknown): void {
  for (let length = 0; length < bytes.length; length++)
    expect(() => decode(bytes.slice(0, length))).toThrow(DecodeError);
  expect(() => decode(new Uint8Array([...bytes, 0]))).toThrow(DecodeError);
}

describe("exchange codec", () => {
  test("roots and what is said of them", () => {
    const entry = fc.record({
      partition: fc.integer({ min: 0, max: 65_535 }),
      n: fc.integer({ min: 1, max: 16 }),
      root: fc.option(words(1), { nil: undefined }),
      gcFloor: hlc,
    });
    const reply = fc.constantFrom<RootReply>(
      "equal",
      "differs",
      "empty-here",
      "empty-there",
      "unknown",
      "not-held",
    );
    const verdict = fc.record({ reply, gcFloor: hlc });
    fc.assert(
      fc.property(
        fc.array(entry, { maxLength: 6 }),
        fc.array(verdict, { maxLength: 6 }),
        (entries, verdicts) => {
          const asked = ROOTS.encode(entries);
          expect(ROOTS.decode(asked)).toEqual(entries);
          const answer = rootVerdicts(verdicts.length).encode(verdicts);
          expect(rootVerdicts(verdicts.length).decode(answer)).toEqual(verdicts);
          expectStrict(asked, ROOTS.decode);
          expectStrict(answer, (bytes) => rootVerdicts(verdicts.length).decode(bytes));
        },
      ),
      { numRuns: 40 },
    );
    const one = ROOTS.encode([{ ...tree, root: undefined, gcFloor: 0 }]).subarray(1);
    const many = (count: number) => {
      const writer = new ByteWriter();
      writer.varint(count);
      for (let i = 0; i < count; i++) writer.raw(one);
      return writer.finish();
    };
    expect(ROOTS.decode(many(ROOTS_MAX))).toHaveLength(ROOTS_MAX);
    expect(() => ROOTS.decode(many(ROOTS_MAX + 1))).toThrow(DecodeError);
    expect(() => rootVerdicts(1).decode(rootVerdicts(0).encode([]))).toThrow(DecodeError);
  });

  test("the root of an equal tree costs about twenty bytes", () => {
    const root = new Uint32Array([1, 2]);
    expect(ROOTS.encode([{ ...tree, root, gcFloor: 2 ** 50 }]).length).toBeLessThan(24);
  });

  test("hashes", () => {
    fc.assert(
      fc.property(ascending(64), fc.array(words(4), { maxLength: 5 }), (branches, hashes) => {
        const asked = HASHES.encode({ ...tree, branches });
        expect(HASHES.decode(asked)).toEqual({ ...tree, branches });
        expectStrict(asked, HASHES.decode);
        const answer = encodeHashes(hashes);
        expect(decodeHashes(answer, hashes.length, 4)).toEqual(hashes);
        expectStrict(answer, (bytes) => decodeHashes(bytes, hashes.length, 4));
      }),
      { numRuns: 40 },
    );
  });

  test("comparisons", () => {
    const message = fc.record({
      wantsRecords: fc.boolean(),
      leaves: fc.option(ascending(4096), { nil: undefined }),
      lower: fc.uint8Array({ maxLength: 6 }).map(keyOf),
      upper: fc.uint8Array({ maxLength: 6 }),
      hashes: words(3),
    });
    fc.assert(
      fc.property(message, ascending(3), records, hlc, (parts, lacking, found, ownedSince) => {
        const asked: CompareMessage = { ...tree, ...parts };
        const bytes = COMPARE.encode(asked);
        expect(COMPARE.decode(bytes)).toEqual(asked);
        expectStrict(bytes, COMPARE.decode);
        const reached = new Uint8Array([...parts.lower, 0]);
        const reply: CompareReply = {
          isIncomplete: parts.wantsRecords,
          reached,
          ownedSince,
          lacking,
          records: found,
        };
        const answer = compareReply(asked).encode(reply);
        expect(compareReply(asked).decode(answer)).toEqual(reply);
        expectStrict(answer, (cut) => compareReply(asked).decode(cut));
        const stuck = compareReply(asked).encode({ ...reply, reached: parts.lower });
        expect(() => compareReply(asked).decode(stuck)).toThrow("got nowhere");
      }),
      { numRuns: 40 },
    );
    const hashes = new Uint32Array(2 * (HASHES_MAX + 1));
    const lower = keyOf(utf8("a"));
    const large = { ...tree, wantsRecords: true, leaves: undefined, lower, upper: lower, hashes };
    expect(() => COMPARE.decode(COMPARE.encode(large))).toThrow(DecodeError);
  });

  test("records: of one partition, each key once and in order", () => {
    fc.assert(
      fc.property(records, hlc, ascending(8), (list, ownedSince, positions) => {
        const message = { partition: PARTITION, ownedSince, records: list };
        const bytes = STORE.encode(message);
        expect(STORE.decode(bytes)).toEqual(message);
        expectStrict(bytes, STORE.decode);
        const reply = { unsettled: positions, suspects: positions.slice(1) };
        const answer = storeReply(8).encode(reply);
        expect(storeReply(8).decode(answer)).toEqual(reply);
        expectStrict(answer, (cut) => storeReply(8).decode(cut));
      }),
      { numRuns: 40 },
    );
    const [a, b] = ["a", "b"].map((name) => ({ key: keyOf(utf8(name)), record: utf8("r") }));
    const stored = (partition: number, ...list: (typeof a)[]): (() => unknown) => {
      const entries = list.map((entry) => entry!);
      return () => STORE.decode(STORE.encode({ partition, ownedSince: 0, records: entries }));
    };
    expect(stored(PARTITION, b, a)).toThrow("not in order");
    expect(stored(PARTITION, a, a)).toThrow("not in order");
    expect(stored(PARTITION + 1, a)).toThrow("not of partition");
    expect(() =>
      storeReply(3).decode(storeReply(4).encode({ unsettled: [3], suspects: [] })),
    ).toThrow(DecodeError);
  });
});
