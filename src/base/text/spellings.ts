/**
 * Parses durations, sizes, switches and words as users write them. Flags, variables, files, headers, queries, tables
 * and JSON all use this one grammar. Ambiguous input is rejected, such as a comma in a number or `5M` for a duration.
 *
 * Every function returns `undefined` for invalid input. The caller knows the context, and reports the error.
 */

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** From long to short: the parts of `1h30m` stand in this order. */
const TIME_UNITS: readonly { readonly ms: number; readonly names: RegExp }[] = [
  { ms: 7 * DAY_MS, names: /^(?:w|weeks?)$/i },
  { ms: DAY_MS, names: /^(?:d|days?)$/i },
  { ms: HOUR_MS, names: /^(?:h|hrs?|hours?)$/i },
  // A capital M alone means a month in other programs.
  { ms: MINUTE_MS, names: /^(?:m|[Mm][Ii][Nn]s?|[Mm]inutes?|MINUTES?)$/ },
  { ms: SECOND_MS, names: /^(?:s|secs?|seconds?)$/i },
  { ms: 1, names: /^(?:ms|msecs?|milliseconds?)$/i },
];
/** No valid input is longer. */
const TEXT_LENGTH_MAX = 64;
const TIME_PART = /\s*(\d{1,15}(?:\.\d{1,9})?)\s*([A-Za-z]+)\s*/y;

/**
 * Milliseconds of `90s`, `5 min`, `1h30m`, `1.5 h`, `2W` or `0`.
 *
 * @param bareMs the unit of a number without one; if it is absent, only `0` may omit the unit
 */
export function parseDurationMs(text: string, bareMs?: number): number | undefined {
  const trimmed = text.trim();
  if (trimmed === "0") return 0;
  if (trimmed.length > TEXT_LENGTH_MAX) return undefined;
  // Spreadsheets write 3600 as 3600.0 too.
  if (bareMs !== undefined && /^\d{1,15}(?:\.0{1,9})?$/.test(trimmed))
    return Number(trimmed) * bareMs;
  let totalMs = 0;
  let unitBefore = -1;
  TIME_PART.lastIndex = 0;
  while (TIME_PART.lastIndex < trimmed.length) {
    const part = TIME_PART.exec(trimmed);
    if (part === null) return undefined;
    const unit = TIME_UNITS.findIndex(({ names }) => names.test(part[2]!));
    if (unit <= unitBefore) return undefined;
    totalMs += Number(part[1]) * TIME_UNITS[unit]!.ms;
    unitBefore = unit;
  }
  return unitBefore < 0 ? undefined : Math.round(totalMs);
}

const SHOWN_TIME_UNITS = [
  ["d", DAY_MS],
  ["h", HOUR_MS],
  ["m", MINUTE_MS],
  ["s", SECOND_MS],
] as const;

/** The shortest exact text of a duration: 5,400,000 is `90m`. */
export function formatDurationMs(ms: number): string {
  for (const [unit, unitMs] of SHOWN_TIME_UNITS)
    if (ms >= unitMs && ms % unitMs === 0) return `${ms / unitMs}${unit}`;
  return ms === 0 ? "0" : `${ms}ms`;
}

const SIZE_UNITS = ["", "K", "M", "G", "T"] as const;

/** Bytes of `4096`, `512KB`, `1 gb`, `256Mi` or `64M`: powers of 1024 in any spelling. */
export function parseSizeBytes(text: string): number | undefined {
  const match = /^(\d{1,15}(?:\.\d{1,9})?)\s*(?:([KMGT])I?B?|B|BYTES?)?$/i.exec(text.trim());
  if (match === null) return undefined;
  const unit = (match[2] ?? "").toUpperCase() as (typeof SIZE_UNITS)[number];
  return Math.round(Number(match[1]) * 1024 ** SIZE_UNITS.indexOf(unit));
}

/** The shortest exact text of a size: 65,536 is `64KiB`. */
export function formatSizeBytes(bytes: number): string {
  for (let power = SIZE_UNITS.length - 1; power > 0; power--)
    if (bytes >= 1024 ** power && bytes % 1024 ** power === 0)
      return `${bytes / 1024 ** power}${SIZE_UNITS[power]}iB`;
  return `${bytes}`;
}

/** `true yes on 1` or `false no off 0`, in any letter case. */
export function parseSwitch(text: string): boolean | undefined {
  if (/^\s*(?:true|yes|on|1)\s*$/i.test(text)) return true;
  return /^\s*(?:false|no|off|0)\s*$/i.test(text) ? false : undefined;
}

/** Synonyms that other programs use. */
const SYNONYMS: Readonly<Record<string, string>> = { warning: "warn", err: "error" };

/** The one of `words` that matches `text`, in any letter case. */
export function parseWord<const Word extends string>(
  text: string,
  words: readonly Word[],
): Word | undefined {
  const typed = text.trim().toLowerCase();
  const meant = SYNONYMS[typed] ?? typed;
  return words.find((word) => [typed, meant].includes(word.toLowerCase()));
}

/** The value of a variable, without the quotes and the CR that some readers of `.env` files leave around it. */
export function parseVariable(raw: string): string {
  return /^\s*(["']?)(.*)\1\s*$/s.exec(raw)![2]!.trim();
}

/** The parts of a list with commas, without spaces around them and without empty ones. */
export function parseList(text: string): string[] {
  return text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** The offset of a clock, to be followed by the other clock: `2.0 hours ahead of`, `12.5 seconds behind`. */
export function formatOffsetMs(offsetMs: number): string {
  const seconds = Math.abs(offsetMs) / 1000;
  const units = [
    [86_400, "days"],
    [3600, "hours"],
    [60, "minutes"],
  ] as const;
  const [unitSeconds, unit] = units.find(([length]) => seconds >= 1.5 * length) ?? [1, "seconds"];
  return `${(seconds / unitSeconds).toFixed(1)} ${unit} ${offsetMs > 0 ? "ahead of" : "behind"}`;
}
