import { expect, test } from "bun:test";
import { LogOutput } from "../../src/bun/logger/log-output.ts";

/** A stream whose writes end when the test says so. */
function stream() {
  const waiting = [];
  return {
    waiting,
    on: () => undefined,
    write: (text, done) => void waiting.push({ text, done }),
  };
}

test("lines that cannot be written are counted, and told of once others get through", () => {
  const told = [];
  const { waiting, ...rest } = stream();
  const output = new LogOutput(rest, (count) => told.push(count));
  for (const line of ["a", "b", "c", "d"]) output.write(line);
  waiting[0].done();
  waiting[1].done(new Error("ENOSPC"));
  waiting[2].done(new Error("EPIPE"));
  expect(told).toEqual([]);
  waiting[3].done(null);
  expect(told).toEqual([2]);
});

test("what waits for a slow reader is bounded", () => {
  const { waiting, ...rest } = stream();
  const output = new LogOutput(rest, () => undefined);
  for (let i = 0; i < 5000; i++) output.write("x".repeat(1000));
  expect(waiting.length).toBeLessThan(1100);
  for (const { done } of waiting.splice(0)) done();
  output.write("again");
  expect(waiting.length).toBe(1);
});
