/**
 * The output of `hutch sim` while it runs, for each run, and at its end: lines for people, objects
 * for `--json`.
 */

import { formatSpanMs } from "../../base/text/rounded.ts";
import { FEATURE_NAMES } from "../../simulator/plan.ts";
import { STATES } from "../../simulator/troubles.ts";
import type { PlanSizes } from "../../simulator/tell-plan.ts";
import type { SimRequest } from "./sim-options.ts";
import type { SimReport } from "./sim-protocol.ts";
import { OK_SHARE_MIN, type Outcome, type SimTotals, STORIES_MAX } from "./sim-totals.ts";
import { INVARIANTS } from "./sim-words.ts";
import { EXIT } from "../console/exit-codes.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import {
  countText,
  counted,
  cutTo,
  type Cell,
  type Column,
  tableLines,
  shareBar,
} from "../console/table.ts";
import { styled, visible } from "../console/terminal.ts";
import type { LaneState } from "./sim-lane.ts";

/** The limit on the listed actions against a cluster, unless `--trace` asks for all. */
const TOLD_MAX = 40;
const VIOLATIONS_MAX = 5;
/** The limit on failed runs that are listed with their command. */
const NAMED_MAX = 100;
/**
 * Limits on the lines at the start and end of a run's outcome, and on one line's length, unless
 * `--trace` asks for all.
 */
const STORY_LINES_MAX = 60;
const STORY_LINE_MAX = 300;

/** The progress or the final result of a `hutch sim`. */
export interface Moment {
  readonly request: SimRequest;
  readonly totals: SimTotals;
  readonly lanes: readonly LaneState[];
  /** Since the start, and of the clock of the lanes. */
  readonly elapsedMs: number;
  readonly nowMs: number;
  /** Whether the user has stopped it. */
  readonly isStopped: boolean;
}

export const EXIT_BY_OUTCOME = {
  held: EXIT.ok,
  broken: EXIT.broken,
  "proves-nothing": EXIT.unavailable,
} as const satisfies Record<Outcome, number>;

/** One run in one line. */
export function reportLine({ name, verdict }: SimReport): string {
  const { figures, features, violations, trace } = verdict;
  const share = figures.operations === 0 ? 0 : (figures.ok / figures.operations) * 100;
  const how =
    violations.length === 0
      ? "held"
      : `BROKEN ${[...new Set(violations.map(({ invariant }) => invariant))].join(", ")}`;
  const names = Object.keys(features).length === 0 ? "" : `${Object.keys(features).join(" ")}, `;
  const struck = Object.values(verdict.faults).reduce((sum, count) => sum + count, 0);
  return (
    `${name}: ${how}, ${countText(figures.operations)} operations, ${share.toFixed(1)} % ok, ` +
    `${struck} faults and changes, ${names}${formatSpanMs(figures.virtualMs)}, trace ${trace}`
  );
}

/** The plan of a run, and the actions taken against its cluster. */
export function storyLines({ name, sizes, verdict }: SimReport, isWhole: boolean): string[] {
  return [
    `${name}: ${sizeText(sizes)}`,
    ...cut(verdict.told, isWhole).map((line) => `  ${visible(line).trimEnd()}`),
  ];
}

function cut(told: readonly string[], isWhole: boolean): readonly string[] {
  if (isWhole || told.length <= TOLD_MAX) return told;
  return [...told.slice(0, TOLD_MAX), `... and ${told.length - TOLD_MAX} more (--trace shows all)`];
}

function sizeText({ nodes, clients, steps, faults, changes }: PlanSizes): string {
  return (
    `${counted(nodes, "node")}, ${counted(clients, "client")} with up to ` +
    `${counted(steps, "operation")}, ${counted(faults, "fault")} and ` +
    `${counted(changes, "change")} planned`
  );
}

/** @param width terminal columns */
export function endingLines(ending: Moment, width: number): string[] {
  const { request, totals } = ending;
  return [
    ...coverageLines(totals, request.kinds, width),
    "",
    ...featureLines(totals, width),
    ...factLines(factsOf(ending), width),
    "",
    ...totals.broken.slice(0, STORIES_MAX).flatMap((report) => brokenLines(report, request)),
    ...totals.broken.slice(STORIES_MAX, NAMED_MAX).map(brokenLine),
    ...(totals.outcome === "held" ? [...checkedLines(width), ""] : []),
    verdictLine(ending),
  ];
}

/** A feature without a judged result has run, but is untested. */
function featureLines({ features }: SimTotals, width: number): string[] {
  const [first, ...others] = FEATURE_NAMES.filter((name) => features.has(name)).map(
    (name) => `${name} ${countText(features.get(name)!)}`,
  );
  if (first === undefined) return [];
  return [...wrapped([`judged results: ${first}`, ...others], " · ", width), ""];
}

function factsOf({ request: { source }, totals, elapsedMs }: Moment): Fact[] {
  const single = totals.runs === 1 && totals.broken.length === 0;
  const seeds = (first: number): string =>
    totals.runs === 1 ? `${first}` : `${countText(totals.runs)} from ${first} on`;
  return [
    "plan" in source ? ["plan", source.path] : ["seeds", seeds(source.first)],
    ...workFacts(totals),
    ["real time", formatSpanMs(elapsedMs)],
    ...(single ? [] : [["broken runs", `${totals.broken.length}`] as const]),
  ];
}

function verdictLine({ totals, isStopped }: Moment): string {
  const runs = counted(totals.runs, "run");
  const stopped = isStopped ? " (stopped before its end)" : "";
  switch (totals.outcome) {
    case "held":
      return styled("green", `HELD: nothing was broken in ${runs}${stopped}`);
    case "broken":
      return styled("red", `BROKEN: ${totals.broken.length} of ${runs}${stopped}`);
    default: {
      const share = (totals.shareOf(totals.ok) * 100).toFixed(1);
      return styled(
        "yellow",
        `PROVES NOTHING: ${share} % of the operations in ${runs} succeeded, and ` +
          `${OK_SHARE_MIN * 100} % are the least${stopped}`,
      );
    }
  }
}

function checkedLines(width: number): string[] {
  const places = Math.max(...Object.keys(INVARIANTS).map((name) => name.length)) + 4;
  const lines = Object.entries(INVARIANTS).flatMap(([name, sentence]) =>
    wrapped(sentence.split(" "), " ", width - places).map(
      (line, index) => `${(index === 0 ? `  ${name}` : "").padEnd(places)}${line}`,
    ),
  );
  return ["checked in each run with the feature:", ...lines];
}

function brokenLines(report: SimReport, { isTraced }: SimRequest): string[] {
  const { name, verdict, shrunk, path } = report;
  const own = shrunk ?? report;
  const { told, story } = own.verdict;
  const smaller =
    shrunk === undefined
      ? []
      : ["", `a smaller plan breaks the same, found in ${shrunk.runs} runs`];
  return [
    styled("red", `${name} is BROKEN`),
    ...violationLines(verdict.violations),
    ...smaller,
    ...section("the plan", own.plan),
    ...section("what was done", cut(told, isTraced)),
    ...section("what came of it", storyOf(story, isTraced)),
    "",
    ...(path === "" ? [] : [`plan    ${path}`, `replay  ${styled("bold", replayOf(report))}`, ""]),
  ];
}

function storyOf(story: string, isWhole: boolean): string[] {
  const lines = story.split("\n").filter((line) => line !== "");
  if (isWhole) return lines;
  const left = lines.length - 2 * STORY_LINES_MAX;
  const shown =
    left <= 0
      ? lines
      : [
          ...lines.slice(0, STORY_LINES_MAX),
          `... ${left} more lines (--trace shows all, --shrink looks for a shorter story)`,
          ...lines.slice(-STORY_LINES_MAX),
        ];
  return shown.map((line) => cutTo(line, STORY_LINE_MAX));
}

function section(title: string, lines: readonly string[]): string[] {
  if (lines.length === 0) return [];
  return ["", styled("bold", title), ...lines.map((line) => `  ${visible(line).trimEnd()}`)];
}

export function brokenLine(report: SimReport): string {
  const kinds = new Set(report.verdict.violations.map(({ invariant }) => invariant));
  const replay = report.path === "" ? "its plan was not saved" : replayOf(report);
  return `${report.name} is BROKEN: ${[...kinds].join(", ")}; ${replay}`;
}

function violationLines(violations: SimReport["verdict"]["violations"]): string[] {
  const lines = violations.slice(0, VIOLATIONS_MAX).map(({ invariant, message, key }) => {
    const [first = ""] = message.split("\n");
    return `  ${invariant}${key === "" ? "" : ` ${visible(key)}`}: ${visible(first)}`;
  });
  const left = violations.length - lines.length;
  return left > 0 ? [...lines, `  and ${left} more`] : lines;
}

/** The one command that repeats a broken run. */
export function replayOf({ path }: SimReport): string {
  return `hutch sim --plan ${shellWord(path)}`;
}

/** A line of `--json` for a run. */
export function reportJson(report: SimReport, isTraced: boolean): object {
  const { name, verdict, sizes, path, shrunk } = report;
  const { told, story, ...rest } = verdict;
  const isBroken = verdict.violations.length > 0;
  return {
    type: "run",
    run: name,
    held: !isBroken,
    ...rest,
    sizes,
    ...(isTraced && { told }),
    ...(path !== "" && { plan: path }),
    ...(isBroken && { story, replay: path === "" ? "" : replayOf(report) }),
    ...(shrunk !== undefined && {
      shrunk: { ...shrunk.verdict, sizes: shrunk.sizes, runs: shrunk.runs },
    }),
  };
}

/** The last line of `--json`. */
export function endingJson({ totals, request, elapsedMs, isStopped }: Moment): object {
  const { features, faults, coverage, broken, ...sums } = totals;
  const kinds = Object.fromEntries(request.kinds.map((kind) => [kind, faults.get(kind) ?? 0]));
  const states = request.kinds.flatMap((kind) =>
    STATES.map((state) => `${kind} x ${state}`).map((place) => [place, coverage.get(place) ?? 0]),
  );
  return {
    type: "verdict",
    verdict: totals.outcome,
    exitCode: EXIT_BY_OUTCOME[totals.outcome],
    ...sums,
    okShare: totals.shareOf(totals.ok),
    elapsedMs: Math.round(elapsedMs),
    isStopped,
    features: Object.fromEntries(features),
    faults: kinds,
    coverage: Object.fromEntries(states) as Record<string, number>,
    broken: broken.map((report) => ({
      run: report.name,
      plan: report.path,
      replay: replayOf(report),
    })),
    checked: Object.keys(INVARIANTS),
  };
}

const letterOf = (index: number): string => String.fromCharCode(65 + index);

/**
 * How often each kind struck, and in which states of the cluster; kinds that never struck are
 * listed, because they are untested.
 *
 *   struck           all   A   B   C   D   E   F
 *   crash             12   7   0   1   2   3   0
 *   A calm · B a node is down · ...
 *   never struck: torn · fence
 */
export function coverageLines(
  totals: SimTotals,
  kinds: readonly string[],
  width: number,
): string[] {
  const { struck = [], never = [] } = Object.groupBy(kinds, (kind) =>
    (totals.faults.get(kind) ?? 0) > 0 ? "struck" : "never",
  );
  const columns: readonly Column<string>[] = [
    { title: "struck", widthMin: 6, cell: (kind) => kind },
    { title: "all", align: "right", cell: (kind) => figure(totals.faults.get(kind)) },
    ...STATES.map((state, index): Column<string> => ({
      title: letterOf(index),
      align: "right",
      dropRank: index,
      cell: (kind) => figure(totals.coverage.get(`${kind} x ${state}`)),
    })),
  ];
  const legend = STATES.map((state, index) => `${letterOf(index)} ${state}`);
  const table =
    struck.length === 0
      ? []
      : [...tableLines(columns, struck, width), ...wrapped(legend, " · ", width).map(dim)];
  if (never.length === 0) return table;
  const [first, ...others] = never;
  return [...table, ...wrapped([`never struck: ${first}`, ...others], " · ", width).map(yellow)];
}

const dim = (line: string): string => styled("dim", line);
const yellow = (line: string): string => styled("yellow", line);

function figure(count = 0): Cell {
  return count === 0 ? { text: "0", style: "yellow" } : count;
}

/** Items in as many lines as they need. */
export function wrapped(items: readonly string[], separator: string, width: number): string[] {
  const lines: string[] = [];
  for (const item of items) {
    const longer = `${lines.at(-1)}${separator}${item}`;
    if (lines.length > 0 && Bun.stringWidth(longer) <= width) lines[lines.length - 1] = longer;
    else lines.push(item);
  }
  return lines;
}

type Fact = readonly [name: string, text: string];

const FACT_COLUMNS: readonly Column<Fact>[] = [
  { title: "", cell: ([name]) => name },
  { title: "", widthMin: 10, cell: ([, text]) => text },
];

/** Names and their descriptions, in two columns. */
export function factLines(facts: readonly Fact[], width: number): string[] {
  return tableLines(FACT_COLUMNS, facts, width).slice(1);
}

/** The facts about the work of all runs. @param elapsedMs so far, to say how fast they are */
function workFacts(totals: SimTotals, elapsedMs?: number): Fact[] {
  const { operations, ok, failed, unknown, kills, powerLosses, dots, burnt } = totals;
  const share = (count: number): string => `${(totals.shareOf(count) * 100).toFixed(1)} %`;
  const perMs = (count: number): number => count / Math.max(1, elapsedMs ?? 0);
  const [times, perSecond] =
    elapsedMs === undefined
      ? ["", ""]
      : [
          `, ${perMs(totals.virtualMs).toFixed(1)} times real time`,
          `, ${countText(Math.round(1000 * perMs(totals.events)))} a second`,
        ];
  return [
    ["virtual time", formatSpanMs(totals.virtualMs) + times],
    [
      "operations",
      `${countText(operations)}: ok ${share(ok)}, failed ${share(failed)}, unknown ${share(unknown)}`,
    ],
    ["versions", `${countText(dots)} given out, ${countText(burnt)} were on lost disks only`],
    ["recoveries", `${countText(kills)} after kills, ${countText(powerLosses)} after power losses`],
    ["events", countText(totals.events) + perSecond],
  ];
}

const BAR_PLACES = 40;
/** The columns for the figure beside a bar. */
const FIGURE_PLACES = 8;

/**
 * The live display, which is redrawn continuously.
 *
 *   hutch sim  seeds from 42 on  2 processes
 *   ██████████████▌                       36.0 %
 *   runs          18 of 50, 0 broken
 *   ...
 *
 * @param rows the available lines; the coverage table is shortened to fit
 */
export function momentLines(moment: Moment, width: number, rows: number): string[] {
  const { request, totals } = moment;
  const head = [
    styled("bold", cutTo(`hutch sim  ${askedFor(request)}`, width)),
    shareBar(doneShare(moment), Math.max(1, Math.min(BAR_PLACES, width - FIGURE_PLACES))).trimEnd(),
    ...factLines(factsNow(moment), width),
    "",
  ];
  const coverage = coverageLines(totals, request.kinds, width);
  const room = rows - head.length;
  if (coverage.length <= room) return [...head, ...coverage];
  const shown = coverage.slice(0, Math.max(0, room - 1));
  const rest = `… ${coverage.length - shown.length} more lines on a taller terminal`;
  return [...head, ...shown, cutTo(rest, width)].slice(0, rows);
}

/** One line where there is no terminal. */
export function momentLine(moment: Moment): string {
  const { runs, broken, operations, virtualMs } = moment.totals;
  const share = (moment.totals.shareOf(moment.totals.ok) * 100).toFixed(1);
  return [
    `${formatSpanMs(moment.elapsedMs)}: ${countText(runs)} runs, ${broken.length} broken`,
    `${formatSpanMs(virtualMs)} of virtual time`,
    `${countText(operations)} operations, ${share} % ok`,
    ...doingNow(moment),
  ].join(", ");
}

function doingNow({ lanes, nowMs }: Moment): string[] {
  return lanes.map(
    ({ name, sinceMs, doing }) =>
      `${name} for ${formatSpanMs(nowMs - sinceMs)}${doing === "" ? "" : ` (${doing})`}`,
  );
}

export function askedFor({ source, jobs }: SimRequest): string {
  if ("plan" in source) return `the plan ${source.path}`;
  const { first, count } = source;
  if (count === 1) return `seed ${first}`;
  const seeds =
    count === Infinity ? `seeds from ${first} on` : `seeds ${first} to ${first + count - 1}`;
  return `${seeds}, ${counted(jobs, "process", "processes")}`;
}

function doneShare({ request: { source }, totals, elapsedMs }: Moment): number {
  return Math.max(totals.runs / source.count, elapsedMs / source.forMs);
}

function factsNow(moment: Moment): Fact[] {
  const { totals, elapsedMs } = moment;
  const { count, forMs } = moment.request.source;
  const of = count === Infinity ? "" : ` of ${countText(count)}`;
  const limit = forMs === Infinity ? "" : ` of ${formatSpanMs(forMs)}`;
  const newest = totals.broken.slice(-NAMED_MAX).toReversed();
  const names = newest.length === 0 ? "" : `: ${newest.map(({ name }) => name).join(", ")}`;
  return [
    ["runs", `${countText(totals.runs)}${of}, ${totals.broken.length} broken${names}`],
    ["real time", `${formatSpanMs(elapsedMs)}${limit}`],
    ...workFacts(totals, elapsedMs),
    ["now", doingNow(moment).join(", ")],
  ];
}
