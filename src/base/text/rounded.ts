/**
 * Sizes and durations, rounded for people to read. A value that may be typed again, such as that of a setting, gets
 * its exact text from `spellings.ts`.
 */

const SIZE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"] as const;

/** `512 B`, `1.4 GiB`. */
export function formatBytes(bytes: number): string {
  let amount = Math.max(0, Math.round(bytes));
  let unit = 0;
  for (; amount >= 1024 && unit < SIZE_UNITS.length - 1; unit++) amount /= 1024;
  return `${unit === 0 ? amount : amount.toFixed(1)} ${SIZE_UNITS[unit]}`;
}

const SPAN_UNITS = [
  ["days", 86_400],
  ["h", 3600],
  ["min", 60],
] as const;

/** An age or a wait, in the largest unit of which it has two: `90 s`, `2 min`, `3 days`. `?` if it is unknown. */
export function formatSpanMs(ms: number): string {
  if (!Number.isFinite(ms)) return "?";
  const seconds = Math.max(0, Math.round(ms / 1000));
  const [unit, length] = SPAN_UNITS.find(([, each]) => seconds >= 2 * each) ?? ["s", 1];
  return `${Math.floor(seconds / length)} ${unit}`;
}

/** The time of a request: `0.13 ms`, `12 ms`, `1.2 s`. */
export function formatLatencyMs(ms: number): string {
  return ms >= 999.5 ? `${shortNumber(ms / 1000)} s` : `${shortNumber(ms)} ms`;
}

/** At most three digits: 0.12, 3.4, 56, 789. */
export function shortNumber(value: number): string {
  if (value === 0) return "0";
  if (value < 1) return value.toFixed(2);
  return value < 9.95 ? value.toFixed(1) : String(Math.round(value));
}
