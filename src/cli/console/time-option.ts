/** An option that names a time: in ISO 8601, or as a duration before now. */

import { parseInstant, rfc3339 } from "../../base/text/dates.ts";
import { formatSpanMs } from "../../base/text/rounded.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import { isLocalZoneKnown } from "./local-zone.ts";
import { type Options, flagOf, optionValue, refusedOption } from "./option-values.ts";
import { note } from "./terminal.ts";

const WITHOUT_ZONE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?))?$/i;

/**
 * Returns Unix ms, and notes how the text was read. A time without a zone is a local one.
 *
 * @throws HutchError `bad-config`
 */
export function timeIfGiven(options: Options, name: string): number | undefined {
  if (options[name] === undefined) return undefined;
  const nowMs = Date.now();
  const wanted = "a time such as 2026-12-29T14:05Z, or a duration ago such as 90m";
  const ms = optionValue(options, name, (text) => parseTime(text, nowMs), wanted);
  const typed = String(options[name]).trim();
  if (WITHOUT_ZONE.test(typed) && !isLocalZoneKnown())
    throw refusedOption(
      options,
      name,
      "a time with Z or an offset such as +08:00, because hutch cannot read this machine's time zone",
    );
  const zone = WITHOUT_ZONE.test(typed)
    ? ` in the zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}`
    : "";
  const distance = `${formatSpanMs(Math.abs(nowMs - ms))} ${ms > nowMs ? "from now" : "ago"}`;
  note(`${flagOf(name)} ${typed}${zone} is ${rfc3339(ms)} (UTC), ${distance}`);
  return ms;
}

/** Returns `undefined` for any other text, and for a time before 1970. */
export function parseTime(text: string, nowMs: number): number | undefined {
  const trimmed = text.trim();
  const agoMs = parseDurationMs(trimmed.replace(/ ago$/i, ""));
  const ms = agoMs === undefined ? (parseInstant(trimmed) ?? localMsOf(trimmed)) : nowMs - agoMs;
  return ms !== undefined && ms >= 0 ? Math.floor(ms) : undefined;
}

function localMsOf(text: string): number | undefined {
  const [, day, time = "00:00"] = WITHOUT_ZONE.exec(text) ?? [];
  // `Date` alone would take 30 February for a day in March.
  if (day === undefined || parseInstant(`${day}T${time}Z`) === undefined) return undefined;
  return Date.parse(`${day}T${time}`);
}
