// Needs real time.
import { expect, test } from "bun:test";
import { IdleSchedule } from "../../src/bun/memory/idle-schedule.ts";

/** The periods, counted from 1, that end with a collection. */
function collectedAfter(workMs) {
  const schedule = new IdleSchedule();
  let cpuMs = 0;
  return workMs.flatMap((ms, at) => (schedule.endPeriod((cpuMs += ms)) ? [at + 1] : []));
}

const periods = (count, workMs) => Array.from({ length: count }, () => workMs);

test("a busy process is never collected as idle", () => {
  expect(collectedAfter(periods(100, 600))).toEqual([]);
});

test("an idle process is collected after 10 and 30 s, then every five minutes, and anew after work", () => {
  const work = [...periods(65, 100), 5000, ...periods(4, 100)];
  expect(collectedAfter(work)).toEqual([1, 3, 33, 63, 67, 69]);
});
