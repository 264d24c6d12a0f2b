/**
 * A process of this program that does one run of `hutch sim` after the other; started with the
 * first, started anew when it has died or done many.
 *
 * A process that dies, or is silent for too long, fails its run: a fault that kills a node's whole
 * process is a defect like any other.
 */

import { HelperProcess } from "../console/self.ts";
import { failedReport, type SimJob, type SimNews, type SimReport } from "./sim-protocol.ts";

/** A new process has an empty heap. */
const RUNS_PER_PROCESS_MAX = 200;
/** A run takes a second. Even a long one ends within this time, or reports progress while it shrinks. */
const SILENCE_MS_MAX = 15 * 60_000;

/** The current activity of one lane, for the display. */
export interface LaneState {
  readonly name: string;
  readonly sinceMs: number;
  /** "" while it runs the plan. */
  readonly doing: string;
}

export class SimLane {
  /** `undefined` between two runs. */
  state: LaneState | undefined;
  #process: HelperProcess<SimJob, SimNews> | undefined;
  #runs = 0;
  /** A broken run: it is being shrunk, or its process has died of it. */
  #found: SimReport | undefined;
  #settle: (report: SimReport | undefined) => void = () => undefined;
  #silence: Timer | undefined;

  /** Settles with the report; with `undefined` where it was closed before there was one. One at a time. */
  run(job: SimJob): Promise<SimReport | undefined> {
    if (this.#runs >= RUNS_PER_PROCESS_MAX) this.close();
    this.#found = undefined;
    this.state = { name: job.name, sinceMs: performance.now(), doing: "" };
    const { promise, resolve } = Promise.withResolvers<SimReport | undefined>();
    this.#settle = (report) => {
      clearTimeout(this.#silence);
      this.#settle = () => undefined;
      this.state = undefined;
      resolve(report);
    };
    this.#runs++;
    this.#listen();
    this.#process ??= new HelperProcess(
      "sim",
      (news) => this.#hear(news),
      (how) => this.#bury(`the process of the run ${how}`),
    );
    this.#process.send(job);
    return promise;
  }

  /** Ends the process, also in the middle of a run or of shrinking. */
  close(): void {
    this.#process?.close();
    this.#process = undefined;
    this.#runs = 0;
    this.#settle(this.#found);
  }

  #listen(): void {
    clearTimeout(this.#silence);
    const why = `the process of the run said nothing for ${SILENCE_MS_MAX / 60_000} minutes`;
    this.#silence = setTimeout(() => this.#bury(why), SILENCE_MS_MAX);
  }

  #hear(news: SimNews): void {
    if (this.state === undefined) return;
    this.#listen();
    if (news.type === "broken") this.#found = news.report;
    else if (news.type === "done") this.#settle(news.report);
    else {
      const { steps, faults, changes } = news.sizes;
      const doing = `shrinking: ${steps} steps, ${faults} faults, ${changes} changes after ${news.runs} runs`;
      this.state = { ...this.state, doing };
    }
  }

  #bury(why: string): void {
    if (this.state !== undefined) this.#found ??= failedReport(this.state.name, why);
    this.close();
  }
}
