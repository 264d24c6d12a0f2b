import { expect, test } from "bun:test";
import type { Steps } from "../../src/records/json-walk.ts";
import { entryTexts, memberTexts } from "../../src/records/member-texts.ts";

const MIB = 1024 * 1024;

function stepsOf(steps: Steps<unknown>): number {
  let count = 1;
  while (steps.next().done !== true) count++;
  return count;
}

test.each([
  ["entries of a few KB", (text: string) => `{"ops":[${text}]}`, '{"value":"', "\\n", '"}'],
  ["entries that are lists of them", (text: string) => `{"ops":[[${text}]]}`, '"', "\\n", '"'],
] as const)("no step goes through more than 128 KiB of a long text: %s", (_, list, ...parts) => {
  const [before, letter, after] = parts;
  const entry = before + letter.repeat(4000) + after;
  const json = list(Array.from({ length: 1000 }, () => entry).join());
  expect(json.length).toBeGreaterThan(7 * MIB);
  expect(stepsOf(entryTexts(json, "ops", 1000))).toBeGreaterThan(json.length / (MIB / 8));
  const members = Array.from({ length: 60 }, (_, i) => `"${i}":${entry}`).join();
  expect(stepsOf(memberTexts(`{${members}}`))).toBeGreaterThan(members.length / (MIB / 8));
});
