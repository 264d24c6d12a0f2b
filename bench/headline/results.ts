/** The file of results, and the README's table of them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { inMs, median, perSecond } from "../support/figures.ts";

export const RESULTS_FILE = join(import.meta.dir, "results.json");
/** `bench builds` writes it. */
export const ONE_NODE_FILE = join(import.meta.dir, "one-node.json");
const SECTION = /(?<=<!-- headline -->\n)[^]*(?=<!-- \/headline -->)/;

export interface Measured {
  /** One for each round. */
  readonly figures: readonly number[];
  readonly calls: number;
  readonly failed: number;
}

export interface RowResult {
  readonly name: string;
  readonly what: string;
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
}

export const readResults = (): Results => JSON.parse(readFileSync(RESULTS_FILE, "utf8"));

/** How many times as fast as etcd hutch is, given a figure of each. */
export function speedupOf({ unit }: RowResult, hutch: number, etcd: number): number {
  return unit === "ms" ? etcd / hutch : hutch / etcd;
}

export function lineOf({ what, unit, hutch, etcd }: RowResult): string {
  const cellOf = ({ figures }: Measured): string => {
    const figure = median(figures);
    if (unit === "ms") return `${inMs(figure)} ms`;
    return figure === 0 ? "no rate held" : `${perSecond(figure)}/s`;
  };
  return `| ${what} | ${cellOf(hutch)} | ${cellOf(etcd)} |`;
}

function captionOf(results: Results): string {
  const { commit, isModified, isSmokeRun, cores, processor, stolenPercent, rows } = results;
  const failures = rows.flatMap((row) =>
    (["hutch", "etcd"] as const)
      .filter((system) => row[system].failed > 0)
      .map(
        (system) =>
          `In "${row.what}", ${system} failed ${row[system].failed} of ${row[system].calls} calls.`,
      ),
  );
  return [
    ...(isSmokeRun ? ["**These figures are from a smoke run, and say nothing about speed.**"] : []),
    `[\`bun run bench headline\`](bench/README.md#the-headline) ran at \`${commit}\`${isModified ? " with uncommitted changes" : ""}.`,
    `All nodes and clients shared ${cores} cores (${processor}), with ${stolenPercent} % steal time.`,
    "For the rates, each node holds a million values of 1 KB of JSON, which fit into the page cache.",
    "The first row holds its p99 for a minute that includes a flush.",
    "The rows on packet loss have small stores. They begin ten seconds after the loss does, and leave out the clients of the lossy node.",
    ...failures,
  ].join(" ");
}

/** Replaces the text between the README's two markers. */
export function withHeadline(readme: string, results: Results): string {
  if (!SECTION.test(readme)) throw new Error("Cannot find the headline's markers in README.md");
  const table = [
    `| measurement | hutch | etcd ${results.etcd} |`,
    "|---|--:|--:|",
    ...results.rows.map(lineOf),
  ];
  return readme.replace(SECTION, () => `\n${table.join("\n")}\n\n${captionOf(results)}\n\n`);
}
