/** Rows of a table and their cells, by csv-parse. */
import { parse } from "csv-parse/sync";

/** `csv`: quotes enclose cells, as in RFC 4180. `none`: they are characters like any other, as in plain TSV. */
export const QUOTINGS = ["csv", "none"] as const;
export type Quoting = (typeof QUOTINGS)[number];

/** How the cells of a table are told apart. */
export interface CellForm {
  readonly separator: string;
  /** A space after each separator is not part of the cells. */
  readonly isSpaced: boolean;
  /** Without it, quotes enclose cells, and a row that has two readings is refused. */
  readonly quoting?: Quoting | undefined;
}

export interface CellRow {
  readonly cells: readonly string[];
  /** The byte offset after the row, including its line end. */
  readonly end: number;
}

export interface ParsedBlock {
  readonly rows: readonly CellRow[];
  /** The offset of a quote that is still open at the end; -1 if there is none. */
  readonly openQuote: number;
}

/** Empty lines make no rows. A quote in the middle of a cell is a letter like any other, as in `5" pipe`. */
export function parseCells(block: Buffer, { separator, isSpaced, quoting }: CellForm): ParsedBlock {
  const rows: CellRow[] = [];
  let openQuote = -1;
  parse(block, {
    delimiter: separator,
    record_delimiter: ["\r\n", "\n", "\r"],
    ltrim: isSpaced,
    quote: quoting === "none" ? null : '"',
    relax_quotes: true,
    relax_column_count: true,
    skip_empty_lines: true,
    skip_records_with_error: true,
    on_record(cells: string[], { bytes }) {
      rows.push({ cells, end: bytes });
      return null;
    },
    // With these options nothing else is an error. It knows the last separator before the quote.
    on_skip(error) {
      openQuote = block.indexOf('"', Number(error?.["bytes"]));
      return undefined;
    },
  });
  return { rows, openQuote };
}
