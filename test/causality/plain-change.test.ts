import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { decodeChange } from "../../src/causality/change.ts";
import { changedJson } from "../../src/causality/plain-change.ts";

const changed = (before: string, change: string): string => {
  const after = changedJson(before === "" ? undefined : utf8(before), decodeChange(utf8(change)));
  return after === undefined ? "" : utf8Text(after)!;
};

test.each([
  ["the last field goes", `{"a":1}`, `{"delete":["a"]}`, ""],
  ["the last member goes", `["x"]`, `{"remove":["x"]}`, ""],
  ["the last member of the last field goes", `{"a":["x"]}`, `{"remove":{"a":["x"]}}`, ""],
  ["there is no key", "", `{"delete":["a"],"remove":{"b":["x"]}}`, ""],
  ["an empty object has no such field", `{}`, `{"delete":["a"]}`, `{}`],
  ["an empty list has no such member", `[]`, `{"remove":["x"]}`, `[]`],
  ["an empty field has no such member", `{"a":[]}`, `{"remove":{"a":["x"]}}`, `{"a":[]}`],
  ["a field keeps its place", `{"a":1,"b":2}`, `{"increment":{"a":1}}`, `{"a":2,"b":2}`],
  [
    "another number keeps its digits",
    `{"a":1.0,"b":-0}`,
    `{"set":{"c":1}}`,
    `{"a":1.0,"b":-0,"c":1}`,
  ],
  ["a member is found by its value", `[1.0,"1",-0,null]`, `{"remove":[1,0,null]}`, `["1"]`],
  ["a field is no prototype", `{}`, `{"set":{"__proto__":{"a":1}}}`, `{"__proto__":{"a":1}}`],
  ["a field goes and is made anew", `{"a":5}`, `{"delete":["a"],"increment":{"a":2}}`, `{"a":2}`],
])("%s", (_what, before, change, after) => {
  expect(changed(before, change)).toBe(after);
});
