/**
 * TSV has two dialects: spreadsheets quote cells as in CSV, and databases write quotes as they are. In the second, the
 * titles `"Tea`, `Milk` and `Single 12"` look like one quoted cell, which would swallow two rows.
 */
import { EXPORTED_COLUMNS, type Heading } from "./heading.ts";

const LINE_END = /\r\n|\r|\n/;

/** Whether a parsed row would also be whole rows of the table if its quotes were text. @param raw its bytes */
export function looksLikeRows(heading: Heading, cells: readonly string[], raw: Buffer): boolean {
  const { names } = heading;
  // A table of one column shows no separator.
  const swallowed = names.length === 1 ? LINE_END : /\t/;
  if (heading.quoting !== undefined || !mayBePlainTsv(heading)) return false;
  if (!cells.some((cell) => swallowed.test(cell))) return false;
  const [first = "", ...others] = raw
    .toString()
    .split(LINE_END)
    .filter((line) => line.trim() !== "");
  const widthOf = (line: string): number => line.split("\t").length;
  if (others.length === 0) return names.length > 1 && widthOf(first) === names.length;
  const isIndentedText = !first.startsWith("\t") && others.every((line) => line.startsWith("\t"));
  // Some writers leave out the empty cells at the end of a row.
  const widthMin = Math.min(2, names.length);
  const isRow = (line: string): boolean =>
    widthOf(line) >= widthMin && widthOf(line) <= names.length;
  return !isIndentedText && isRow(first) && others.every(isRow);
}

/** Completes a message about broken quotes. */
export function quotingAdvice(heading: Heading): string {
  return heading.quoting === undefined && (heading.names.length === 1 || mayBePlainTsv(heading))
    ? "; if quotes are text in this file, pass --quoting none (in a request ?quoting=none)"
    : "";
}

/** Whether the table may be in the dialect of databases. */
export function mayBePlainTsv({ separator, quoting, names, isNamedCsv }: Heading): boolean {
  const mayHaveTabs = separator === "\t" || (names.length === 1 && isNamedCsv !== true);
  if (quoting === "csv" || !mayHaveTabs) return false;
  return (
    names.length !== EXPORTED_COLUMNS.length ||
    names.some((name, at) => name !== EXPORTED_COLUMNS[at])
  );
}
