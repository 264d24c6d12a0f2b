/** The checker of undone writes rejects each history beside a similar one that it accepts. */
import { expect, test } from "bun:test";
import { type SentWrite, checkUndone } from "../../src/checkers/undone.ts";

function write(value: string | undefined, sentMs: number, overMs: number): SentWrite {
  return { value, sentMs, overMs, isAcknowledged: overMs < Infinity, told: `${sentMs} ${value}` };
}

function verdict(writes: readonly SentWrite[], ...shown: string[]): string {
  const violations = checkUndone("jobs/k", writes, shown);
  return violations === undefined ? "open" : violations.length === 0 ? "held" : "undone";
}

const DONE = write("done", 100, 110);

test.each([
  ["put", "queued", ["queued"]],
  ["delete", undefined, []],
])("a %s may replace a concurrent put, but not one that has read it", (_, value, shown) => {
  const first = write(value, 0, 600);
  expect(verdict([first, DONE], ...shown)).toBe("open");
  expect(verdict([first, { ...DONE, follows: first }], ...shown)).toBe("undone");
  expect(verdict([first, { ...DONE, follows: first }], "done")).toBe("held");
});

test.each([
  ["put", "queued", ["queued"]],
  ["delete", undefined, []],
])("an abandoned %s may run late only if it had begun", (_, value, shown) => {
  const retry = write(value, 60, 70);
  const unread = { ...write(value, 0, 50), isAcknowledged: false };
  expect(verdict([write(value, 0, Infinity), retry, DONE], ...shown)).toBe("open");
  expect(verdict([unread, retry, DONE], ...shown)).toBe("undone");
  expect(verdict([unread, write(value, 60, Infinity), DONE], ...shown)).toBe("open");
});

test("the earlier value may stay beside the later one", () => {
  expect(verdict([write("queued", 0, 50), DONE], "queued", "done")).toBe("held");
});

test("a concurrent put excuses the loss only if its own value is there", () => {
  const writes = [write("first", 0, 10), write("queued", 20, Infinity), DONE];
  expect(verdict(writes, "queued")).toBe("open");
  expect([verdict(writes, "first"), verdict(writes)]).toEqual(["undone", "undone"]);
});

test("a put without an acknowledgement may be missing", () => {
  const first = write("queued", 0, 50);
  expect(verdict([first, write("done", 100, Infinity)], "queued")).toBe("open");
  expect(checkUndone("jobs/k", [first, DONE], ["queued"])).toEqual([
    {
      invariant: "undone",
      key: "jobs/k",
      message: 'the acknowledged "done" is gone, and the key has "queued"\n  0 queued\n  100 done',
    },
  ]);
});
