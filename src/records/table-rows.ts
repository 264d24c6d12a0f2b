/**
 * Records out of a table that comes in pieces. Its first row says what the columns are; each
 * further one becomes the JSON of a record.
 *
 * The text goes to the parser in blocks that end with a line. One that ends inside quotes goes
 * there again when it is twice as long, so the work grows with the text. A byte-order mark in front
 * of a row says that another file begins there, maybe with a heading of its own.
 */
import { type Quoting, parseCells } from "./cells.ts";
import type { Escape } from "./escaped-rows.ts";
import {
  HEADING_LENGTH_MAX,
  beginsTable,
  freeHeading,
  hasIndexColumn,
  readHeading,
  separatorOf,
} from "./heading.ts";
import type { ImportWarnings } from "./import-warnings.ts";
import { type Row, type RowReader, refusedRow } from "./row.ts";
import { quotingAdvice } from "./stray-quotes.ts";
import { TableRecords } from "./table-records.ts";

const NEWLINE = 0x0a;
const RETURN = 0x0d;
/** A character takes up to three in UTF-8, or four for two. */
const HEADING_BYTES_MAX = 3 * HEADING_LENGTH_MAX;
const BYTE_ORDER_MARK = Buffer.from("\ufeff");

interface TableOptions {
  readonly escape?: Escape | undefined;
  readonly isNamedCsv?: boolean;
  readonly quoting?: Quoting | undefined;
  readonly warnings?: ImportWarnings | undefined;
}

export class TableRows implements RowReader {
  readonly #skipped: readonly string[];
  readonly #lengthMax: number;
  readonly #isFree: boolean;
  readonly #options: TableOptions;
  #records: TableRecords | undefined;
  /** From a line in front of the heading; "" without one. */
  #separator = "";
  /** The unread text, which begins with a row. */
  #pieces: Buffer[] = [];
  #length = 0;
  /** With less text than this, parsing again would find nothing new. */
  #lengthWanted = 0;
  /** Where the next row begins. */
  #line = 1;
  /** The line at which the open quoted string begins; 0 outside of one. */
  #quoteLine = 0;
  #isOver = false;

  /**
   * @param skipped columns to leave out
   * @param isFree the columns are the user's own
   */
  constructor(
    skipped: readonly string[],
    lengthMax: number,
    isFree: boolean,
    more: TableOptions = {},
  ) {
    this.#isFree = isFree;
    this.#skipped = skipped;
    this.#lengthMax = lengthMax;
    this.#options = more;
  }

  push(text: string): Row[] {
    if (text === "" || this.#isOver) return [];
    const piece = Buffer.from(text);
    this.#pieces.push(piece);
    this.#length += piece.length;
    return this.#length < this.#lengthWanted ? [] : this.#read(false);
  }

  end(): Row[] {
    return this.#read(true);
  }

  #read(isLast: boolean): Row[] {
    const text = Buffer.concat(this.#pieces);
    const linesEnd = endOfLines(text);
    // A first line that is too long for a heading is refused as one, with no wait for its end.
    const isHeadingOver =
      this.#records === undefined && linesEnd === 0 && text.length > HEADING_BYTES_MAX;
    const block = isLast || isHeadingOver ? text : text.subarray(0, linesEnd);
    const rows: Row[] = [];
    let at = 0;
    this.#quoteLine = 0;
    while (at < block.length && this.#quoteLine === 0) {
      const next = block.subarray(at);
      at +=
        this.#records === undefined
          ? this.#readHeading(next)
          : this.#readRows(this.#records, next, rows);
    }
    this.#keep(text.subarray(at), isLast, rows);
    return rows;
  }

  /** Keeps the unparsed rest, unless it can never be parsed. */
  #keep(rest: Buffer, isLast: boolean, rows: Row[]): void {
    const line = this.#quoteLine || this.#line;
    const advice = this.#records === undefined ? "" : quotingAdvice(this.#records.heading);
    this.#isOver = isLast || rest.length > this.#lengthMax;
    if (this.#isOver && rest.length > 0)
      rows.push(
        isLast
          ? refusedRow(line, "bad-request", `the quote that opens here has no end${advice}`)
          : refusedRow(
              line,
              "value-too-large",
              `it is longer than ${this.#lengthMax} characters, and what follows was not read; is a quote missing?`,
            ),
      );
    this.#pieces = this.#isOver ? [] : [rest];
    this.#length = rest.length;
    this.#lengthWanted = 2 * rest.length;
  }

  /** The next line, which is the heading, names the separator, or is empty. @returns the offset after it */
  #readHeading(block: Buffer): number {
    const start = startsWithMark(block, 0) ? BYTE_ORDER_MARK.length : 0;
    const end = endOfLine(block, start);
    const line = block.toString("utf8", start, end).trimEnd();
    const separator = separatorOf(line);
    if (separator !== undefined) this.#separator = separator;
    else if (line !== "") this.#records = this.#recordsBelow(line);
    this.#line += lineEnds(block, start, end);
    return end;
  }

  #recordsBelow(line: string): TableRecords {
    const { quoting, warnings, isNamedCsv = false } = this.#options;
    const headingOf = this.#isFree ? freeHeading : readHeading;
    const heading = headingOf(line, this.#separator, this.#skipped);
    if (warnings !== undefined) warnings.hasIndexColumn ||= hasIndexColumn(heading.names);
    return new TableRecords({ ...heading, quoting, isNamedCsv });
  }

  /** @returns the offset after the last complete row, or after a byte-order mark */
  #readRows(records: TableRecords, block: Buffer, rows: Row[]): number {
    const { rows: found, openQuote } = parseCells(block, records.heading);
    let at = 0;
    for (const { cells, end } of found) {
      let start = at;
      while (isLineEnd(block[start])) start++;
      this.#line += lineEnds(block, at, start);
      if (startsWithMark(block, start)) {
        start += BYTE_ORDER_MARK.length;
        const line = block.toString("utf8", start, endOfLine(block, start));
        if (beginsTable(line.trimEnd())) {
          this.#records = undefined;
          this.#separator = "";
        }
        return start;
      }
      const raw = block.subarray(start, end);
      const { warnings, escape } = this.#options;
      warnings?.copyText.see(raw, records.heading, escape);
      const row = records.rowOf(this.#line, cells, raw);
      if (row !== undefined) rows.push(row);
      // Only the last block can end inside a line.
      const isUnended = end === block.length && !isLineEnd(block[end - 1]);
      if (warnings && row && isUnended && cells.length < records.heading.names.length)
        warnings.cutLine = row.line;
      this.#line += lineEnds(block, start, end);
      at = end;
    }
    if (openQuote >= 0) this.#quoteLine = this.#line + lineEnds(block, at, openQuote);
    else this.#line += lineEnds(block, at, block.length);
    return openQuote >= 0 ? at : block.length;
  }
}

function startsWithMark(block: Buffer, at: number): boolean {
  return BYTE_ORDER_MARK.every((byte, index) => block[at + index] === byte);
}

function isLineEnd(byte: number | undefined): boolean {
  return byte === NEWLINE || byte === RETURN;
}

/** The offset after the line that begins at `start`. */
function endOfLine(block: Buffer, start: number): number {
  let end = start;
  while (end < block.length && !isLineEnd(block[end])) end++;
  return Math.min(
    block.length,
    block[end] === RETURN && block[end + 1] === NEWLINE ? end + 2 : end + 1,
  );
}

/** The offset after the last whole line. A CR at the very end may be half of a CR LF. */
function endOfLines(text: Buffer): number {
  return Math.max(text.lastIndexOf(NEWLINE), text.subarray(0, -1).lastIndexOf(RETURN)) + 1;
}

/** Lines that end between the two offsets, as an editor counts them. */
function lineEnds(block: Buffer, start: number, end: number): number {
  let count = 0;
  for (let at = start; at < end; at++)
    if (block[at] === NEWLINE || (block[at] === RETURN && block[at + 1] !== NEWLINE)) count++;
  return count;
}
