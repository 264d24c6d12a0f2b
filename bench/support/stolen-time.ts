/** The CPU time that the host of a virtual machine gives to others. A few percent of it raise a p99 by milliseconds. */
import { textOf } from "../../src/bun/memory/control-group.ts";

/** Of the first line of /proc/stat. The columns after it repeat parts of those before. */
const STEAL_COLUMN = 7;

function ticks(): { stolen: number; all: number } {
  const columns = textOf("/proc/stat")
    .split(/\s+/, STEAL_COLUMN + 2)
    .slice(1)
    .map(Number);
  return {
    stolen: columns[STEAL_COLUMN] ?? 0,
    all: columns.reduce((sum, count) => sum + count, 0),
  };
}

/** Returns a function that gives the stolen part of the time since this call, in whole percent. */
export function watchStolenTime(): () => number {
  const start = ticks();
  return () => {
    const { stolen, all } = ticks();
    return Math.round((100 * (stolen - start.stolen)) / Math.max(1, all - start.all));
  };
}
