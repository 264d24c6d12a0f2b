/**
 * Bun knows time zones only by name. It ignores a POSIX rule in `TZ` and the content of `/etc/localtime`, and then uses
 * UTC without a warning. This file compares its offsets with the system's rule.
 */

import { existsSync, readFileSync } from "node:fs";
import { attempt } from "../../base/errors.ts";

/** The name and offset of standard time, and any rule for daylight saving time. */
const POSIX_RULE = /^(?:[a-z]{3,}|<[^>]+>)([+-]?)(\d+)(?::(\d+))?(.*)$/i;

/** Whether `Date` reads a local time as the system does. */
export function isLocalZoneKnown(): boolean {
  const zone = (process.env["TZ"] ?? "/etc/localtime").replace(/^:/, "") || "UTC";
  const seasons = [0, 6].map((month) => new Date(new Date().getFullYear(), month, 15));
  if (zone.startsWith("/")) return followsRule(ruleInFile(zone), seasons);
  const isSame = (date: Date): boolean =>
    date.toLocaleString("en", { timeZone: zone }) === date.toLocaleString("en");
  return attempt(RangeError, () => seasons.every(isSame)) ?? followsRule(zone, seasons);
}

/** The last line of a zone file is its current rule (RFC 8536). A system without the file uses UTC. */
function ruleInFile(path: string): string {
  const text = existsSync(path) ? attempt(Error, () => readFileSync(path, "latin1")) : "UTC0";
  return text?.trimEnd().split("\n").at(-1) ?? "";
}

function followsRule(rule: string, seasons: readonly Date[]): boolean {
  const [, sign, hours, minutes = "0", daylight] = POSIX_RULE.exec(rule) ?? [];
  const westMinutes = (sign === "-" ? -1 : 1) * (60 * Number(hours) + Number(minutes));
  const offsets = new Set(seasons.map((date) => date.getTimezoneOffset()));
  return offsets.has(westMinutes) && (daylight === "" || offsets.size > 1);
}
