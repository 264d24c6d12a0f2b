/** The bounds of the table of claims. `claims.scenes.ts` has the protocol. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { CLAIMED_WRITES_MAX, Claims } from "../../../../src/cluster/local/replica/claims.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../../../src/cluster/local/replica/idempotency.ts";

const KEY = utf8("entry");

function table() {
  const time = { nowMs: 0 };
  return { time, claims: new Claims({ monoMs: () => time.nowMs }) };
}

test("a full table evicts its oldest rows, counts them, and cancels their attempts", () => {
  const { claims } = table();
  const attempts = Array.from({ length: CLAIMED_WRITES_MAX }, (_, at) =>
    claims.begin(utf8(`${at}`)),
  );
  expect(claims.evictedCount).toBe(0);
  claims.begin(KEY);
  expect(claims.size + claims.evictedCount).toBe(CLAIMED_WRITES_MAX + 1);
  expect(claims.size).toBeLessThanOrEqual(CLAIMED_WRITES_MAX);
  expect(attempts.findIndex(({ isCancelled }) => !isCancelled)).toBe(claims.evictedCount);
});

test("a claimant expires after its own last claim, and a row after that of any node", () => {
  const { time, claims } = table();
  claims.hear(KEY, "dead");
  time.nowMs = IDEMPOTENCY_WINDOW_MS - 1;
  expect(claims.hear(KEY, "alive")).toEqual(["dead"]);
  time.nowMs++;
  expect(claims.begin(KEY).rivals).toEqual(["alive"]);
  time.nowMs += IDEMPOTENCY_WINDOW_MS;
  claims.begin(utf8("other"));
  expect(claims.size).toBe(1);
});

test("a row stays until its entry is durable, and after a rollback", async () => {
  const { claims } = table();
  claims.hear(KEY, "first");
  const rolledBack = Promise.reject(new Error("the disk is full"));
  claims.settle(KEY, rolledBack);
  await Promise.allSettled([rolledBack]);
  const durable = Promise.resolve();
  claims.settle(KEY, durable);
  expect(claims.size).toBe(1);
  await durable;
  expect(claims.size).toBe(0);
});
