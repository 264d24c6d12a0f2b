/** The measurements that the processes of `hutch bench` report for an interval, and their totals. */

import { Outcomes, type Tally } from "../../load/tally.ts";
import { KINDS, type Kind } from "../../load/workload.ts";

/** One interval of one process, as plain data. */
export interface BenchFigures {
  readonly ms: number;
  readonly latencies: Readonly<Record<Kind, readonly number[]>>;
  readonly problems: readonly (readonly [name: string, count: number])[];
  /** The CPU use of the process, in cores. */
  readonly cores: number;
}

export type BenchPhase = "load" | "run";

export type BenchNews =
  | { readonly type: "figures"; readonly figures: BenchFigures }
  /** `overdue`: operations of an open loop that were due and never sent. `keyMax`: the highest key used. */
  | { readonly type: "over"; readonly overdue: number; readonly keyMax: number }
  | { readonly type: "failed"; readonly detail: string };

export function figuresOf(tally: Tally): BenchFigures {
  const latencies = Object.fromEntries(
    KINDS.map((kind) => [kind, tally.latencies[kind].packed()]),
  ) as unknown as BenchFigures["latencies"]; // every kind is there
  const ms = tally.endedMs - tally.startedMs;
  return { ms, latencies, problems: [...tally.problems], cores: tally.generatorCores };
}

/** Sums the reports of the processes. */
export class BenchTotals extends Outcomes {
  /** Measured time of each process. */
  readonly #ms = new Map<number, number>();
  readonly #cpuMs = new Map<number, number>();
  overdue = 0;

  /** @param index identifies the reporting process */
  add(index: number, { ms, latencies, problems, cores }: BenchFigures): void {
    for (const kind of KINDS) this.latencies[kind].addPacked(latencies[kind]);
    for (const [name, count] of problems) this.problem(name, count);
    this.#ms.set(index, (this.#ms.get(index) ?? 0) + ms);
    this.#cpuMs.set(index, (this.#cpuMs.get(index) ?? 0) + ms * cores);
  }

  /** The longest measured time of any process, since all of them measure concurrently. */
  get seconds(): number {
    return Math.max(0, ...this.#ms.values()) / 1000;
  }

  /** Successful operations per second. */
  get rate(): number {
    return this.seconds === 0 ? 0 : this.succeeded / this.seconds;
  }

  /** The CPU use of the busiest process, in cores. */
  get busiestCore(): number {
    return Math.max(
      0,
      ...[...this.#cpuMs].map(([index, cpuMs]) => cpuMs / Math.max(1, this.#ms.get(index) ?? 0)),
    );
  }
}
