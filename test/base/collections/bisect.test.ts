import { expect, test } from "bun:test";
import { bisect } from "../../../src/base/collections/bisect.ts";

test("bisect() counts the places up to the first that does not satisfy", () => {
  for (let count = 0; count <= 20; count++)
    for (let border = 0; border <= count; border++)
      expect(bisect(count, (place) => place < border)).toBe(border);
});

test("bisect() asks about as many places as the count has bits", () => {
  let asked = 0;
  bisect(1_000_000, (place) => {
    asked++;
    return place < 123_456;
  });
  expect(asked).toBeLessThanOrEqual(20);
});
