/** Sums of decimal numbers as people write them: 0.1 and 0.2 are 0.3. */
import type { Meter } from "../limits/meter.ts";
import { CommandError, scoreOf } from "../reply.ts";

const DECIMAL = /^([+-]?)(\d*)(?:\.(\d*))?$/;
/** Digits after the point that Redis keeps. */
const PLACES_MAX = 17;
/** A sum of longer ones is made of doubles. */
const DIGITS_MAX = 40;
/** Redis reads no longer number. */
const LENGTH_MAX = 5 * 1024 - 1;
const SUM_WORK = 100;
const NO_FLOAT = "ERR value is not a valid float";

export function addDecimals(a: string, b: string, meter: Meter): string {
  if (a.length > LENGTH_MAX || b.length > LENGTH_MAX) throw new CommandError(NO_FLOAT);
  meter.pay(SUM_WORK + a.length + b.length);
  const x = scoreOf(a);
  const y = scoreOf(b);
  if (x === undefined || y === undefined) throw new CommandError(NO_FLOAT);
  if (!Number.isFinite(x + y))
    throw new CommandError("ERR increment would produce NaN or Infinity");
  const places = Math.max(placesOf(a), placesOf(b));
  const isExact = places <= PLACES_MAX && a.length <= DIGITS_MAX && b.length <= DIGITS_MAX;
  return isExact ? written(scaled(a, places) + scaled(b, places), places) : plain(x + y);
}

/** Infinity for a number with an exponent. */
function placesOf(text: string): number {
  const parts = DECIMAL.exec(text);
  return parts === null ? Infinity : (parts[3]?.length ?? 0);
}

function scaled(text: string, places: number): bigint {
  const [, sign = "", whole = "", fraction = ""] = DECIMAL.exec(text)!;
  const value = BigInt(`0${whole}${fraction.padEnd(places, "0")}`);
  return sign === "-" ? -value : value;
}

function written(sum: bigint, places: number): string {
  const digits = String(sum < 0n ? -sum : sum).padStart(places + 1, "0");
  const end = digits.length - places;
  const fraction = digits.slice(end).replace(/0+$/, "");
  const sign = sum < 0n ? "-" : "";
  return sign + digits.slice(0, end) + (fraction === "" ? "" : `.${fraction}`);
}

/** Without an exponent. */
function plain(value: number): string {
  const text = String(value);
  if (!text.includes("e")) return text;
  return Math.abs(value) >= 1
    ? String(BigInt(value))
    : value.toFixed(PLACES_MAX).replace(/\.?0+$/, "");
}
