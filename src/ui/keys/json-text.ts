/**
 * JSON as text that people read and merge. Numbers keep their digits: 12345678901234567890 and 1.10
 * are not what JavaScript makes of them.
 *
 * Between reading and writing every string has a letter before it, and a number is such a string:
 * `"sname"`, `"n1.10"`. So values can be compared, taken apart and put together as plain data, and
 * names such as `10` or `__proto__` stay where they stand.
 */
import { attempt } from "../../base/errors.ts";

type Marked = string | boolean | null | readonly Marked[] | { readonly [name: string]: Marked };

const TOKEN = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

/** @throws SyntaxError for invalid JSON */
function marked(text: string): Marked {
  // The marks would hide some mistakes, such as 01.
  JSON.parse(text);
  return JSON.parse(
    text.replace(TOKEN, (token) => (token.startsWith('"') ? `"s${token.slice(1)}` : `"n${token}"`)),
  );
}

function unmarked(value: Marked, indent: number): string {
  return JSON.stringify(value, null, indent).replace(TOKEN, (token) =>
    token.startsWith('"n') ? token.slice(2, -1) : `"${token.slice(2)}`,
  );
}

/** Indented; `undefined` for invalid JSON. */
export function indentedJson(text: string): string | undefined {
  return mergedJson([text]);
}

/**
 * One value with the fields and the items of all; if two disagree on a field, the first one wins.
 * `undefined` where one of them is not JSON.
 */
export function mergedJson(texts: readonly string[]): string | undefined {
  return attempt(Error, () => unmarked(texts.map(marked).reduce(merged), 2));
}

function merged(first: Marked, second: Marked): Marked {
  if (isList(first) && isList(second)) return mergedItems(first, second);
  if (!isFields(first) || !isFields(second)) return first;
  const names = [...Object.keys(first), ...Object.keys(second)];
  return Object.fromEntries(
    [...new Set(names)].map((name) => {
      if (!Object.hasOwn(first, name)) return [name, second[name]!];
      return [
        name,
        Object.hasOwn(second, name) ? merged(first[name]!, second[name]!) : first[name]!,
      ];
    }),
  );
}

/** The first ones, and of the second those that are not there yet; one that a list has twice stays twice. */
function mergedItems(first: readonly Marked[], second: readonly Marked[]): readonly Marked[] {
  const counts = new Map<string, number>();
  const countOf = (item: Marked, change: number): number => {
    const text = JSON.stringify(item);
    const count = (counts.get(text) ?? 0) + change;
    counts.set(text, count);
    return count;
  };
  for (const item of first) countOf(item, 1);
  return [...first, ...second.filter((item) => countOf(item, -1) < 0)];
}

const isList = (value: Marked): value is readonly Marked[] => Array.isArray(value);
const isFields = (value: Marked): value is { readonly [name: string]: Marked } =>
  typeof value === "object" && value !== null && !isList(value);
