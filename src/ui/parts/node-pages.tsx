/** Lists of nodes in pages, so that a large cluster shows its troubled nodes first and stays quick. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { NodeSummary } from "../../administration/reports.ts";
import { Button } from "./button.tsx";
import { formatCount } from "./format.ts";
import { turning } from "./pager.tsx";

const PAGE_ROWS = 20;

/**
 * The rows of the current page, and the buttons that turn it. A list that fits on one page keeps its order.
 *
 * @param rank rows with a higher rank come first
 */
export function usePages<Row>(
  rows: readonly Row[],
  rank: (row: Row) => number,
): readonly [readonly Row[], ComponentChildren] {
  const [wanted, setPage] = useState(0);
  if (rows.length <= PAGE_ROWS) return [rows, null];
  const last = Math.ceil(rows.length / PAGE_ROWS) - 1;
  const page = Math.min(wanted, last);
  const start = page * PAGE_ROWS;
  const shown = [...rows].sort((a, b) => rank(b) - rank(a)).slice(start, start + PAGE_ROWS);
  return [
    shown,
    <p key="pages" class="actions">
      <Button disabled={page === 0} onClick={turning(() => setPage(page - 1))}>
        Previous
      </Button>
      <Button disabled={page === last} onClick={turning(() => setPage(page + 1))}>
        Next
      </Button>
      <span class="soft">
        {start + 1} to {start + shown.length} of {formatCount(rows.length)} nodes, the most affected
        first
      </span>
    </p>,
  ];
}

export function troubleOf({ state, slow, refusedLastMinute, hintsFor }: NodeSummary): number {
  if (state === "left") return -1;
  if (state !== "up") return state === "down" ? 4 : 3;
  return slow || refusedLastMinute ? 2 : Math.sign(hintsFor);
}
