/**
 * One run of a plan: a cluster, clients, changes and faults. Then the faults heal, the cluster quiesces, and the run is
 * checked from outside by its history, and from inside by the contents of the disks.
 *
 *   form -> buckets -> clients, changes, faults -> heal -> rest, replicas and trees equal, nothing dead left -> read
 *     every key at ALL -> judge -> one faulty host, a host that is cut off, or full disks
 *
 * A run reports violations and never throws for them. A cluster that does not quiesce, a node that exits by itself and
 * a forbidden response are violations like any other.
 */
import { messageOf } from "../base/errors.ts";
import { type HeldHints, type Waited, checkHintBytes } from "../checkers/calm.ts";
import { DotBook } from "../checkers/dots.ts";
import { History, type Violation } from "../checkers/history.ts";
import { BrokenRun } from "./broken-run.ts";
import { Changes } from "./changes.ts";
import { COUNT_BUCKETS, Counting } from "./counting.ts";
import { ClientRun } from "./clients.ts";
import { SimCluster } from "./cluster.ts";
import { differencesIn, hasAnythingDead, hasLosses } from "./contents.ts";
import { checkBesideFaultyHost } from "./faulty-host.ts";
import { checkCutOffHost } from "./cut-off-host.ts";
import { checkFullDisks } from "./full-disks.ts";
import { judge } from "./judge.ts";
import { Nemesis } from "./nemesis.ts";
import type { Plan } from "./plan.ts";
import { checkRecovered } from "./recovery.ts";
import { makeBuckets, readAll, storyOf } from "./run-parts.ts";
import type { Troubles } from "./troubles.ts";
import type { Figures, Verdict } from "./verdict.ts";
import { DisksWatch, spaced } from "./disks-watch.ts";
import { drawColdDisks } from "./disks.ts";
import { Scanning } from "./scanning.ts";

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

const LOOK_AT_HINTS_EVERY_MS = 500;
/** Longer than any timeout of a client, and than any request to the operator. */
const CLIENTS_END_MS = 10_000;
const CHANGES_END_MS = 120_000;
const EQUAL_MS_MAX = 60_000;
const CLUSTER_KEY = new Uint8Array(32).fill(1);

export function runPlan(plan: Plan, options: RunOptions = {}): Verdict {
  return new Run(plan, options).run();
}

class Run {
  private readonly plan: Plan;
  private readonly cluster: SimCluster;
  private readonly history = new History();
  private readonly book = new DotBook();
  private readonly nemesis: Nemesis;
  private readonly changes: Changes;
  private readonly waits: Waited[] = [];
  private readonly counting: Counting;
  private readonly scanning: Scanning;
  private readonly watch: DisksWatch;
  private readonly violations: Violation[] = [];
  private readonly script: RunOptions["script"];
  private isOver = false;
  private burnt = 0;

  constructor(plan: Plan, { words, key, script }: RunOptions) {
    this.script = script;
    this.plan = plan;
    this.cluster = new SimCluster(plan.chance, {
      nodes: plan.nodes,
      racks: plan.racks,
      nodesPerHost: plan.nodesPerHost ?? 1,
      ...(plan.hasKey === true && { key: CLUSTER_KEY }),
      flags: plan.knobs,
      ...drawColdDisks(plan.chance),
      ...(words !== undefined && { words }),
      ...(key !== undefined && { key }),
      tap: (record, kind) => this.book.noteRecord(record, `message ${kind}`),
    });
    this.cluster.world.network.distanceMs = plan.distanceMs ?? 0;
    this.counting = new Counting(this.cluster);
    this.scanning = new Scanning(this.cluster, () => this.isOver);
    this.watch = new DisksWatch(this.cluster);
    this.nemesis = new Nemesis(this.cluster, plan);
    this.changes = new Changes(this.cluster, this.nemesis.troubles);
  }

  run(): Verdict {
    try {
      this.live();
      this.judge();
    } catch (thrown) {
      const isBroken = thrown instanceof BrokenRun;
      const invariant = isBroken ? thrown.what : "no surprises";
      this.violations.push({
        invariant,
        message: isBroken ? thrown.how : messageOf(thrown),
        key: "",
      });
    }
    return this.verdict();
  }

  private live(): void {
    const { cluster, plan, nemesis, changes } = this;
    cluster.form();
    const { counters = [] } = plan;
    makeBuckets(cluster, [...plan.buckets, ...(counters.length > 0 ? COUNT_BUCKETS : [])]);
    nemesis.schedule(plan.faults);
    const clients = this.startClients();
    const scanned = Promise.allSettled([this.scanning.run(plan)]);
    const changed = changes.run(plan.changes);
    this.watchHints();
    this.watch.begin();
    if (this.script === undefined) cluster.world.run(plan.durationMs);
    else this.script(cluster, nemesis.troubles);
    this.isOver = true;
    changes.end();
    nemesis.end();
    cluster.world.runUntil(clients, CLIENTS_END_MS);
    this.comeToRest(changed);
    const [scans] = cluster.world.runUntil(scanned);
    if (scans.status === "rejected") throw scans.reason;
  }

  private get isCalm(): boolean {
    return this.plan.faults.length === 0 && this.script === undefined;
  }

  private startClients(): Promise<unknown> {
    const { cluster, history, waits, plan, changes } = this;
    const { troubles } = this.nemesis;
    const untilMs = cluster.nowMs + plan.durationMs;
    // Without faults, clients use only nodes that report ready, and no request may fail.
    const isCalm = this.isCalm && plan.changes.every(({ outage }) => outage === undefined);
    const targets = (): readonly number[] =>
      cluster.present.filter(
        (i) =>
          !changes.leaving.has(i) && (!isCalm || (cluster.isStarted(i) && cluster.isServing(i))),
      );
    const wasDisturbed = (node: number, sinceMs: number): boolean =>
      troubles.wasDisturbed(node, sinceMs);
    const isOver = (): boolean => this.isOver;
    const common = { world: cluster, history, buckets: plan.buckets, untilMs, isOver, waits };
    return Promise.all([
      ...plan.clients.map((own) =>
        new ClientRun({ ...common, plan: own, targets, wasDisturbed }).run(),
      ),
      ...(plan.counters ?? []).map((own) => this.counting.run(own, untilMs)),
    ]);
  }

  private watchHints(): void {
    const { cluster, plan } = this;
    const endMs = cluster.nowMs + plan.durationMs;
    const look = async (): Promise<void> => {
      for (let round = 0; cluster.nowMs < endMs && !this.isOver; round++) {
        await cluster.sleep(spaced(LOOK_AT_HINTS_EVERY_MS, plan.nodes));
        const index = cluster.present[round % cluster.present.length]!;
        const heard = await cluster.send(index, "/v1/admin/hints");
        if (typeof heard === "string" || heard.status !== 200) continue;
        const { targets } = JSON.parse(heard.text) as { targets: HeldHints[] };
        // Each target's sum is over all holders.
        const bytesMax = cluster.config.hintBytesMax * cluster.names.length;
        this.violations.push(...checkHintBytes(cluster.names[index]!, targets, bytesMax));
      }
    };
    void look();
  }

  private comeToRest(changed: Promise<void>): void {
    const { cluster, nemesis } = this;
    cluster.heal();
    let isChanged = false;
    void changed.then(() => (isChanged = true));
    cluster.waitFor("the last change ends", () => isChanged, CHANGES_END_MS);
    nemesis.troubles.bringAllBack();
    cluster.quiesce();
    this.watch.end();
    this.waitForEquality();
  }

  /** Waits for the replicas to converge. If they never do, it reports all known differences. */
  private waitForEquality(): void {
    const { cluster, violations } = this;
    const areEqual = (): boolean =>
      !hasLosses(cluster) &&
      differencesIn(cluster).length === 0 &&
      !hasAnythingDead(cluster, cluster.config.gcDelayMs);
    try {
      cluster.waitFor("all replicas are equal, and no garbage is left", areEqual, EQUAL_MS_MAX);
    } catch (thrown) {
      if (cluster.isFailed) throw thrown;
      const blame = (invariant: string, message: string): void =>
        void violations.push({ invariant, message, key: "" });
      violations.push(...differencesIn(cluster));
      if (hasLosses(cluster)) blame("healing", "damage is not healed");
      if (hasAnythingDead(cluster, cluster.config.gcDelayMs))
        blame("L6", "tombstones or expired values are not garbage-collected");
    }
  }

  private judge(): void {
    const { plan, cluster, history, book, changes, waits, watch, nemesis } = this;
    const finals = readAll(cluster, history);
    const { troubles } = nemesis;
    const found = judge({
      plan,
      cluster,
      history,
      book,
      changes,
      troubles,
      waits,
      looks: watch.looks,
      finals,
      scans: this.scanning.whole,
      pages: this.scanning.pages,
      isScripted: this.script !== undefined,
    });
    this.burnt = found.burnt;
    this.violations.push(...found.violations, ...cluster.world.runUntil(this.counting.check()));
    this.violations.push(...checkRecovered(cluster));
    if (this.violations.length === 0) this.violations.push(...this.lastPart());
    if (cluster.isFailed) throw cluster.broken("a node ended", cluster.failures.join("; "));
  }

  /** Each of these leaves the cluster faulty, so a run has only one. */
  private lastPart(): Violation[] {
    const { faultyHost, cutOffHost, fullDisks } = this.plan;
    if (fullDisks !== undefined) return checkFullDisks(this.cluster, fullDisks);
    if (cutOffHost !== undefined) return checkCutOffHost(this.cluster, cutOffHost);
    return faultyHost === undefined ? [] : checkBesideFaultyHost(this.cluster, faultyHost);
  }

  private verdict(): Verdict {
    const { plan, cluster, violations, history } = this;
    const { troubles } = this.nemesis;
    return {
      plan,
      violations,
      figures: this.figures(),
      faults: Object.fromEntries(troubles.counts),
      coverage: Object.fromEntries(troubles.coverage),
      told: troubles.told,
      story: violations.length === 0 ? "" : storyOf(violations, history, cluster.lastWords()),
      trace: cluster.world.scheduler.trace.digest(),
    };
  }

  private figures(): Figures {
    const { history, cluster, book, burnt } = this;
    const countOf = (outcome: "ok" | "fail" | "info"): number =>
      history.operations.filter((own) => own.outcome === outcome).length;
    return {
      operations: history.operations.length,
      ok: countOf("ok"),
      failed: countOf("fail"),
      unknown: countOf("info"),
      dots: book.count,
      burnt,
      scans: this.scanning.whole.length,
      recoveries: { ...cluster.recoveries },
      virtualMs: Math.round(cluster.nowMs),
      events: cluster.world.scheduler.trace.eventCount,
    };
  }
}
