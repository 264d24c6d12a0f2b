/**
 * The output of `wrangler kv bulk get`: one object whose members are the keys, in one of two forms.
 *
 *   {"a": {"value": "1", "metadata": {...}}, "b": {"value": null}}        {"a": "1", "b": null}
 *   Success!                                                              Success!
 *
 * A user's own row without `--key` may look the same. So an object is read in this way only if wrangler's last line
 * follows it, or if it has the first form and is the whole input. It is held back until the next row shows that.
 * Newer versions of wrangler print no such line, so `examples/save-kv.mjs` makes records of their output.
 */
import { HutchError, attempt } from "../base/errors.ts";
import { isObject } from "./dynamodb-item.ts";
import type { ImportWarnings } from "./import-warnings.ts";
import { atOnce, behindName, behindSpaces, endOfValue } from "./json-walk.ts";
import { keyAdvice } from "./key-advice.ts";
import { type Row, type RowReader, refusedRow } from "./row.ts";

const WRAPPED_START = /^\{\s*"(?:[^"\\]|\\.){0,4096}"\s*:\s*\{\s*"(?:value|metadata)"\s*:/;
const INDENTED_START = /^\{\r?\n {2}"/;
/** Every record has such a member, usually at its start. */
const KEY_MEMBER = /"key(?:B64)?"\s*:\s*"/i;
const WRAPPED_MEMBERS: readonly string[] = ["value", "metadata", "expiration"];
/** How `json-rows.ts` refuses wrangler's last line. */
const LAST_LINE = /: "Success!" is no JSON object$/;
/** Decoding a binary value as text leaves this character in it. */
const REPLACEMENT = "\ufffd";
/** A record of Workers KV whose value is text, as the script of the manual writes it. */
const TEXT_MARK = /"base64"\s*:\s*false/;
const LINE_END = /\r\n?|\n/g;

interface Held {
  readonly row: Row;
  readonly isWrapped: boolean;
  readonly names: readonly string[];
}

export class BulkGetRows implements RowReader {
  readonly #json: RowReader;
  readonly #warnings: ImportWarnings | undefined;
  #held: Held | undefined;
  #rowCount = 0;

  constructor(json: RowReader, warnings: ImportWarnings | undefined) {
    this.#json = json;
    this.#warnings = warnings;
  }

  push(text: string): Row[] {
    return this.#json.push(text).flatMap((row) => this.#take(row));
  }

  end(): Row[] {
    const rows = this.#json.end().flatMap((row) => this.#take(row));
    const held = this.#held;
    if (held === undefined) return rows;
    if (held.isWrapped)
      return this.#rowCount > 1 ? [...rows, ambiguous(held)] : this.#recordsOf(held.row);
    // wrangler indents its output. Any other row gets the usual message.
    const isLikely =
      this.#rowCount === 1 ? held.row.json.includes("\n") : INDENTED_START.test(held.row.json);
    return [...rows, isLikely ? ambiguous(held) : held.row];
  }

  #take(row: Row): Row | Row[] {
    const held = this.#held;
    this.#rowCount++;
    this.#held = heldOf(row);
    if (row.json.includes(REPLACEMENT) && TEXT_MARK.test(row.json)) this.#warnIfGarbled(row);
    if (held === undefined) return this.#held === undefined ? row : [];
    if (LAST_LINE.test(row.refusal?.message ?? "")) return this.#recordsOf(held.row);
    const earlier =
      held.isWrapped || INDENTED_START.test(held.row.json) ? ambiguous(held) : held.row;
    return this.#held === undefined ? [earlier, row] : earlier;
  }

  /** Names and values stay verbatim, so metadata keeps its digits. */
  #recordsOf({ line, json }: Row): Row[] {
    if (this.#warnings !== undefined) this.#warnings.isBulkGet = true;
    const rows: Row[] = [];
    for (let at = 0, counted = 0; json[at] !== "}";) {
      const nameStart = behindSpaces(json, at + 1);
      const start = behindName(json, nameStart);
      const end = atOnce(endOfValue(json, start));
      const name = json.slice(nameStart, json.lastIndexOf('"', start - 1) + 1);
      line += json.slice(counted, nameStart).match(LINE_END)?.length ?? 0;
      counted = nameStart;
      rows.push(recordOf(line, name, json.slice(start, end)));
      at = behindSpaces(json, end);
    }
    for (const row of rows) if (row.json.includes(REPLACEMENT)) this.#warnIfGarbled(row);
    return rows;
  }

  #warnIfGarbled({ json }: Row): void {
    const { key, value } = Object(attempt(SyntaxError, (): unknown => JSON.parse(json)));
    if (typeof key === "string" && typeof value === "string" && value.includes(REPLACEMENT))
      this.#warnings?.seeGarbledValue(key);
  }
}

/** `undefined` for a row in neither form. */
function heldOf(row: Row): Held | undefined {
  const { json, refusal } = row;
  if (refusal !== undefined || (KEY_MEMBER.test(json) && !WRAPPED_START.test(json)))
    return undefined;
  const object: unknown = attempt(SyntaxError, () => JSON.parse(json));
  const entries = isObject(object) ? Object.entries(object) : [];
  const isWrapped = entries.every(([, value]) => value === null || isWrappedValue(value));
  if (entries.length === 0 || !(isWrapped || entries.every(([, value]) => isText(value))))
    return undefined;
  // The walk has limits that the parser lacks.
  if (attempt(HutchError, () => atOnce(endOfValue(json, 0))) === undefined) return undefined;
  const hasWrapper = isWrapped && entries.some(([, value]) => value !== null);
  return { row, isWrapped: hasWrapper, names: entries.map(([name]) => name) };
}

function isText(value: unknown): boolean {
  return value === null || typeof value === "string";
}

function isWrappedValue(value: unknown): boolean {
  return (
    isObject(value) &&
    isText(value["value"]) &&
    Object.keys(value).every((name) => WRAPPED_MEMBERS.includes(name))
  );
}

/** A record in the form of `wrangler kv bulk put`. @param name, given as JSON */
function recordOf(line: number, name: string, given: string): Row {
  const members = given.startsWith("{") ? given.slice(1) : `"value":${given}}`;
  const json = `{"key":${name},${members}`;
  // `heldOf` has seen only the last value of a repeated name. The reader of the members refuses a broken one.
  const { key, value } = Object(attempt(SyntaxError, (): unknown => JSON.parse(json)));
  if (value !== null) return { line, json, refusal: undefined };
  const why = "wrangler has found no value for it; the key has expired, or was deleted";
  return { ...refusedRow(line, "bad-request", why), refusedKey: { key } };
}

function ambiguous({ row, names }: Held): Row {
  return refusedRow(
    row.line,
    "unknown-field",
    `it has no "key"; ${keyAdvice(names)}; if its fields are the keys, as from ` +
      '`wrangler kv bulk get`, put a line "Success!" after it',
  );
}
