/**
 * How long each test file takes, as `bun run test:all --measure` has recorded it in `timings.json`.
 *
 * The table only decides how files are grouped and ordered, and which ones `bun run quick` takes. A
 * file that it lacks runs all the same.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";

export interface Timing {
  readonly seconds: number;
  /** Of the test's process, and of the processes that it has started. */
  readonly cpuSeconds: number;
}

export type Timings = ReadonlyMap<string, Timing>;

/** The assumption for a file that has not been measured. */
export const UNMEASURED: Timing = { seconds: 1, cpuSeconds: 1 };

export function readTimings(path: string): Timings {
  if (!existsSync(path)) return new Map();
  const rows: Record<string, [number, number]> = JSON.parse(readFileSync(path, "utf8"));
  return new Map(
    Object.entries(rows).map(([file, [seconds, cpuSeconds]]) => [file, { seconds, cpuSeconds }]),
  );
}

/** Writes one line for each file, so that the table can be sorted and compared. */
export function writeTimings(path: string, timings: Timings): void {
  const tenths = (seconds: number): number => Math.round(seconds * 10) / 10;
  const rows = [...timings]
    .map(
      ([file, { seconds, cpuSeconds }]) =>
        `  "${file}": [${tenths(seconds)}, ${tenths(cpuSeconds)}]`,
    )
    .sort();
  writeFileSync(path, `{\n${rows.join(",\n")}\n}\n`);
}
