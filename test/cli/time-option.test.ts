import { expect, test } from "bun:test";
import { parseTime } from "../../src/cli/console/time-option.ts";

const NOW_MS = Date.parse("2026-12-29T15:35Z");

test.each(["2026-12-29T14:05Z", "2026-12-29 15:05:00+01:00", "90m", "1h30m ago"])(
  "parseTime() reads %s",
  (text) => expect(parseTime(text, NOW_MS)).toBe(NOW_MS - 90 * 60_000),
);

test("parseTime() takes a time without a zone for a local one", () => {
  expect(parseTime("2026-12-29 14:05", NOW_MS)).toBe(new Date(2026, 11, 29, 14, 5).getTime());
  expect(parseTime("2026-12-29", NOW_MS)).toBe(new Date(2026, 11, 29).getTime());
});

test.each(["", "5", "14:05", "2026-02-30", "1969-01-01T00:00Z", "yesterday"])(
  "parseTime() refuses %p",
  (text) => expect(parseTime(text, NOW_MS)).toBeUndefined(),
);
