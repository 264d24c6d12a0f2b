/** The files of results, and the README's table of them. */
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

export const readResults = (): Results => JSON.parse(readFileSync(RESULTS_FILE, "utf8"));
export const readOneNode = (): OneNodeResult => JSON.parse(readFileSync(ONE_NODE_FILE, "utf8"));

/** How many times as fast as etcd hutch is, given a figure of each. */
export function speedupOf({ unit }: RowResult, hutch: number, etcd: number): number {
  return unit === "ms" ? etcd / hutch : hutch / etcd;
}

export function labelOf(parts: readonly RowResult[]): string {
  const { what, part } = parts[0]!;
  return part === undefined ? what : `${what}, ${parts.map((each) => each.part).join(" and ")}`;
}

export function lineOf(parts: readonly RowResult[]): string {
  const cellOf = (system: "hutch" | "etcd"): string => {
    const figures = parts.map((part) => median(part[system].figures));
    if (parts[0]!.unit === "ms") return `${figures.map(inMs).join(" and ")} ms`;
    return `${figures.map(perSecond).join(" and ")}/s`;
  };
  return `| ${labelOf(parts)} | ${cellOf("hutch")} | ${cellOf("etcd")} |`;
}

const linesOf = ({ rows }: Results): RowResult[][] => [
  ...Map.groupBy(rows, ({ name }) => name).values(),
];

const commitOf = ({ commit, isModified }: Origin): string =>
  `\`${commit}\`${isModified ? " with uncommitted changes" : ""}`;

function captionOf(results: Results): string {
  const { isSmokeRun, cores, processor, stolenPercent } = results;
  const failures = linesOf(results).flatMap(([row]) =>
    (["hutch", "etcd"] as const)
      .filter((system) => row![system].failed > 0)
      .map(
        (system) =>
          `In "${row!.what}", ${system} failed ${row![system].failed} of ${row![system].calls} calls.`,
      ),
  );
  return [
    ...(isSmokeRun ? ["**These figures are from a smoke run, and say nothing about speed.**"] : []),
    `[\`bun run bench headline\`](bench/README.md#the-headline) ran the default build at ${commitOf(results)}.`,
    `All nodes and clients shared ${cores} cores (${processor}), with ${stolenPercent} % steal time.`,
    "Each node holds a million values of 1 KB of JSON, which fit into the page cache.",
    "The rows on packet loss have small stores instead.",
    ...failures,
  ].join(" ");
}

function oneNodeText(result: OneNodeResult): string {
  const upTo = (rate: number): string =>
    rate === 0 ? "at none of the rates tried" : `up to ${perSecond(rate)} requests a second`;
  return [
    ...(result.isSmokeRun
      ? ["**This figure is from a smoke run, and says nothing about speed.**"]
      : []),
    `One node alone, with 1 GB on disk, holds a p99 of 10 ms ${upTo(result.rate)}.`,
    ...(result.bareRate === undefined
      ? []
      : [`A bare Hono handler that only syncs a log holds it ${upTo(result.bareRate)}.`]),
    `[\`bun run bench builds\`](bench/README.md#the-two-builds) ran the default build at ${commitOf(result)}.`,
  ].join(" ");
}

/** Replaces the text between the README's two markers. */
export function withHeadline(readme: string, results: Results, oneNode: OneNodeResult): string {
  if (!SECTION.test(readme)) throw new Error("Cannot find the headline's markers in README.md");
  const table = [
    `| measurement | hutch | etcd ${results.etcd} |`,
    "|---|--:|--:|",
    ...linesOf(results).map(lineOf),
  ];
  const paragraphs = [table.join("\n"), captionOf(results), oneNodeText(oneNode)];
  return readme.replace(SECTION, () => `\n${paragraphs.join("\n\n")}\n\n`);
}
