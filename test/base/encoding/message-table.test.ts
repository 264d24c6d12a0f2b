/** Fields of messages; `test/fuzz` tries the messages that are made of them. */
import { expect, test } from "bun:test";
import fc from "fast-check";
import { message, scaled, varint } from "../../../src/base/encoding/message-table.ts";

test.each([60, 100, 1000])("a number scaled by %d is passed on as it was read", (scale) => {
  const { decode, encode } = message(scaled(varint, scale));
  const sent = fc.bigInt(0n, BigInt(Number.MAX_SAFE_INTEGER)).map(Number);
  const isPassedOn = (whole: number): void => {
    const read = decode(message(varint).encode(whole));
    expect(decode(encode(read))).toBe(read);
  };
  fc.assert(fc.property(sent, isPassedOn), { numRuns: 2000, seed: scale });
});

test("a scaled number is rounded to its scale, and ends at its maximum", () => {
  const { decode, encode } = message(scaled(varint, 100, 500));
  expect([1.234, 5, 7, Infinity].map((value) => decode(encode(value)))).toEqual([1.23, 5, 5, 5]);
});
