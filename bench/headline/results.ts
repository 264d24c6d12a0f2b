/** The stored results behind docs/reference/figures.md. Each processor has a folder, with one file for each bench. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const MEASURED = join(import.meta.dir, "measured");

/** Of hutch's clients. A row that has both has them as its parts, and any other row uses the first. */
export const PROTOCOLS: readonly string[] = ["HTTP/1.1", "HTTP/2"];

export interface Measured {
  /** One for each round. */
  readonly figures: readonly number[];
  readonly calls: number;
  readonly failed: number;
}

export interface RowResult {
  readonly name: string;
  readonly what: string;
  /** Results of one name are parts of one run, and share a line of the table. */
  readonly part?: string;
  readonly unit: "a second" | "ms";
  readonly hutch: Measured;
  readonly etcd: Measured;
}

export interface Origin {
  readonly commit: string;
  /** The code differed from that commit. */
  readonly isModified: boolean;
  /** The run did not have the default options. */
  readonly isSmokeRun: boolean;
  readonly cores: number;
  readonly processor: string;
  /** The CPU time that the machine's host gave to others during the run. */
  readonly stolenPercent: number;
  readonly bun: string;
}

export interface Results extends Origin {
  readonly etcd: string;
  readonly tookSeconds: number;
  readonly rows: readonly RowResult[];
}

export interface OneNodeResult extends Origin {
  /** The highest rate of the default build with a p99 below 10 ms, or 0 if no rate has held. */
  readonly rate: number;
  /** The same of a bare Hono handler with a synced log, in the same run. */
  readonly bareRate?: number;
}

/** `bench headline` writes the first file, and `bench builds` the second. */
export interface ResultOfFile {
  readonly "results.json": Results;
  readonly "one-node.json": OneNodeResult;
}

/** The processor's name without its trademark signs. */
export const processorOf = ({ processor }: Origin): string =>
  processor.replaceAll(/\((R|TM)\)/gi, "").trim();

/** Replaces the result of this processor and no other. @returns the path of the file */
export async function writeResult<File extends keyof ResultOfFile>(
  file: File,
  result: ResultOfFile[File],
  root: string = MEASURED,
): Promise<string> {
  const words = processorOf(result)
    .toLowerCase()
    .match(/[a-z\d]+/g) ?? ["unnamed"];
  const path = join(root, words.join("-"), file);
  await Bun.write(path, `${JSON.stringify(result, undefined, 2)}\n`);
  return path;
}

/** The result of each processor that has one, in the order of their folders. */
export function readResults<File extends keyof ResultOfFile>(
  file: File,
  root: string = MEASURED,
): ResultOfFile[File][] {
  const paths = [...new Bun.Glob(`*/${file}`).scanSync(root)].sort();
  return paths.map((path) => JSON.parse(readFileSync(join(root, path), "utf8")));
}

/** How many times as fast as etcd hutch is, given a figure of each. */
export function speedupOf({ unit }: RowResult, hutch: number, etcd: number): number {
  return unit === "ms" ? etcd / hutch : hutch / etcd;
}

export function labelOf(parts: readonly RowResult[]): string {
  const { what, part } = parts[0]!;
  return part === undefined ? what : `${what}, ${parts.map((each) => each.part).join(" and ")}`;
}
