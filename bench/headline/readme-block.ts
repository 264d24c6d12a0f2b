/** The generated blocks of figures: docs/reference/figures.md has those of every processor, and the README those of one. */
import { inMs, median, perSecond, rangeText } from "../support/figures.ts";
import {
  type OneNodeResult,
  type Origin,
  type Results,
  type RowResult,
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
  return withBlock(readme, [tableOf([results]), `Measured on ${captionOf(results)}`]);
}

/** Gives docs/reference/figures.md the results of every processor. */
export function withHeadline(
  page: string,
  headlines: readonly Results[],
  oneNodes: readonly OneNodeResult[],
): string {
  return withBlock(page, [
    tableOf(headlines),
    "[`bun run bench headline`](../../bench/README.md#the-headline) ran the default build:",
    headlines.map((results) => `- On ${captionOf(results)}`).join("\n"),
    "In [`bun run bench builds`](../../bench/README.md#the-two-builds), one node with 1 GB on disk holds a p99 of 10 ms:",
    oneNodes.map(oneNodeItemOf).join("\n"),
  ]);
}

/** One line of the table, given its parts on each processor. A processor that lacks the row has empty cells. */
export function lineOf(partsByProcessor: readonly (readonly RowResult[])[]): string {
  const cells = partsByProcessor.flatMap((parts) => SYSTEMS.map((system) => cellOf(parts, system)));
  return `| ${labelOf(partsByProcessor.find((parts) => parts.length > 0)!)} | ${cells.join(" | ")} |`;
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

function cellOf(parts: readonly RowResult[], system: (typeof SYSTEMS)[number]): string {
  if (parts.length === 0) return "";
  const [text, unit] = parts[0]!.unit === "ms" ? [inMs, " ms"] : [perSecond, "/s"];
  const figures = parts.map(({ [system]: { figures: runs } }) =>
    runs.length > 1 && runs.length <= RANGED_RUNS_MAX ? rangeText(runs, text) : text(median(runs)),
  );
  return `${figures.join(" and ")}${unit}`;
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
