// Needs real time.
import { expect, test } from "bun:test";
import { OVERLOADS_MAX, WAITS_MAX, nextAttempt } from "../../src/client/transport/retry-policy.ts";

const FAILURE = { kind: "other", retry: "safe", hasResponse: true, retryAfterMs: 0 };
const CALL = {
  ...{ failedCount: 0, overloadCount: 0, waitCount: 0, leftMs: 10_000 },
  ...{ isRepeatable: true, hasFreshNode: false, outageMs: 0, downMs: 0, random: 0.5 },
};
const RULES = { retries: 3, isRetryingProblems: true, isPatient: true };
const REFUSED = { kind: "away", hasResponse: false };
const CLOSED = { kind: "closed", hasResponse: false, retry: "safe-with-idempotency-key" };
const OVERLOADED = { kind: "overloaded", retryAfterMs: 1000 };
const NO_DESCRIPTOR = { kind: "no-descriptor", hasResponse: false };
const OWN_RETRIES = { isPatient: false };
const PROGRAM = { isRetryingProblems: false, isPatient: false, retries: 1 };
const after = (count: number, as: string) => ({ failedCount: count, [as]: count });

test.each([
  ["a final problem", { retry: "no" }, {}, {}, "fails"],
  ["a stream that has begun", REFUSED, { isRepeatable: false }, {}, "fails"],
  ["a passing problem", {}, {}, {}, "budgeted-retry after 25"],
  ["the third one", {}, { failedCount: 2 }, {}, "budgeted-retry after 100"],
  ["the fourth one", {}, { failedCount: 3 }, {}, "fails"],
  ["many of them", {}, { failedCount: 20 }, { retries: 30 }, "budgeted-retry after 1000"],
  ["one after many waits", {}, after(40, "waitCount"), {}, "budgeted-retry after 25"],
  ["a pause beyond the deadline", {}, { leftMs: 25 }, {}, "fails"],
  ["Retry-After", { retryAfterMs: 1000 }, {}, {}, "budgeted-retry after 1000"],
  [
    "the same with a fresh node",
    { retryAfterMs: 1000 },
    { hasFreshNode: true },
    {},
    "budgeted-retry after 25",
  ],
  ["a closed connection", CLOSED, {}, {}, "retry after 25"],
  ["a second one", CLOSED, { failedCount: 1, downMs: 3999 }, {}, "retry after 50"],
  ["a fourth one", CLOSED, { failedCount: 3 }, {}, "fails"],
  ["a first one after 4 s", CLOSED, { downMs: 4000 }, {}, "retry after 25"],
  ["a second one then", CLOSED, { failedCount: 1, downMs: 4000 }, {}, "budgeted-retry after 50"],
  [
    "the same with a fresh node",
    CLOSED,
    { failedCount: 1, hasFreshNode: true },
    {},
    "retry after 0",
  ],
  ["an overload", OVERLOADED, after(9, "overloadCount"), {}, "overload after 1000"],
  ["the same with own retries", OVERLOADED, {}, OWN_RETRIES, "budgeted-retry after 1000"],
  [
    "endless overloads",
    OVERLOADED,
    { failedCount: OVERLOADS_MAX + 3, overloadCount: OVERLOADS_MAX },
    {},
    "fails",
  ],
  ["a young outage", REFUSED, { ...after(50, "waitCount"), outageMs: 3999 }, {}, "wait after 50"],
  ["the same with a fresh node", REFUSED, { hasFreshNode: true }, {}, "wait after 0"],
  ["the same with own retries", REFUSED, { failedCount: 3 }, OWN_RETRIES, "fails"],
  ["the same at the deadline", REFUSED, { leftMs: 40 }, {}, "fails"],
  ["the same without an end", REFUSED, after(WAITS_MAX, "waitCount"), {}, "fails"],
  [
    "an outage that has grown old",
    REFUSED,
    { ...after(70, "waitCount"), outageMs: 4000 },
    {},
    "fails",
  ],
  [
    "a failover",
    { kind: "away" },
    { ...after(70, "waitCount"), outageMs: 7999 },
    {},
    "wait after 50",
  ],
  [
    "one that does not end",
    { kind: "away" },
    { ...after(70, "waitCount"), outageMs: 8000 },
    {},
    "fails",
  ],
  [
    "an old outage behind a proxy",
    { kind: "away", isCostly: true },
    { ...after(10, "waitCount"), outageMs: 4000 },
    {},
    "fails",
  ],
  ["an old outage", REFUSED, { outageMs: 4000 }, {}, "budgeted-retry after 25"],
  [
    "the same with a fresh node",
    REFUSED,
    { outageMs: 4000, hasFreshNode: true },
    {},
    "retry after 0",
  ],
  [
    "no descriptor",
    NO_DESCRIPTOR,
    { hasFreshNode: true },
    { ...OWN_RETRIES, retries: 0 },
    "wait after 50",
  ],
  ["a problem in the program", {}, {}, PROGRAM, "fails"],
  ["an outage in the program", REFUSED, {}, PROGRAM, "retry after 0"],
  ["the same at its last address", REFUSED, { failedCount: 1 }, PROGRAM, "fails"],
])("nextAttempt(): %s (row %#)", (_, failure, call, rules, wanted) => {
  const next = nextAttempt(
    { ...FAILURE, ...failure },
    { ...CALL, ...call },
    { ...RULES, ...rules },
  );
  expect(next ? `${next.countsAs} after ${next.pauseMs}` : "fails").toBe(wanted);
});
