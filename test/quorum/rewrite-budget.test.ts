/** The node's budget for rewrites of large values. `simulator/load/large-rewrites.test.ts` has it in a cluster. */
import { expect, test } from "bun:test";
import {
  REWRITING_BYTES_MAX,
  RewriteBudget,
  SLOTLESS_REWRITES_MAX,
} from "../../src/quorum/rewrite-budget.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";

function budgetWithLog() {
  const budget = RewriteBudget.of(new StillClock());
  const begun: string[] = [];
  const rewrite = (name: string, bucket: string, valueBytes: number, slots?) => {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const work = () => (begun.push(name), promise);
    const patience = { deadlineMs: Infinity, signal: undefined };
    const claim = { bucket, valueBytes, token: "", lane: bucket, slots, ...patience };
    return { ended: budget.run(claim, work, () => Promise.reject("gave up")), resolve, reject };
  };
  return { begun, rewrite };
}

test("a value far above the budget goes alone, and a failure returns its bytes", async () => {
  const { begun, rewrite } = budgetWithLog();
  const first = rewrite("huge", "a", 4 * REWRITING_BYTES_MAX);
  rewrite("next", "a", 5000);
  expect(begun).toEqual(["huge"]);
  first.reject(new Error("failed"));
  await expect(first.ended).rejects.toThrow("failed");
  expect(begun).toEqual(["huge", "next"]);
});

test("a bucket whose rewrites hang leaves the others one at a time", async () => {
  const { begun, rewrite } = budgetWithLog();
  rewrite("hanging", "a", REWRITING_BYTES_MAX);
  rewrite("waiting", "a", 5000);
  const first = rewrite("b1", "b", 5000);
  rewrite("b2", "b", 5000);
  expect(begun).toEqual(["hanging", "b1"]);
  first.resolve();
  await first.ended;
  expect(begun).toEqual(["hanging", "b1", "b2"]);
});

test("many buckets do not multiply the budget", () => {
  const { begun, rewrite } = budgetWithLog();
  for (const bucket of "abcdef") rewrite(bucket, bucket, REWRITING_BYTES_MAX);
  expect(begun).toEqual([..."abcd"]);
});

test("only a bounded number of waiters give back their slots", async () => {
  const { rewrite } = budgetWithLog();
  let givenBack = 0;
  for (let at = 0; at < SLOTLESS_REWRITES_MAX + 10; at++) {
    rewrite("", "a", REWRITING_BYTES_MAX, { giveBack: () => givenBack++ });
    await Promise.resolve();
  }
  expect(givenBack).toBe(SLOTLESS_REWRITES_MAX);
});
