import { expect, test } from "bun:test";
import { Outage } from "../../../../src/cluster/membership/layout/outage.ts";

const MINUTE_MS = 60_000;

/** Of five members, `a` is down from minute 0. Each case gives the members that are down from later minutes. */
test.each([
  ["ignores the restart of another member", { 20: "ab", 21: "a" }, 60],
  ["ignores a view with the same members", { 59: "a" }, 60],
  ["lets the cluster settle", { 1: "ab", 90: "a" }, 95],
  ["waits for the last member", { 30: "ab" }, 90],
  ["starts again for a member that was back", { 30: "", 31: "a" }, 91],
  ["starts again after a time in the minority", { 1: "abc", 90: "a" }, 150],
])("Outage.dueMs() %s", (_, views, dueMinute) => {
  let outage = new Outage(["a"], 0);
  for (const [minute, down] of Object.entries(views))
    outage = outage.next(down.split(""), 5, Number(minute) * MINUTE_MS);
  expect(outage.dueMs(60 * MINUTE_MS)).toBe(dueMinute * MINUTE_MS);
});
