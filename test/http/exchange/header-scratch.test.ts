// Needs real time.
import { expect, test } from "bun:test";
import type { HeaderBlock } from "../../../src/http/exchange/answers.ts";
import { HeaderScratch } from "../../../src/http/exchange/header-scratch.ts";

test("every answer has its own headers and nothing of the one before, also after one that could not be made", () => {
  const scratch = new HeaderScratch();
  const blocks: HeaderBlock[] = [
    { ETag: '"1"', "X-Node": "n1", "X-Meta-color": "red" },
    { ETag: '"2"', "X-Node": "n1" },
    { "X-Node": "n1", "X-Session": "s" },
    { "X-Node": "n2", ETag: "no\nheader" },
    { "X-Node": "n3" },
    {},
    { ETag: '"1"', "X-Node": "n1", "X-Meta-color": "blue" },
  ];
  const answers = blocks.map((block) => {
    try {
      return new Response(null, { headers: scratch.of(block) });
    } catch {
      return undefined;
    }
  });
  const seen = answers.map((answer) => answer && Object.fromEntries(answer.headers));
  const wanted = blocks.map((block, at) =>
    at === 3 ? undefined : Object.fromEntries(new Headers(block)),
  );
  expect(seen).toEqual(wanted);
});
