import { expect, test } from "bun:test";
import { History, NOTHING_SEEN } from "../../src/checkers/history.ts";
import { checkScans } from "../../src/checkers/scans.ts";

const bucket = { name: "b", conflicts: "siblings", blindPut: "supersede", strict: false };
const PUT = { kind: "put", dot: "a.1", startMs: 0, endMs: 1 };
const DELETE = {
  kind: "delete",
  dot: "a.2",
  startMs: 2,
  endMs: 3,
  seen: { ...NOTHING_SEEN, vector: new Map([["a", 2]]) },
};

test.each([
  ["a live key that is listed", [PUT], ["k"], 0],
  ["a live key that is missing", [PUT], [], 1],
  ["a key that comes twice", [PUT], ["k", "k"], 1],
  ["a missing key that no quorum had", [{ ...PUT, primary: 1 }], [], 0],
  ["a missing key that was deleted meanwhile", [PUT, { ...DELETE, endMs: 15 }], [], 0],
  ["a missing key that was deleted later", [PUT, { ...DELETE, startMs: 25, endMs: 26 }], [], 1],
  ["a listed key that was deleted meanwhile", [PUT, { ...DELETE, endMs: 15 }], ["k"], 0],
  ["a listed key that was deleted before", [PUT, DELETE], ["k"], 1],
  ["a listed key that was never written", [], ["k"], 1],
])("checkScans() judges %s", (_, writes, keys, violations) => {
  const history = new History();
  for (const write of writes)
    history.begin({ client: "c", bucket, key: "k", outcome: "ok", primary: 2, ...write });
  const scan = {
    kind: "export",
    bucket: "b",
    prefix: "",
    isReverse: false,
    startMs: 10,
    endMs: 20,
    keys,
  };
  expect(checkScans(history, [scan])).toHaveLength(violations);
});
