/** Tables with one row for each node, shortened in a large cluster to the rows that matter most. */
import type { NodeSummary } from "../../administration/reports.ts";
import type { Options } from "../console/option-values.ts";
import { type Column, countText, tableLines } from "../console/table.ts";
import { styled } from "../console/terminal.ts";

/** A longer table is shortened to `ROWS_SHOWN`. */
export const NODE_ROWS_MAX = 40;
const ROWS_SHOWN = 12;

export interface Shortening<Row> {
  readonly isAll: boolean;
  /** Rows with a higher rank come first. */
  readonly rank: (row: Row) => number;
  /** Describes the rows that are left out. */
  readonly summary: (rest: readonly Row[]) => string;
  /** How to see every row. */
  readonly hint?: string;
}

export function nodeTableLines<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  width: number,
  { isAll, rank, summary, hint = "--all" }: Shortening<Row>,
): string[] {
  if (isAll || rows.length <= NODE_ROWS_MAX) return tableLines(columns, rows, width);
  const ranked = rows.toSorted((a, b) => rank(b) - rank(a));
  const rest = ranked.slice(ROWS_SHOWN);
  return [
    ...tableLines(columns, ranked.slice(0, ROWS_SHOWN), width),
    styled("dim", `and ${countText(rest.length)} more: ${summary(rest)} (${hint} lists them)`),
  ];
}

/** Binds a formatter to `--all`. */
export function withAll<Answer>(
  options: Options,
  lines: (answer: Answer, width: number, isAll: boolean) => readonly string[],
): (answer: Answer, width: number) => readonly string[] {
  return (answer, width) => lines(answer, width, options["all"] === true);
}

const STATE_RANKS = { down: 6, suspect: 5, syncing: 4, leaving: 3, up: 0, left: -1 } as const;

export function troubleOf({ state, slow, refusedLastMinute, hintsFor }: NodeSummary): number {
  if (state !== "up") return STATE_RANKS[state];
  return slow || refusedLastMinute ? 2 : Math.sign(hintsFor);
}

/** `49 to 50`. */
export function rangeText(values: readonly number[], text = countText): string {
  const [least, most] = [text(Math.min(...values)), text(Math.max(...values))];
  return least === most ? least : `${least} to ${most}`;
}

/** `3 down, 985 up`. */
export function statesText(nodes: readonly NodeSummary[]): string {
  const groups = Map.groupBy(nodes, ({ state }) => state);
  return Array.from(groups, ([state, { length }]) => `${countText(length)} ${state}`).join(", ");
}
