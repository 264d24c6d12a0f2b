/**
 * Converts between Unix milliseconds and the timestamps of HTTP and JSON: `Sat, 21 Nov 2026 13:44:29 GMT` (RFC 9110)
 * and `2026-11-21T13:44:29.000Z` (RFC 3339). This is the only file here that uses `Date`, and it never reads the clock.
 */

/** The last instant that a date can have. */
const LAST_MS = 8.64e15;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");

/** Caches formatted dates by second, because reads return the same few write times repeatedly. */
const CACHE_LENGTH = 64;
const cachedSeconds = new Float64Array(CACHE_LENGTH).fill(-1);
const cachedDates: string[] = new Array(CACHE_LENGTH).fill("");

/** `Sat, 21 Nov 2026 13:44:29 GMT`; `unixMs` is not negative. */
export function httpDate(unixMs: number): string {
  const second = Math.floor(unixMs / 1000);
  const slot = second % CACHE_LENGTH;
  if (cachedSeconds[slot] !== second) {
    cachedSeconds[slot] = second;
    cachedDates[slot] = new Date(unixMs).toUTCString();
  }
  return cachedDates[slot]!;
}

/** `2026-11-21T13:44:29.000Z`; `unixMs` is not before the year 0. */
export function rfc3339(unixMs: number): string {
  // Redis allows expiries after the year 9999, which `Date` prefixes with a sign. A damaged dump may exceed even the
  // last date.
  return new Date(Math.min(unixMs, LAST_MS)).toISOString().replace(/^\+0?/, "");
}

/** RFC 3339, and as databases and programs print it: `2026-11-21 13:44:29+00`, `2026-11-21 13:44 UTC`. */
const INSTANT = new RegExp(
  String.raw`^\s*(\d{4})-(\d{2})-(\d{2})[T ](\d{2}):(\d{2})(?::(\d{2})(?:\.(\d{1,9}))?)?` +
    String.raw` ?(?:Z|UTC|GMT|([+-])(\d{2})(?::?(\d{2}))?)\s*$`,
  "i",
);

/**
 * Unix milliseconds, or `undefined` for an invalid timestamp. An offset from UTC is required, because the text is
 * ambiguous without one.
 */
export function parseInstant(text: string): number | undefined {
  const match = INSTANT.exec(text);
  if (match === null) return undefined;
  const part = (group: number): number => Number(match[group] ?? "0");
  const [hour, minute, second] = [part(4), part(5), part(6)];
  const [offsetHour, offsetMinute] = [part(9), part(10)];
  const dayMs = dayOf(part(1), part(2), part(3));
  if (dayMs === undefined || hour > 23 || minute > 59 || second > 59) return undefined;
  if (offsetHour > 23 || offsetMinute > 59) return undefined;
  const milliseconds = Number((match[7] ?? "0").padEnd(3, "0").slice(0, 3));
  const offsetMs = (offsetHour * 60 + offsetMinute) * 60_000 * (match[8] === "-" ? -1 : 1);
  return dayMs + ((hour * 60 + minute) * 60 + second) * 1000 + milliseconds - offsetMs;
}

/** The start of a day, or `undefined` for an invalid date. `month` is 1..12. */
function dayOf(year: number, month: number, day: number): number | undefined {
  const date = new Date(0);
  // The constructor would read the year 26 as 1926.
  date.setUTCFullYear(year, month - 1, day);
  return date.getUTCMonth() === month - 1 && date.getUTCDate() === day ? date.getTime() : undefined;
}

const TIME = String.raw`(?<hour>\d{2}):(?<minute>\d{2}):(?<second>\d{2})`;
/** The format of `httpDate`, and the obsolete ones: `Sunday, 06-Nov-94 08:49:37 GMT`, `Sun Nov  6 08:49:37 1994`. */
const HTTP_DATES = [
  String.raw`[A-Z][a-z]{2}, (?<day>\d{2}) (?<month>[A-Z][a-z]{2}) (?<year>\d{4}) ${TIME} GMT`,
  String.raw`[A-Z][a-z]+, (?<day>\d{2})-(?<month>[A-Z][a-z]{2})-(?<year>\d{2}) ${TIME} GMT`,
  String.raw`[A-Z][a-z]{2} (?<month>[A-Z][a-z]{2}) (?<day>[ \d]\d) ${TIME} (?<year>\d{4})`,
].map((form) => new RegExp(`^${form}$`));
/** A two-digit year is at most this many years in the future. */
const YEARS_AHEAD_MAX = 50;

/** Unix milliseconds of an HTTP date (RFC 9110, section 5.6.7), or `undefined` if it is invalid. */
export function parseHttpDate(text: string, nowMs: number): number | undefined {
  for (const form of HTTP_DATES) {
    const parts = form.exec(text)?.groups;
    if (parts !== undefined) return instantOf(parts, nowMs);
  }
  return undefined;
}

function instantOf(parts: Readonly<Record<string, string>>, nowMs: number): number | undefined {
  const part = (name: string): number => Number(parts[name]);
  const [hour, minute, second] = [part("hour"), part("minute"), part("second")];
  let year = part("year");
  if (parts["year"]!.length === 2) {
    year += 2000;
    if (year > new Date(nowMs).getUTCFullYear() + YEARS_AHEAD_MAX) year -= 100;
  }
  const dayMs = dayOf(year, MONTHS.indexOf(parts["month"]!) + 1, part("day"));
  // A minute may have a leap second.
  if (dayMs === undefined || hour > 23 || minute > 59 || second > 60) return undefined;
  return dayMs + ((hour * 60 + minute) * 60 + second) * 1000;
}

/** The first instant that RFC 3339 cannot spell. */
export const YEAR_10000_MS = 253_402_300_800_000;
