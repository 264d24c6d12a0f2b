/** Clients that each write keys of their own, one call after another, as an application writes a session. */
import { Prng } from "../../base/prng.ts";
import { History } from "../../checkers/history.ts";
import { checkSoleWriters, SOLE_WRITER } from "../../checkers/sole-writer.ts";
import { ClientRun, type ClientWorld, type Heard } from "../clients.ts";
import type { PlannedBucket, PlannedFeature } from "../plan.ts";
import { readAll } from "../run-parts.ts";
import { drawSoleWriter } from "../workload.ts";
import type { Stage } from "./stage.ts";
import { Findings, type WorkloadRun } from "./workload-run.ts";

const BUCKET: PlannedBucket = {
  name: "sessions",
  conflicts: "siblings",
  blindPut: "supersede",
  strict: false,
};
const WRITERS = 2;

export class SoleWriters implements WorkloadRun, ClientWorld {
  readonly buckets = [BUCKET];
  readonly findings = new Findings("keys");
  readonly history = new History();
  readonly #stage: Stage;
  readonly #part: PlannedFeature;

  constructor(stage: Stage, part: PlannedFeature) {
    this.#stage = stage;
    this.#part = part;
  }

  get nowMs(): number {
    return this.#stage.cluster.nowMs;
  }

  get names(): readonly string[] {
    return this.#stage.cluster.names;
  }

  get present(): readonly number[] {
    return this.#stage.cluster.present;
  }

  sleep(forMs: number): Promise<void> {
    return this.#stage.cluster.sleep(forMs);
  }

  send(index: number, path: string, init: RequestInit): Promise<Heard> {
    return this.#stage.cluster.send(index, path, init);
  }

  run(): Promise<unknown> {
    const { cluster, plan, changes } = this.#stage;
    const { history, buckets } = this;
    const runs = Array.from({ length: WRITERS }, (_, at) => {
      const name = `${SOLE_WRITER}${at + 1}`;
      const prng = new Prng(`${name}/${this.#part.chance}`);
      return new ClientRun({
        ...{ world: this, history, buckets, waits: [], wasDisturbed: () => false },
        plan: drawSoleWriter(prng, name, plan.durationMs),
        untilMs: cluster.nowMs + plan.durationMs,
        isOver: () => this.#stage.isOver,
        targets: () => cluster.present.filter((index) => !changes.leaving.has(index)),
      }).run();
    });
    return Promise.all(runs);
  }

  check(): void {
    const { history, findings } = this;
    const { cluster, plan, troubles } = this.#stage;
    for (const { outcome } of history.operations) findings.outcomes[outcome]++;
    // A quorum of fewer replicas outlasts no failure.
    if (Math.min(cluster.config.n, plan.nodes) < 3) return;
    findings.judgedCount = readAll(cluster, history).length;
    findings.violations.push(
      ...checkSoleWriters(history, {
        wasWidespread: (fromMs, untilMs) => troubles.wasWidespread(fromMs, untilMs),
      }),
    );
  }
}
