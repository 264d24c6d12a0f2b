/** Parses the option values of a command, with a one-sentence error for every invalid value. */

import { HutchError } from "../../base/errors.ts";
import { formatDurationMs, parseDurationMs } from "../../base/text/spellings.ts";

/** Options under their property names: `fromLine` for `--from-line`. */
export type Options = Readonly<Record<string, unknown>>;

export function flagOf(name: string): string {
  return `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

export function refusedOption(options: Options, name: string, wanted: string): HutchError {
  const typed = `${flagOf(name)} "${String(options[name])}"`;
  return new HutchError("bad-config", `Cannot use ${typed}: want ${wanted}`);
}

/** @throws HutchError `bad-config` where `parse` has no value for the text */
export function optionValue<Value>(
  options: Options,
  name: string,
  parse: (text: string) => Value | undefined,
  wanted: string,
): Value {
  const value = parse(String(options[name]));
  if (value === undefined) throw refusedOption(options, name, wanted);
  return value;
}

/** @throws HutchError `bad-config` unless the value is an integer from `min` to `max` */
export function wholeNumber(
  options: Options,
  name: string,
  max = Number.MAX_SAFE_INTEGER,
  min = 1,
): number {
  const value = /^\d/.test(String(options[name])) ? Number(options[name]) : NaN;
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  const range = max === Number.MAX_SAFE_INTEGER ? `above ${min - 1}` : `from ${min} to ${max}`;
  throw refusedOption(options, name, `a whole number ${range}`);
}

/** As above; `undefined` where the option is not given. */
export function numberIfGiven(options: Options, name: string, max?: number, min?: number) {
  return options[name] === undefined ? undefined : wholeNumber(options, name, max, min);
}

/** In ms. @throws HutchError `bad-config` unless the value is a duration from `min` to `max` */
export function duration(options: Options, name: string, min: number, max: number): number {
  const parse = (text: string): number | undefined => {
    const ms = parseDurationMs(text);
    return ms !== undefined && ms >= min && ms <= max ? ms : undefined;
  };
  const range = `from ${formatDurationMs(min)} to ${formatDurationMs(max)}`;
  return optionValue(options, name, parse, `a time such as 90s or 5m, ${range}`);
}

/** As above; `undefined` where the option is not given. */
export function durationIfGiven(options: Options, name: string, min: number, max: number) {
  return options[name] === undefined ? undefined : duration(options, name, min, max);
}

/** The distinct values of an option that may be repeated. */
export function allValues(options: Options, name: string): readonly string[] {
  return [...new Set([options[name] ?? []].flat().map(String))];
}
