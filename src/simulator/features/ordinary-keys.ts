/** The plan's clients of ordinary keys and its scans. Their history is checked from outside, and against the disks. */
import { type HeldHints, type Waited, checkHintBytes } from "../../checkers/calm.ts";
import { History } from "../../checkers/history.ts";
import { ClientRun } from "../clients.ts";
import { DisksWatch, spaced } from "../disks-watch.ts";
import type { PlannedBucket, PlannedClient } from "../plan.ts";
import { readAll } from "../run-parts.ts";
import { Scanning } from "../scanning.ts";
import { judgeHistory } from "./judge-history.ts";
import type { Stage } from "./stage.ts";
import { Findings, type WorkloadRun } from "./workload-run.ts";

const LOOK_AT_HINTS_EVERY_MS = 500;

export class OrdinaryKeys implements WorkloadRun {
  readonly buckets: readonly PlannedBucket[];
  readonly findings = new Findings("keys");
  readonly history = new History();
  readonly #stage: Stage;
  readonly #scanning: Scanning;
  readonly #waits: Waited[] = [];
  readonly #watch: DisksWatch;
  #scanned: Promise<unknown> = Promise.resolve();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.buckets = stage.plan.buckets;
    this.#scanning = new Scanning(stage.cluster, () => stage.isOver);
    this.#watch = new DisksWatch(stage.cluster);
  }

  /** A scan may wait for the faults to heal, so only the check waits for it. */
  run(): Promise<unknown> {
    const clients = this.#runClients();
    this.#scanned = this.#scanning.run(this.#stage.plan);
    this.#scanned.catch(() => undefined); // the check throws it
    void this.#watchHints();
    this.#watch.begin();
    return clients;
  }

  /** The looks at the disks end before the last garbage is collected. */
  atRest(): void {
    this.#watch.end();
    this.#scanning.atRest();
  }

  check(): void {
    const { history, findings } = this;
    const scanning = this.#scanning;
    const { plan, cluster, book, changes, troubles, isScripted } = this.#stage;
    cluster.world.runUntil(this.#scanned);
    const { violations, burnt } = judgeHistory({
      ...{ plan, cluster, history, book, changes, troubles, isScripted },
      waits: this.#waits,
      looks: this.#watch.looks,
      finals: readAll(cluster, history),
      scans: scanning.whole,
      pages: scanning.pages,
    });
    findings.burntCount = burnt;
    findings.scanCount = scanning.whole.length;
    findings.violations.push(...violations);
    for (const { outcome } of history.operations) findings.outcomes[outcome]++;
    findings.judgedCount = findings.outcomes.ok + scanning.whole.length;
  }

  #runClients(): Promise<unknown> {
    const { cluster, plan, changes, troubles, isScripted } = this.#stage;
    // Without faults, clients use only nodes that report ready, and no request may fail.
    const isCalm =
      plan.faults.length === 0 &&
      !isScripted &&
      plan.changes.every(({ outage }) => outage === undefined);
    const isReady = (i: number): boolean => cluster.isStarted(i) && cluster.isServing(i);
    const common = {
      world: cluster,
      history: this.history,
      buckets: plan.buckets,
      untilMs: cluster.nowMs + plan.durationMs,
      isOver: (): boolean => this.#stage.isOver,
      waits: this.#waits,
      targets: (): readonly number[] =>
        cluster.present.filter((i) => !changes.leaving.has(i) && (!isCalm || isReady(i))),
      wasDisturbed: (node: number, sinceMs: number): boolean =>
        troubles.wasDisturbed(node, sinceMs),
    };
    const clients = plan.clients.map((own) => withLevelsFor(plan.nodes, own));
    return Promise.all(clients.map((own) => new ClientRun({ ...common, plan: own }).run()));
  }

  async #watchHints(): Promise<void> {
    const { cluster, plan } = this.#stage;
    const endMs = cluster.nowMs + plan.durationMs;
    for (let round = 0; cluster.nowMs < endMs && !this.#stage.isOver; round++) {
      await cluster.sleep(spaced(LOOK_AT_HINTS_EVERY_MS, plan.nodes));
      const index = cluster.present[round % cluster.present.length]!;
      const heard = await cluster.send(index, "/v1/admin/hints");
      if (typeof heard === "string" || heard.status !== 200) continue;
      const { targets } = JSON.parse(heard.text) as { targets: HeldHints[] };
      // Each target's sum is over all holders.
      const bytesMax = cluster.config.hintBytesMax * cluster.names.length;
      this.findings.violations.push(...checkHintBytes(cluster.names[index]!, targets, bytesMax));
    }
  }
}

/** A key has at most one replica on each node, and a node rejects a level that asks for more. */
function withLevelsFor(nodes: number, client: PlannedClient): PlannedClient {
  const lowered = (count: string): string => `${Math.min(Number(count), nodes)}`;
  const steps = client.steps.map((step) => ({
    ...step,
    level: step.level.replace(/\d+/g, lowered),
  }));
  return { ...client, steps };
}
