/** The plan files that `hutch sim` writes. Every broken run has one, or says why it has none. */

import { mkdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { messageOf } from "../../base/errors.ts";
import { drawPlan } from "../../simulator/draw-plan.ts";
import { type Plan, writePlan } from "../../simulator/plan.ts";
import { sizesOf, tellPlan } from "../../simulator/tell-plan.ts";
import type { SimJob, SimReport } from "./sim-protocol.ts";

export const PLAN_FILES = {
  draw: drawPlan,
  /** @throws where the file cannot be written */
  save(path: string, text: string): void {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  },
};
type PlanFiles = typeof PLAN_FILES;

export interface Saved {
  readonly path: string;
  /** The reasons why the plan was not saved. The findings are still reported. */
  readonly problems: readonly string[];
}

export function savePlan(
  { source, directory }: SimJob,
  plan: Plan,
  ending: string,
  files: PlanFiles,
): Saved {
  const stem = "seed" in source ? `seed-${source.seed}` : basename(source.path, ".json");
  const path = join(directory, `${stem}${ending}.json`);
  try {
    files.save(path, writePlan(plan));
    return { path, problems: [] };
  } catch (thrown) {
    return { path: "", problems: [`Cannot save this plan as "${path}": ${messageOf(thrown)}`] };
  }
}

/**
 * Completes the report of a run that came to no verdict: it threw, left a rejection unhandled, hung or ended its
 * process. The plan is drawn again, because that process may be gone.
 */
export function withSavedPlan(
  job: SimJob,
  report: SimReport,
  files: PlanFiles = PLAN_FILES,
): SimReport {
  if (report.verdict.violations.length === 0 || report.path !== "") return report;
  const { source } = job;
  if ("path" in source) return { ...report, path: source.path };
  try {
    const plan = files.draw(source.seed, source.draw);
    const { path, problems } = savePlan(job, plan, "", files);
    return { ...report, path, sizes: sizesOf(plan), plan: [...tellPlan(plan), ...problems] };
  } catch (thrown) {
    return { ...report, plan: [`Cannot draw this plan: ${messageOf(thrown)}`] };
  }
}
