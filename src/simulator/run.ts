/**
 * One run of a plan: a cluster, workloads, changes and faults. Then the faults heal, the cluster quiesces, and the
 * run is checked from outside by each workload, and from inside by the contents of the disks.
 *
 *   form -> buckets -> workloads, changes, faults -> heal -> rest, replicas and trees equal, nothing dead left -> each
 *     workload's check -> idle and lean nodes -> a faulty host, a cut-off host, full disks, or one death after another
 *
 * A run reports violations and never throws for them. A cluster that does not quiesce, a node that exits by itself and
 * a forbidden response are violations like any other.
 */
import { messageOf } from "../base/errors.ts";
import { History, type Violation } from "../checkers/history.ts";
import { checkAlwaysDown } from "./always-down.ts";
import { checkConverged, checkIdle, checkLean, checkWhole } from "./at-rest.ts";
import { BrokenRun } from "./broken-run.ts";
import type { SimCluster } from "./cluster.ts";
import { checkCutOffHost } from "./cut-off-host.ts";
import { checkBesideFaultyHost } from "./faulty-host.ts";
import { workloadsOf } from "./features/features.ts";
import { Stage } from "./features/stage.ts";
import type { WorkloadRun } from "./features/workload-run.ts";
import { checkFullDisks } from "./full-disks.ts";
import type { Plan } from "./plan.ts";
import { checkRecovered } from "./recovery.ts";
import { storyOf } from "./run-parts.ts";
import type { Troubles } from "./troubles.ts";
import type { Figures, Verdict } from "./verdict.ts";

export interface RunOptions {
  /** Lines of the logs that come with a violation. Default 30. */
  readonly words?: number;
  /** The cluster key that encrypts traffic between nodes. A plan is valid with and without one. */
  readonly key?: Uint8Array;
  /**
   * Lets the run's time pass, acts on the cluster meanwhile, and records its faults in `troubles`. The clients stop
   * when it returns, or after the plan's duration.
   */
  readonly script?: (cluster: SimCluster, troubles: Troubles) => void;
}

/** Longer than any round of a client. */
const CLIENTS_END_MS = 90_000;
const CHANGES_END_MS = 120_000;

export function runPlan(plan: Plan, options: RunOptions = {}): Verdict {
  return new Run(plan, options).run();
}

class Run {
  readonly #stage: Stage;
  readonly #workloads: readonly WorkloadRun[];
  readonly #script: RunOptions["script"];
  readonly #violations: Violation[] = [];

  constructor(plan: Plan, { script, ...options }: RunOptions) {
    this.#script = script;
    this.#stage = new Stage(plan, options, script !== undefined);
    this.#workloads = workloadsOf(this.#stage);
  }

  run(): Verdict {
    try {
      this.#live();
      this.#judge();
    } catch (thrown) {
      const isBroken = thrown instanceof BrokenRun;
      const invariant = isBroken ? thrown.what : "no surprises";
      const message = isBroken ? thrown.how : messageOf(thrown);
      this.#violations.push({ invariant, message, key: "" });
    }
    return this.#verdict();
  }

  #live(): void {
    const [stage, workloads] = [this.#stage, this.#workloads];
    const { cluster, plan, nemesis, changes, troubles } = stage;
    cluster.form();
    stage.makeBuckets(workloads.flatMap(({ buckets }) => buckets));
    for (const workload of workloads) workload.setUp?.();
    nemesis.schedule(plan.faults);
    const clients = Promise.all(workloads.map((workload) => workload.run()));
    const changed = changes.run(plan.changes);
    if (this.#script === undefined) cluster.world.run(plan.durationMs);
    else this.#script(cluster, troubles);
    stage.isOver = true;
    changes.end();
    nemesis.end();
    cluster.world.runUntil(clients, CLIENTS_END_MS);
    cluster.heal();
    let isChanged = false;
    void Promise.allSettled([changed]).then(() => (isChanged = true));
    cluster.waitFor("the last change ends", () => isChanged, CHANGES_END_MS);
    // Throws the error of a change that has failed.
    cluster.world.runUntil(changed);
    troubles.bringAllBack();
    cluster.quiesce();
    for (const workload of workloads) workload.atRest?.();
    this.#violations.push(...checkConverged(cluster));
  }

  #judge(): void {
    const { cluster, changes } = this.#stage;
    const violations = this.#violations;
    violations.push(...checkWhole(cluster, changes));
    for (const workload of this.#workloads) workload.check();
    violations.push(...checkRecovered(cluster), ...checkIdle(cluster), ...checkLean(cluster));
    if (this.#allViolations.length === 0) violations.push(...this.#lastPart());
    if (cluster.isFailed) throw cluster.broken("a node ended", cluster.failures.join("; "));
  }

  /** Each of these leaves the cluster faulty, so a run has only one. */
  #lastPart(): Violation[] {
    const { cluster, plan } = this.#stage;
    const { faultyHost, cutOffHost, fullDisks, alwaysDown } = plan;
    if (alwaysDown !== undefined) return checkAlwaysDown(cluster, alwaysDown);
    if (fullDisks !== undefined) return checkFullDisks(cluster, fullDisks);
    if (cutOffHost !== undefined) return checkCutOffHost(cluster, [cutOffHost]);
    return faultyHost === undefined ? [] : checkBesideFaultyHost(cluster, faultyHost);
  }

  get #allViolations(): Violation[] {
    return [...this.#workloads.flatMap(({ findings }) => findings.violations), ...this.#violations];
  }

  #verdict(): Verdict {
    const { plan, cluster, troubles } = this.#stage;
    const violations = this.#allViolations;
    const history = this.#workloads.find((own) => own.history)?.history ?? new History();
    return {
      plan,
      violations,
      figures: this.#figures(),
      features: this.#judgedCounts(),
      faults: Object.fromEntries(troubles.counts),
      coverage: Object.fromEntries(troubles.coverage),
      told: troubles.told,
      story: violations.length === 0 ? "" : storyOf(violations, history, cluster.lastWords()),
      trace: cluster.world.scheduler.trace.digest(),
    };
  }

  #judgedCounts(): Verdict["features"] {
    const counts: Record<string, number> = {};
    for (const { feature, judgedCount } of this.#workloads.map(({ findings }) => findings))
      if (feature !== undefined) counts[feature] = (counts[feature] ?? 0) + judgedCount;
    return counts;
  }

  #figures(): Figures {
    const { cluster, book } = this.#stage;
    const sum = (countOf: (workload: WorkloadRun) => number): number =>
      this.#workloads.reduce((total, workload) => total + countOf(workload), 0);
    const [ok = 0, failed = 0, unknown = 0] = (["ok", "fail", "info"] as const).map((outcome) =>
      sum(({ findings }) => findings.outcomes[outcome]),
    );
    return {
      operations: ok + failed + unknown,
      ok,
      failed,
      unknown,
      dots: book.count,
      burnt: sum(({ findings }) => findings.burntCount),
      scans: sum(({ findings }) => findings.scanCount),
      recoveries: { ...cluster.recoveries },
      virtualMs: Math.round(cluster.nowMs),
      events: cluster.world.scheduler.trace.eventCount,
    };
  }
}
