import { describe, expect, test } from "bun:test";
import { formatBytes, formatLatencyMs, formatSpanMs } from "../../../src/base/text/rounded.ts";
import {
  formatDurationMs,
  formatSizeBytes,
  parseDurationMs,
  parseList,
  parseSizeBytes,
  parseSwitch,
  parseWord,
} from "../../../src/base/text/spellings.ts";
import { Prng } from "../../../src/base/prng.ts";

const HOUR_MS = 3_600_000;

describe("times", () => {
  test.each([
    ["90s", 90_000],
    ["90 sec", 90_000],
    ["5min", 300_000],
    ["5 Minutes", 300_000],
    ["1h30m", 1.5 * HOUR_MS],
    ["1 h 30 min", 1.5 * HOUR_MS],
    ["1.5 h", 1.5 * HOUR_MS],
    ["1.5H", 1.5 * HOUR_MS],
    ["2W", 14 * 24 * HOUR_MS],
    ["3 days", 3 * 24 * HOUR_MS],
    ["250ms", 250],
    [" 10s ", 10_000],
    ["0", 0],
  ])("%s", (text, ms) => {
    expect(parseDurationMs(text)).toBe(ms);
    expect(parseDurationMs(text, 1000)).toBe(ms);
  });

  test.each([
    "",
    " ",
    "s",
    "1,5h",
    "5M",
    "30m1h",
    "1m1m",
    "1h 30",
    "-1s",
    "1e3s",
    "5 parsecs",
    "1..5h",
    "60",
    "keep",
  ])("what is none, or two things at once, is refused: %p", (text) =>
    expect(parseDurationMs(text)).toBeUndefined(),
  );

  test("a bare number counts where the caller says what", () => {
    expect(parseDurationMs("3600", 1000)).toBe(HOUR_MS);
  });
});

describe("sizes are powers of 1024 in any spelling", () => {
  test.each([
    ["4096", 4096],
    ["512KB", 512 * 1024],
    ["512 kib", 512 * 1024],
    ["1 gb", 1024 ** 3],
    ["256Mi", 256 * 1024 ** 2],
    ["64M", 64 * 1024 ** 2],
    ["1.5GiB", 1.5 * 1024 ** 3],
    ["12 bytes", 12],
    ["12B", 12],
    ["2T", 2 * 1024 ** 4],
  ])("%s", (text, bytes) => expect(parseSizeBytes(text)).toBe(bytes));

  test.each(["", "1,5GB", "KB", "12 i", "12IB", "1 PB", "-1", "0x10", "1 2"])(
    "%p is none",
    (text) => expect(parseSizeBytes(text)).toBeUndefined(),
  );
});

test("what is shown is read as the same value", () => {
  const prng = new Prng("spellings");
  for (let i = 0; i < 2000; i++) {
    const value = prng.below(10 ** prng.between(1, 14));
    expect(parseDurationMs(formatDurationMs(value))).toBe(value);
    expect(parseSizeBytes(formatSizeBytes(value))).toBe(value);
  }
});

test("switches, words and lists", () => {
  expect(["TRUE", "yes", "On", "1"].map(parseSwitch)).toEqual([true, true, true, true]);
  expect(["False", "NO", "off", "0"].map(parseSwitch)).toEqual([false, false, false, false]);
  expect(["", "y", "truely"].map(parseSwitch)).toEqual([undefined, undefined, undefined]);
  const levels = ["debug", "info", "warn", "ERROR"];
  expect(
    ["INFO", "Warning", "error", "err", "infos"].map((text) => parseWord(text, levels)),
  ).toEqual(["info", "warn", "ERROR", "ERROR", undefined]);
  expect(parseList(" a, b ,,c, ")).toEqual(["a", "b", "c"]);
});

test.each([
  [formatBytes, [-1, 0.4, 1023, 1023.6, 1536, 5e15], "0 B, 0 B, 1023 B, 1.0 KiB, 1.5 KiB, 4.4 PiB"],
  [formatSpanMs, [-5000, 400, 119_400, 119_600, NaN, Infinity], "0 s, 0 s, 119 s, 2 min, ?, ?"],
  [
    formatSpanMs,
    [1.999, 2, 47.9, 48, 71].map((hours) => hours * HOUR_MS),
    "119 min, 2 h, 47 h, 2 days, 2 days",
  ],
  [formatLatencyMs, [0, 0.123, 1.25, 56, 2000], "0 ms, 0.12 ms, 1.3 ms, 56 ms, 2.0 s"],
])("%p rounds %p for people", (format, values, texts) => {
  expect(values.map(format).join(", ")).toBe(texts);
});
