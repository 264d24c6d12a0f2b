/**
 * Reads a table that escapes with backslashes, as cqlsh writes it. cqlsh escapes a text as Python does, and from
 * Python 3.10 on the CSV writer doubles those backslashes again:
 *
 *   text    backslash   line feed   U+00A0   quote
 *   once    \\          \n          \xa0     \"
 *   twice   \\\\        \\n         \\xa0    \"
 *
 * MySQL and PostgreSQL escape once, with a few more letters, and write a cell `\N` for NULL.
 *
 * The CSV parser must not see an escaped quote or separator, so each escape passes through it as a backslash and four
 * hex digits, and then becomes `\uXXXX`.
 */
import { HutchError } from "../base/errors.ts";
import type { Row, RowReader } from "./row.ts";

export const ESCAPES = ["backslash", "twice"] as const;
export type Escape = (typeof ESCAPES)[number];

const CONTROLS: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };
/** Python writes none of these. */
const SQL_CONTROLS: Readonly<Record<string, string>> = {
  0: "\0",
  b: "\b",
  f: "\f",
  v: "\v",
  Z: "\x1a",
};
/** `\N`. Its capital tells it from a hidden letter. Within a longer cell it is that letter. */
const HIDDEN_NULL = "\\004E";
const NULL_IN_JSON = /:"\\\\004E"/g;
const CODE = "[nrt]|x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U00(?:0[0-9a-fA-F]|10)[0-9a-fA-F]{4}";
/** The first group is a code, and the second a character that stands for itself. */
const PATTERNS = {
  backslash: new RegExp(String.raw`\\(?:(${CODE})|([^]|$))`, "g"),
  twice: new RegExp(String.raw`\\(?:\\(${CODE})|(?:\\\\(?=\\)|(?![\\\w]))([^]))?`, "g"),
} satisfies Record<Escape, RegExp>;
/** Two backslashes, a `U` and eight digits. */
const ESCAPE_LENGTH_MAX = 11;
const HIDDEN_IN_JSON = /\\\\([0-9a-f]{4})/gi;
const STILL_ESCAPED = new RegExp(String.raw`\\u005c(?:\\u005c|${CODE})`);

export class EscapedRows implements RowReader {
  readonly #table: RowReader;
  readonly #pattern: RegExp;
  /** An escape near the end of a piece may go on in the next one. */
  #pending = "";

  constructor(table: RowReader, escape: Escape) {
    this.#table = table;
    this.#pattern = PATTERNS[escape];
  }

  push(piece: string): Row[] {
    return this.#read(this.#pending + piece, ESCAPE_LENGTH_MAX).map(revealed);
  }

  end(): Row[] {
    return [...this.#read(this.#pending, 0), ...this.#table.end()].map(revealed);
  }

  /** @param lookahead an escape waits for more text unless so many characters are there */
  #read(text: string, lookahead: number): Row[] {
    let hidden = "";
    let from = 0;
    let end = text.length;
    for (const match of text.matchAll(this.#pattern)) {
      if (match.index + lookahead > text.length) {
        end = match.index;
        break;
      }
      hidden += text.slice(from, match.index) + hiddenEscape(match);
      from = match.index + match[0].length;
    }
    this.#pending = text.slice(end);
    return this.#table.push(hidden + text.slice(from, end));
  }
}

/** Whether a row that was read with one layer of escapes seems to have a second. */
export function isStillEscaped({ json }: Row): boolean {
  return STILL_ESCAPED.test(json);
}

function hiddenEscape({ 1: code, 2: character, input, index }: RegExpExecArray): string {
  if (code !== undefined)
    return hide(CONTROLS[code] ?? String.fromCodePoint(Number.parseInt(code.slice(1), 16)));
  if (character === "N") return HIDDEN_NULL;
  if (character !== undefined)
    return character < "\x80" ? hide(SQL_CONTROLS[character] ?? (character || "\\")) : character;
  const [shown] = /^[ -~]*/.exec(input.slice(index, index + ESCAPE_LENGTH_MAX))!;
  throw new HutchError(
    "bad-request",
    `Cannot read the records: \`${shown}\` is escaped only once; pass --escape instead ` +
      "(in a request ?escape=backslash)",
  );
}

function hide(text: string): string {
  return text.replaceAll(/[^]/g, (unit) => `\\${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function revealed(row: Row): Row {
  const reveal = (json: string): string => json.replaceAll(HIDDEN_IN_JSON, "\\u$1");
  if (row.refusedKey === undefined)
    return { ...row, json: reveal(row.json.replaceAll(NULL_IN_JSON, ":null")) };
  return { ...row, refusedKey: JSON.parse(reveal(JSON.stringify(row.refusedKey))) };
}
