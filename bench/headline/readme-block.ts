/** The generated blocks of figures: docs/reference/figures.md has those of every processor, and the README those of one. */
import { inMs, median, perSecond, rangeText } from "../support/figures.ts";
import {
  type OneNodeResult,
  type Origin,
  type Results,
  type RowResult,
  PROTOCOLS,
  labelOf,
  processorOf,
} from "./results.ts";

const SECTION = /(?<=<!-- headline -->\n)[^]*(?=<!-- \/headline -->)/;
const README_PROCESSOR = "AMD EPYC";
const SYSTEMS = ["hutch", "etcd"] as const;
/** The median of so few runs hides too much, so its cell has their range too. */
const RANGED_RUNS_MAX = 3;

/** Gives the README the table of its processor. */
export function withReadmeTable(readme: string, headlines: readonly Results[]): string {
  const results = headlines.find((each) => processorOf(each) === README_PROCESSOR);
  if (results === undefined) throw new Error(`Cannot find the results of ${README_PROCESSOR}`);
  return withBlock(readme, [
    tableOf([results]),
    `${protocolsOf([results])}Measured on ${captionOf(results)}`,
  ]);
}

/** Gives docs/reference/figures.md the results of every processor. */
export function withHeadline(
  page: string,
  headlines: readonly Results[],
  oneNodes: readonly OneNodeResult[],
): string {
  return withBlock(page, [
    tableOf(headlines),
    `${protocolsOf(headlines)}[\`bun run bench headline\`](../../bench/README.md#the-headline) ran the default build:`,
    headlines.map((results) => `- On ${captionOf(results)}`).join("\n"),
    "In [`bun run bench builds`](../../bench/README.md#the-two-builds), one node with 1 GB on disk holds a p99 of 10 ms:",
    oneNodes.map(oneNodeItemOf).join("\n"),
  ]);
}

/** One line of the table, given its parts on each processor. A processor that lacks the row has empty cells. */
export function lineOf(partsByProcessor: readonly (readonly RowResult[])[]): string {
  const fullest = partsByProcessor.reduce((most, parts) =>
    parts.length > most.length ? parts : most,
  );
  const cells = partsByProcessor.flatMap((parts) =>
    SYSTEMS.map((system) => cellOf(parts, system, fullest)),
  );
  return `| ${labelOf(fullest)} | ${cells.join(" | ")} |`;
}

/** Replaces the text between the page's two markers. */
function withBlock(page: string, paragraphs: readonly string[]): string {
  if (!SECTION.test(page)) throw new Error("Cannot find the headline's markers in the page");
  return page.replace(SECTION, () => `\n${paragraphs.join("\n\n")}\n\n`);
}

function tableOf(headlines: readonly Results[]): string {
  const names = new Set(headlines.flatMap(({ rows }) => rows.map(({ name }) => name)));
  const heads = headlines.map((each) => `hutch on ${processorOf(each)} | etcd ${each.etcd} there`);
  return [
    `| measurement | ${heads.join(" | ")} |`,
    `|---|${"--:|--:|".repeat(headlines.length)}`,
    ...[...names].map((name) =>
      lineOf(headlines.map(({ rows }) => rows.filter((row) => row.name === name))),
    ),
  ].join("\n");
}

/** @param fullest the parts that the line's label names */
function cellOf(
  all: readonly RowResult[],
  system: (typeof SYSTEMS)[number],
  fullest: readonly RowResult[],
): string {
  if (all.length === 0) return "";
  // etcd has one protocol.
  const parts = system === "etcd" && all[0]!.part === PROTOCOLS[0] ? all.slice(0, 1) : all;
  const note = system === "hutch" && all.length < fullest.length ? ` (${fullest[0]!.part})` : "";
  const [text, unit] = parts[0]!.unit === "ms" ? [inMs, " ms"] : [perSecond, "/s"];
  const figures = parts.map(({ [system]: { figures: runs } }) =>
    runs.length > 1 && runs.length <= RANGED_RUNS_MAX ? rangeText(runs, text) : text(median(runs)),
  );
  return `${figures.join(" and ")}${unit}${note}`;
}

/** Empty while no row names a protocol. */
function protocolsOf(headlines: readonly Results[]): string {
  return headlines.some(({ rows }) => rows.some(({ part }) => part === PROTOCOLS[1]))
    ? "hutch is called over HTTP/1.1 unless a row names HTTP/2, which needs `--http2`. etcd is called over gRPC. "
    : "";
}

function captionOf(results: Results): string {
  const lines = [...Map.groupBy(results.rows, ({ name }) => name).values()];
  const failures = lines.flatMap(([row]) =>
    SYSTEMS.filter((system) => row![system].failed > 0).map(
      (system) =>
        `In "${row!.what}", ${system} failed ${row![system].failed} of ${row![system].calls} calls.`,
    ),
  );
  return [originOf(results), ...failures].join(" ");
}

function oneNodeItemOf(result: OneNodeResult): string {
  const upTo = (rate: number): string =>
    rate === 0 ? "at none of the rates tried" : `up to ${perSecond(rate)} requests a second`;
  const baseline =
    result.bareRate === undefined
      ? ""
      : ` A bare Hono handler that only syncs a log holds it ${upTo(result.bareRate)}.`;
  return `- **${upTo(result.rate)}** on ${originOf(result)}${baseline}`;
}

function originOf(origin: Origin): string {
  const { cores, commit, isModified, stolenPercent, isSmokeRun } = origin;
  return [
    `${processorOf(origin)} (${cores} cores, ${stolenPercent} % steal time), at \`${commit}\``,
    isModified ? " with uncommitted changes." : ".",
    isSmokeRun ? " **That was a smoke run, which says nothing about speed.**" : "",
  ].join("");
}
