/** The checker of sole writers rejects siblings, and accepts exactly the cases that the manual names. */
import { expect, test } from "bun:test";
import { History, NOTHING_SEEN } from "../../src/checkers/history.ts";
import { checkSoleWriters } from "../../src/checkers/sole-writer.ts";
import { BUCKETS } from "../../src/simulator/workload.ts";

const [A, B] = ["a", "b"].map((digit) => `${digit.repeat(16)}00000001`);
const AHEAD = { dot: `${B}.3` };

function violations({ first = {}, second = {}, isWidespread = false }) {
  const history = new History();
  const common = { client: "sole1", bucket: BUCKETS[0], key: "k", outcome: "ok" };
  const put = (value, dot, startMs) => ({
    ...common,
    kind: "put",
    value,
    dot,
    startMs,
    endMs: startMs,
  });
  history.begin({ ...put("old", `${B}.1`, 1), ...first });
  history.begin({ ...put("new", `${A}.2`, 2), ...second });
  const versions = history.operations.map(({ kind, value, dot }) => ({
    dot,
    value: kind === "put" ? value : undefined,
  }));
  history.begin({ ...common, kind: "get", startMs: 3, versions });
  const circumstances = { wasWidespread: () => isWidespread };
  return checkSoleWriters(history, circumstances).length;
}

test.each([
  ["a replaced value", {}],
  ["a deleted value", { second: { kind: "delete" }, first: AHEAD }],
  ["a replaced tombstone", { first: { kind: "delete" } }],
  ["a value that a put with a context has left", { second: { given: NOTHING_SEEN }, first: AHEAD }],
  ["a value of the same coordinator", { first: { dot: `${A}.1` } }],
  [
    "the duplicate of a value that the put has seen",
    { second: { seen: { ...NOTHING_SEEN, vector: new Map([[B, 3]]) } }, first: AHEAD },
  ],
])("%s is a violation", (_, run) => expect(violations(run)).toBe(1));

test.each([
  ["a write with an unknown outcome", { first: { outcome: "info" } }],
  ["two failures", { isWidespread: true }],
  ["a missed value with a later timestamp", { first: AHEAD }],
])("%s is excused", (_, run) => expect(violations(run)).toBe(0));
