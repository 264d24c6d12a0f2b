/**
 * `hutch sim`: whole clusters in virtual time, from seeds or from a plan, until something breaks or
 * enough has been seen.
 *
 *   on a terminal   a live display, then the verdict
 *   elsewhere       a line for each of a few runs, or now and then, on standard error; the verdict on standard output
 *   --json          a line for each run and one for the verdict, and nothing else
 */
import { readFileSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { AlternateScreen, terminalRows, terminalWidth } from "../console/screen.ts";
import {
  askedFor,
  brokenLine,
  momentLine,
  momentLines,
  type Moment,
  factLines,
  EXIT_BY_OUTCOME,
  endingJson,
  endingLines,
  reportJson,
  reportLine,
  storyLines,
} from "./sim-lines.ts";
import { type SimRequest, readSimRequest } from "./sim-options.ts";
import type { SimReport, SimJob } from "./sim-protocol.ts";
import { kindOption } from "./sim-words.ts";
import { CHANGE_WORDS, FAULT_WORDS, FEATURE_WORDS } from "../../simulator/plan.ts";
import { note, print, styled } from "../console/terminal.ts";
import { withSavedPlan } from "./saved-plans.ts";
import { SimLane } from "./sim-lane.ts";
import { SimTotals } from "./sim-totals.ts";
import { withReason } from "../console/with-reason.ts";
import type { Options } from "../console/option-values.ts";

const DRAW_EVERY_MS = 250;
const TELL_EVERY_MS = 10_000;
/** More runs than this are reported in summary. */
const RUNS_TOLD_MAX = 50;
/** Of a plan or a workload: a plan of an hour with a hundred clients is smaller. */
const FILE_BYTES_MAX = 256 * 1024 * 1024;
/** Random seeds are short enough to be typed. */
const FRESH_SEEDS = 1_000_000_000;

export async function sim(options: Options): Promise<void> {
  if (options["child"] === true) return (await import("./sim-job.ts")).serveJobs();
  if (options["listFaults"] === true) return listKinds(options["json"] === true);
  const request = readSimRequest(options, {
    cores: availableParallelism(),
    freshSeed: () => Math.floor(Math.random() * FRESH_SEEDS),
    readFile,
  });
  const session = new SimSession(request, tellerOf(request));
  const stop = (): void => session.stop();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, stop);
  // Leaves no orphaned run, however this process ends.
  process.on("exit", stop);
  const totals = await session.run();
  process.off("exit", stop);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.off(signal, stop);
  process.exitCode = EXIT_BY_OUTCOME[totals.outcome];
}

function readFile(path: string): string {
  return withReason("usage", `Cannot read "${path}"`, () => {
    if (statSync(path).size <= FILE_BYTES_MAX) return readFileSync(path, "utf8");
    throw new Error("it is larger than 256MiB");
  });
}

async function listKinds(isJson: boolean): Promise<void> {
  const { TRIGGERS } = await import("../../simulator/triggers.ts");
  const named = (words: Readonly<Record<string, string>>): Record<string, string> =>
    Object.fromEntries(Object.entries(words).map(([kind, about]) => [kindOption(kind), about]));
  const triggers = Object.entries(TRIGGERS).map(([name, { what }]) => [name, what] as const);
  const tables = {
    faults: named(FAULT_WORDS),
    changes: named(CHANGE_WORDS),
    features: FEATURE_WORDS,
    triggers: Object.fromEntries(triggers),
  };
  const titles = {
    faults: "--faults",
    changes: "--changes",
    features: "--features",
    triggers: "what a fault of a plan may wait for, for the n-th time",
  };
  if (isJson) return print(JSON.stringify(tables, null, 2));
  for (const [name, words] of Object.entries(tables)) {
    print(styled("bold", titles[name as keyof typeof titles])); // both have the same names
    for (const line of factLines(Object.entries(words), terminalWidth() - 2)) print(`  ${line}`);
  }
}

function tellerOf({ isJson }: SimRequest): SimTeller {
  if (isJson) return JSON_TELLER;
  return process.stdout.isTTY === true ? new ScreenTeller() : new PlainTeller();
}

const JSON_TELLER: SimTeller = {
  began: () => undefined,
  reported: (report, { isTraced }) => print(JSON.stringify(reportJson(report, isTraced))),
  ended: (moment) => print(JSON.stringify(endingJson(moment))),
};

/** Reports each run when it ends. A broken run is named at once, and told in full with the verdict. */
class PlainTeller implements SimTeller {
  #timer: Timer | undefined;

  began(session: SimSession): void {
    note(`hutch sim: ${askedFor(session.moment().request)}`);
    this.#timer = setInterval(() => note(momentLine(session.moment())), TELL_EVERY_MS);
  }

  reported(report: SimReport, request: SimRequest): void {
    tellRun(report, request);
    if (report.verdict.violations.length > 0 && request.source.count > 1) note(brokenLine(report));
  }

  ended(moment: Moment): void {
    clearInterval(this.#timer);
    for (const line of endingLines(moment, terminalWidth())) print(line);
  }
}

/** A single run is reported in full, and a few runs with one line each. */
function tellRun(report: SimReport, { source: { count }, isTraced }: SimRequest): void {
  const isBroken = report.verdict.violations.length > 0;
  if ((isTraced || count === 1) && !isBroken)
    for (const line of [...storyLines(report, isTraced), ""]) print(line);
  if (isTraced || count <= RUNS_TOLD_MAX) print(reportLine(report));
}

class ScreenTeller implements SimTeller {
  readonly #reports: SimReport[] = [];
  #screen: AlternateScreen | undefined;
  #timer: Timer | undefined;

  began(session: SimSession): void {
    const screen = new AlternateScreen();
    const draw = (): void =>
      screen.draw(momentLines(session.moment(), terminalWidth(), terminalRows()));
    this.#screen = screen;
    // However this process ends, the person gets the screen back.
    process.on("exit", () => screen.close(false));
    this.#timer = setInterval(draw, DRAW_EVERY_MS);
    draw();
  }

  reported(report: SimReport): void {
    if (this.#reports.length < RUNS_TOLD_MAX) this.#reports.push(report);
  }

  ended(moment: Moment): void {
    clearInterval(this.#timer);
    this.#screen?.close(false);
    for (const report of this.#reports) tellRun(report, moment.request);
    for (const line of endingLines(moment, terminalWidth())) print(line);
  }
}

export interface SimTeller {
  began(session: SimSession): void;
  reported(report: SimReport, request: SimRequest): void;
  ended(moment: Moment): void;
}

export type Lane = Pick<SimLane, "run" | "close" | "state">;

/**
 * The runs: some lanes take one after the other until there is none left, the time is up, one is
 * broken, or a person has seen enough.
 *
 * The reporter is notified of each run, and polls the progress when it needs it. At the end of the
 * time, and after a broken run, the runs that are under way are waited for; on Ctrl-C they are not,
 * and count for nothing.
 */
export class SimSession {
  readonly #request: SimRequest;
  readonly #teller: SimTeller;
  readonly #lanes: readonly Lane[];
  readonly #totals = new SimTotals();
  readonly #startedAtMs = performance.now();
  #taken = 0;
  #isOver = false;
  #isStopped = false;

  constructor(
    request: SimRequest,
    teller: SimTeller,
    createLane: () => Lane = () => new SimLane(),
  ) {
    this.#request = request;
    this.#teller = teller;
    this.#lanes = Array.from({ length: request.jobs }, createLane);
  }

  /** Settles when it is over. */
  async run(): Promise<SimTotals> {
    this.#teller.began(this);
    await Promise.all(this.#lanes.map((lane) => this.#work(lane)));
    this.#teller.ended(this.moment());
    return this.#totals;
  }

  /** Ends the runs that are under way. */
  stop(): void {
    this.#isStopped = true;
    for (const lane of this.#lanes) lane.close();
  }

  moment(): Moment {
    const nowMs = performance.now();
    return {
      request: this.#request,
      totals: this.#totals,
      lanes: this.#lanes.flatMap(({ state }) => (state === undefined ? [] : [state])),
      elapsedMs: nowMs - this.#startedAtMs,
      nowMs,
      isStopped: this.#isStopped,
    };
  }

  async #work(lane: Lane): Promise<void> {
    for (let job = this.#next(); job !== undefined; job = this.#next()) {
      const result = await lane.run(job);
      if (result === undefined) break;
      const report = withSavedPlan(job, result);
      this.#totals.add(report);
      this.#teller.reported(report, this.#request);
      if (report.verdict.violations.length > 0 && !this.#request.keepsGoing) this.#isOver = true;
    }
    lane.close();
  }

  #next(): SimJob | undefined {
    const { source, draw, words, isShrunk, directory, isSaved } = this.#request;
    const common = { words, isShrunk, directory, isSaved };
    const isLate = performance.now() - this.#startedAtMs >= source.forMs;
    if (this.#isOver || this.#isStopped || isLate || this.#taken >= source.count) return undefined;
    const index = this.#taken++;
    if ("plan" in source) return { ...common, name: `plan ${source.path}`, source };
    const seed = String(source.first + index);
    return { ...common, name: `seed ${seed}`, source: { seed, draw } };
  }
}
