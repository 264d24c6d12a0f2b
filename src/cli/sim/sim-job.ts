/**
 * One run of `hutch sim`: draw the plan or take it, run it, shrink it where it is broken, save the
 * plan that reproduces it.
 *
 * A plan is saved before anything else is tried with it: it is still there when the shrinking is
 * stopped.
 */

import { messageOf } from "../../base/errors.ts";
import type { Plan } from "../../simulator/plan.ts";
import { type ShrinkStep, type Shrunk as Smaller, shrink } from "../../simulator/shrink.ts";
import { sizesOf, tellPlan } from "../../simulator/tell-plan.ts";
import type { Verdict } from "../../simulator/verdict.ts";
import {
  type SimJob,
  type SimNews,
  type SimReport,
  type Told,
  failedReport,
} from "./sim-protocol.ts";
import { PLAN_FILES, type Saved, savePlan } from "./saved-plans.ts";
import "../../bun/native-kernels.ts";
import { SimCrash } from "../../simulated-world/crash.ts";
import { runPlan } from "../../simulator/run.ts";
import { serveOrders } from "../console/self.ts";

/** Runs that shrinking may take; a run takes half a second, and less the smaller it is. */
export const SHRINK_RUNS_MAX = 1000;
const SHRINK_MS_MAX = 10 * 60_000;

/** The simulator, as far as a run needs it. */
const LABORATORY = {
  ...PLAN_FILES,
  run: runPlan,
  shrink,
  nowMs: () => performance.now(),
};
export type Laboratory = typeof LABORATORY;

/** @param tell receives a failed run before it is shrunk, and the progress of shrinking */
export function doJob(
  job: SimJob,
  laboratory: Laboratory,
  tell: (news: SimNews) => void = () => undefined,
): SimReport {
  const { name, source } = job;
  const given = "path" in source ? source.path : "";
  try {
    const plan = "plan" in source ? source.plan : laboratory.draw(source.seed, source.draw);
    let saved: Saved = { path: given, problems: [] };
    if (given === "" && job.isSaved) saved = savePlan(job, plan, "", laboratory);
    const verdict = laboratory.run(plan, { words: job.words });
    const report = { name, verdict: told(verdict), sizes: sizesOf(plan), plan: [] };
    if (verdict.violations.length === 0) return { ...report, path: saved.path };
    if (saved.path === "") saved = savePlan(job, plan, "", laboratory);
    const broken = { ...report, plan: [...tellPlan(plan), ...saved.problems], path: saved.path };
    if (!job.isShrunk) return broken;
    tell({ type: "broken", report: broken });
    return shrunk(job, { plan, verdict, runs: 0 }, broken, laboratory, tell);
  } catch (thrown) {
    return failedReport(name, messageOf(thrown), given);
  }
}

/** When this is stopped, the smallest plan so far is in its file. */
function shrunk(
  job: SimJob,
  first: Smaller,
  broken: SimReport,
  laboratory: Laboratory,
  tell: (news: SimNews) => void,
): SimReport {
  const deadlineMs = laboratory.nowMs() + SHRINK_MS_MAX;
  let last = first.verdict;
  let report = broken;
  const run = (candidate: Plan): Verdict => {
    if (laboratory.nowMs() > deadlineMs) throw new TimeIsUp();
    last = laboratory.run(candidate, { words: job.words });
    return last;
  };
  const onStep = ({ runs, isKept, plan }: ShrinkStep): void => {
    if (isKept) {
      report = withSmaller(job, { plan, verdict: last, runs }, broken, laboratory);
      tell({ type: "broken", report });
    }
    tell({ type: "shrinking", runs, sizes: sizesOf(plan) });
  };
  try {
    laboratory.shrink(first.plan, first.verdict, run, { runsMax: SHRINK_RUNS_MAX, onStep });
  } catch (thrown) {
    if (!(thrown instanceof TimeIsUp)) throw thrown;
  }
  return report;
}

/** The search is left in the middle. */
class TimeIsUp extends Error {}

function withSmaller(
  job: SimJob,
  { plan, verdict, runs }: Smaller,
  broken: SimReport,
  laboratory: Laboratory,
): SimReport {
  const { path, problems } = savePlan(job, plan, "-shrunk", laboratory);
  return {
    ...broken,
    path: path === "" ? broken.path : path,
    shrunk: {
      verdict: told(verdict),
      sizes: sizesOf(plan),
      plan: [...tellPlan(plan), ...problems],
      runs,
    },
  };
}

function told({ plan: _, ...verdict }: Verdict): Told {
  return verdict;
}

/** A run keeps the loop busy from its beginning to its end, so it has a process of its own. */
export function serveJobs(): void {
  const rejections: unknown[] = [];
  process.on("unhandledRejection", (reason) => {
    // A simulated process may die in the middle of work that is not awaited.
    if (!(reason instanceof SimCrash)) rejections.push(reason);
  });
  serveOrders<SimJob, SimNews>((job, tell) => {
    const report = doJob(job, LABORATORY, tell);
    // The runtime reports them after this turn; later they would count against another run, or
    // none.
    setImmediate(() =>
      tell({ type: "done", report: withRejections(report, rejections.splice(0)) }),
    );
  });
}

/** A real node ends with the first unhandled rejection. */
function withRejections(report: SimReport, rejections: readonly unknown[]): SimReport {
  if (rejections.length === 0 || report.verdict.violations.length > 0) return report;
  const [first] = rejections;
  const where = first instanceof Error ? `\n${first.stack}` : "";
  const what = `unhandled promise rejection: ${messageOf(first)}${where}`;
  return failedReport(report.name, what, report.path);
}
