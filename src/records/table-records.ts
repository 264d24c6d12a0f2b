/** Converts the cells of a row to the JSON of a record. Cells are strings: `007` stays `007`. */
import type { Heading } from "./heading.ts";
import { type Row, refusedRow } from "./row.ts";
import { looksLikeRows, quotingAdvice } from "./stray-quotes.ts";

const QUOTE = 0x22;
const CELL_SHOWN_MAX = 32;

export class TableRecords {
  readonly heading: Heading;
  /** The line at which malformed quotes left a string open that may include later rows; 0 for none. */
  #looseLine = 0;
  /** No row since then was whole. */
  #isAfterLoose = false;

  constructor(heading: Heading) {
    this.heading = heading;
  }

  /** `undefined` for a row without any text. @param raw the row's original bytes */
  rowOf(line: number, cells: readonly string[], raw: Buffer): Row | undefined {
    if (cells.every((cell) => cell.trim() === "")) return undefined;
    const row = this.#read(line, cells, raw);
    if (row.refusal === undefined) return row;
    const key = cells[this.heading.columns.indexOf("key")];
    return key ? { ...row, refusedKey: { key } } : row;
  }

  #read(line: number, cells: readonly string[], raw: Buffer): Row {
    const hasQuoting = this.heading.quoting !== "none";
    const broken = cells.findIndex(
      (cell) => hasQuoting && cell.startsWith('"') && !isQuotedIn(raw, cell),
    );
    if (broken >= 0) {
      this.#looseLine = hasOddQuotes(raw) ? line : 0;
      this.#isAfterLoose = true;
      const before = cells.slice(0, broken).join("");
      const quoteLine = line + (before.match(/\r\n|\r|\n/g)?.length ?? 0);
      const cell = JSON.stringify(cells[broken]!.slice(0, CELL_SHOWN_MAX));
      return refusedRow(
        quoteLine,
        "bad-request",
        `text stands behind the closing quote in ${cell}${escapeAdvice(raw) || quotingAdvice(this.heading)}`,
      );
    }
    const why = this.#whyNone(cells, raw);
    return why === undefined
      ? { line, json: this.#jsonOf(cells), refusal: undefined }
      : refusedRow(line, "bad-request", why + escapeAdvice(raw));
  }

  /** Why the row cannot be taken; `undefined` where it can. */
  #whyNone(cells: readonly string[], raw: Buffer): string | undefined {
    const { names, columns, separator } = this.heading;
    const looseLine = this.#looseLine;
    if (looseLine > 0) {
      const isEnd = hasOddQuotes(raw);
      if (isEnd) this.#looseLine = 0;
      if (isEnd || (this.#isAfterLoose && cells.length === 1))
        return `it may belong to the text of line ${looseLine}, whose quotes are not in order`;
      this.#isAfterLoose = false;
    }
    if (looksLikeRows(this.heading, cells, raw))
      return (
        "a quoted cell looks like whole rows of the table; pass --quoting none if its quotes are " +
        "text, or --quoting csv if they enclose one cell (in a request ?quoting=)"
      );
    const nameless = cells.findIndex((cell, at) => columns[at] === undefined && cell.trim() !== "");
    // A title above the heading is taken for a heading of one column.
    if (nameless >= 0 && columns.filter(Boolean).length === 1)
      return `${cells.length} cells, the heading names one; the first line must name all columns`;
    if (nameless >= columns.length)
      return (
        `${cells.length} cells, the heading has ${columns.length}; is a ` +
        `${JSON.stringify(separator)} in a text without quotes?`
      );
    if (nameless >= 0) return `cell ${nameless + 1} has no name in the heading`;
    if (cells.length === names.length && cells.every((cell, at) => cell === names[at]))
      return "it is the heading once more";
    return undefined;
  }

  /** The row with the names of its own columns. */
  #ownJsonOf(cells: readonly string[]): string {
    const { names, columns } = this.heading;
    const own = names.flatMap((name, at) =>
      columns[at] === "own" ? [[name.trim(), cells[at] ?? ""] as const] : [],
    );
    return JSON.stringify(Object.fromEntries(own));
  }

  /** Empty cells count as not given; a row without a value has the empty one. */
  #jsonOf(cells: readonly string[]): string {
    if (this.heading.columns.includes("own")) return this.#ownJsonOf(cells);
    const record: Record<string, unknown> = {};
    for (const [at, column] of this.heading.columns.entries()) {
      const isText = column === "key" || column === "value";
      const cell = isText ? (cells[at] ?? "") : (cells[at] ?? "").trim();
      if (column === undefined || column === "skipped" || cell === "") continue;
      record[column] = column === "ttl" && /^\d+$/.test(cell) ? Number(cell) : cell;
    }
    if (record["valueB64"] === undefined) record["value"] ??= "";
    return JSON.stringify(record);
  }
}

/**
 * The parser returns a cell unchanged if text follows its closing quote, which it never does for a
 * well-quoted cell.
 */
function isQuotedIn(raw: Buffer, cell: string): boolean {
  return raw.includes(`"${cell.replaceAll('"', '""')}"`);
}

function escapeAdvice(raw: Buffer): string {
  return raw.includes('\\"')
    ? "; if backslashes escape its quotes, pass --escape (in a request ?escape=backslash)"
    : "";
}

function hasOddQuotes(raw: Buffer): boolean {
  return raw.reduce((count, byte) => (byte === QUOTE ? count + 1 : count), 0) % 2 === 1;
}
