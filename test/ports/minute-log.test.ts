/** What others do thousands of times is a line a minute. */
import { expect, test } from "bun:test";
import { silentLogger } from "../../src/ports/logger.ts";
import { MinuteLog, RepeatedWarnings } from "../../src/ports/minute-log.ts";

test("the first is told at once, and each later line how many there were since", () => {
  const lines = [];
  const logger = { ...silentLogger, warn: (event, fields) => void lines.push([event, fields]) };
  const log = new MinuteLog(logger, "peer_refused");
  for (let second = 0; second <= 120; second++)
    log.note(second * 1000, { from: `10.0.0.${second}`, reason: "forged" });
  expect(lines).toEqual([
    ["peer_refused", { from: "10.0.0.0", reason: "forged", count: 1 }],
    ["peer_refused", { from: "10.0.0.60", reason: "forged", count: 60 }],
    ["peer_refused", { from: "10.0.0.120", reason: "forged", count: 60 }],
  ]);
});

test("a repeated warning does not hide another event", () => {
  const lines = [];
  const logger = { ...silentLogger, warn: (event, { count }) => void lines.push([event, count]) };
  let nowMs = 0;
  const warnings = new RepeatedWarnings({ logger, clock: { monoMs: () => nowMs } });
  for (; nowMs <= 60_000; nowMs += 10) warnings.warn("scrub_postponed", {});
  warnings.warn("flush_postponed", {});
  expect(lines).toEqual([
    ["scrub_postponed", 1],
    ["scrub_postponed", 6000],
    ["flush_postponed", 1],
  ]);
});
