import { expect, test } from "bun:test";
import { checkCounts, checkNoFailures, checkUsualSpeed } from "../../src/checkers/usual-service.ts";

const call = (startMs, endMs, rest = {}) => ({
  kind: "INCR",
  key: "k",
  node: "n1",
  startMs,
  endMs,
  failure: "",
  ...rest,
});

test("one failure is a violation", () => {
  expect(checkNoFailures([call(0, 1), call(1, 2, { failure: "504" })])).toHaveLength(1);
});

test("a p99 may double, and a kind without calls is not served", () => {
  const violations = (...beside) => checkUsualSpeed([call(0, 10)], beside).length;
  expect([violations(call(0, 20)), violations(call(0, 21)), violations()]).toEqual([0, 1, 1]);
});

test("counts may be reordered only between concurrent calls, and never repeat", () => {
  const violations = (startMs, count) =>
    checkCounts([call(0, 10, { count: 2 }), call(startMs, 20, { count })]).length;
  expect([violations(5, 1), violations(11, 3), violations(5, 2), violations(11, 1)]).toEqual([
    0, 0, 1, 1,
  ]);
});
