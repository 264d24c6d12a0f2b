import { expect, test } from "bun:test";
import { type Retry, withRetry } from "../../src/causality/timeline.ts";

const answersAfter = (...answers: readonly string[]): string[] => {
  let retries: readonly Retry[] = [];
  for (const [edition, answer] of answers.entries())
    retries = withRetry(retries, { key: `${edition}`, body: 0, edition, answer });
  return retries.map(({ answer }) => answer);
};

test("withRetry() keeps all short answers", () => {
  const numbers = Array.from({ length: 12 }, (_, number) => `${number}`);
  expect(answersAfter(...numbers)).toEqual(numbers);
});

test("withRetry() keeps the newest long answers that fit into 1 KiB, and every short one", () => {
  const [a, b, c] = ["a", "b", "c"].map((letter) => letter.repeat(400)) as [string, string, string];
  expect(answersAfter("1", a, "2", b, c, "3")).toEqual(["1", "", "2", b, c, "3"]);
  expect(answersAfter(a, "é".repeat(400))).toEqual(["", "é".repeat(400)]);
});
