/** JSON numbers as text. A double holds about 16 digits, so an id or an amount must not pass through one. */
import { type JsonListener, atOnce, behindSpaces, endOfValue } from "./json-walk.ts";

/** An integer, also as `60.0` or `1e3`: programs that have only floating-point numbers write them so. */
const INTEGER = /^-?\d+(?:\.0+)?(?:[Ee]\+?\d+)?$/;

/** The text of a number that becomes a key or an argument: its literal, with small integers in plain digits. */
export function numberText(literal: string): string {
  const value = Number(literal);
  return Number.isSafeInteger(value) && INTEGER.test(literal) ? String(value) : literal;
}

/**
 * The literal of the scalar at `path`. Of two members with one name the last counts, as for `JSON.parse`.
 *
 * @param path names of members and indexes of lists, the outermost first
 * @throws HutchError `bad-json`
 */
export function literalAt(json: string, path: readonly string[]): string | undefined {
  const place: (string | number)[] = [];
  let found: string | undefined;
  const listener: JsonListener = {
    open: (isObject) => void place.push(isObject ? "" : 0),
    close: () => void place.pop(),
    name(literal) {
      if (place.length <= path.length) place[place.length - 1] = JSON.parse(literal) as string;
    },
    comma() {
      const index = place.at(-1);
      if (typeof index === "number") place[place.length - 1] = index + 1;
    },
    scalar(literal) {
      if (place.length === path.length && path.every((name, at) => name === String(place[at])))
        found = literal;
    },
  };
  atOnce(endOfValue(json, behindSpaces(json, 0), listener));
  return found;
}

/** `toPrecision` takes no more. */
const PRECISION_MAX = 100;

/** Whether the literal is how some program prints a double, such as `1.10` or `0.10000000000000001`. */
export function isDouble(literal: string): boolean {
  const value = Number(literal);
  const digits = digitsOf(literal);
  if (digits === digitsOf(String(value))) return true;
  return digits === digitsOf(value.toPrecision(Math.min(digits.length, PRECISION_MAX)));
}

/** The significant ones; none for zero. */
function digitsOf(literal: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(literal.replace(/e.*|\./gi, ""))?.[0] ?? "";
}
