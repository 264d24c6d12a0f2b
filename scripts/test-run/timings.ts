/**
 * How long each test file takes, as `bun run test:all --measure` has recorded it in `timings.json`.
 *
 * The table only groups and orders the files, and chooses the quick ones. A new file needs no row.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface Timing {
  readonly seconds: number;
  /** Of the test's process, and of the processes that it has started. */
  readonly cpuSeconds: number;
}

export type Timings = ReadonlyMap<string, Timing>;

/** The assumption for a file that has not been measured. */
export const UNMEASURED: Timing = { seconds: 1, cpuSeconds: 1 };

const PATH = join(import.meta.dir, "timings.json");

export function readTimings(): Timings {
  const rows: Record<string, [number, number]> = JSON.parse(readFileSync(PATH, "utf8"));
  return new Map(
    Object.entries(rows).map(([file, [seconds, cpuSeconds]]) => [file, { seconds, cpuSeconds }]),
  );
}

/** Writes one line for each file, so that the table can be sorted and compared. */
export function writeTimings(timings: Timings): void {
  const tenths = (seconds: number): number => Math.round(seconds * 10) / 10;
  const rows = [...timings]
    .map(
      ([file, { seconds, cpuSeconds }]) =>
        `  "${file}": [${tenths(seconds)}, ${tenths(cpuSeconds)}]`,
    )
    .sort();
  writeFileSync(PATH, `{\n${rows.join(",\n")}\n}\n`);
}
