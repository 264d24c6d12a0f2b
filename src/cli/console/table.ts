/**
 * Tables as `nodetool` prints them: columns of text with two spaces between, no lines around. A
 * table that is wider than the terminal first drops its optional columns, then truncates the
 * longest cells of those that allow it.
 *
 *   state  node  address         partitions  share
 *   up     n1    127.0.0.1:7001         256  ██████▋      33.3 %
 */

import { countText, counted } from "../../base/text/counts.ts";
import { type Style, styled, visible } from "./terminal.ts";

export { countText, counted };

/** A column of a table, and its cell for each row. */
export interface Column<Row> {
  readonly title: string;
  cell(row: Row, index: number): Cell;
  readonly align?: "right";
  /** Cells may be truncated to this width. Without it they never are. */
  readonly widthMin?: number;
  /** Whether the column may be left out; the greatest goes first. Left out: it never is. */
  readonly dropRank?: number;
}

/** A count, or text from anywhere: control characters are displayed, not interpreted. */
export type Cell = string | number | { readonly text: string; readonly style: Style };

const GAP = "  ";
const ELLIPSIS = "…";

/** A header, and a line for each row. @param width terminal columns */
export function tableLines<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  width: number,
): string[] {
  const cells = rows.map((row, index) => columns.map((column) => column.cell(row, index)));
  const texts = cells.map((line) => line.map((cell) => visible(textOf(cell))));
  const natural = columns.map(({ title }, at) =>
    Math.max(title.length, ...texts.map((row) => Bun.stringWidth(row[at] ?? ""))),
  );
  const widths = fitted(columns, natural, width);
  const line = (cells: readonly string[], styles: readonly (Style | undefined)[]): string =>
    widths
      .flatMap((places, at) =>
        places < 0 ? [] : [padded(cells[at] ?? "", places, columns[at]!.align, styles[at])],
      )
      .join(GAP)
      .trimEnd();
  const titles = columns.map(({ title }) => title);
  const dim = columns.map(() => "dim" as const);
  return [line(titles, dim), ...cells.map((own, at) => line(texts[at]!, own.map(styleOf)))];
}

function textOf(cell: Cell): string {
  if (typeof cell === "number") return countText(cell);
  return typeof cell === "string" ? cell : cell.text;
}

function styleOf(cell: Cell): Style | undefined {
  return typeof cell === "object" ? cell.style : undefined;
}

type Form = Pick<Column<never>, "widthMin" | "dropRank">;

/** The width of each column, -1 for one that is left out. */
function fitted(columns: readonly Form[], natural: readonly number[], width: number): number[] {
  const widths = [...natural];
  const droppable = columns
    .flatMap(({ dropRank }, at) => (dropRank === undefined ? [] : [{ at, dropRank }]))
    .sort((a, b) => b.dropRank - a.dropRank);
  for (const { at } of droppable) if (totalOf(widths) > width) widths[at] = -1;
  for (let excess = totalOf(widths) - width; excess > 0; excess--) {
    const longest = longestCuttable(columns, widths);
    if (longest < 0) break;
    widths[longest]!--;
  }
  return widths;
}

function totalOf(widths: readonly number[]): number {
  const shown = widths.filter((places) => places >= 0);
  return shown.reduce((sum, places) => sum + places, GAP.length * (shown.length - 1));
}

function longestCuttable(columns: readonly Form[], widths: readonly number[]): number {
  let longest = -1;
  for (const [at, { widthMin }] of columns.entries()) {
    if (widthMin === undefined || widths[at]! <= widthMin) continue;
    if (longest < 0 || widths[at]! > widths[longest]!) longest = at;
  }
  return longest;
}

function padded(
  text: string,
  places: number,
  align: "right" | undefined,
  style: Style | undefined,
): string {
  const cut = cutTo(text, places);
  const shown = style === undefined ? cut : styled(style, cut);
  const space = " ".repeat(Math.max(0, places - Bun.stringWidth(cut)));
  return align === "right" ? space + shown : shown + space;
}

/** Truncates `text` to `places` terminal columns, with an ellipsis if something is missing. */
export function cutTo(text: string, places: number): string {
  if (Bun.stringWidth(text) <= places) return text;
  let cut = "";
  for (const { segment } of new Intl.Segmenter("en").segment(text)) {
    if (Bun.stringWidth(cut + segment) >= places) break;
    cut += segment;
  }
  return cut + ELLIPSIS;
}

const EIGHTHS = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];

/** A bar for `share` (0..1) that is `places` columns wide, with a resolution of an eighth of a column. */
export function bar(share: number, places: number): string {
  const eighths = Math.round(Math.min(1, Math.max(0, share)) * places * 8);
  return ("█".repeat(eighths >> 3) + EIGHTHS[eighths & 7]!).padEnd(places);
}

/** A bar with its figure, as wide for all shares. */
export function shareBar(share: number, places: number): string {
  return `${bar(share, places)} ${(share * 100).toFixed(1).padStart(5)} %`;
}
