/** The headline's open loops between three zones, of which one loses packets. Each round is one run of `bench network`. */
import { join } from "node:path";
import type { Plan } from "../network/plan.ts";
import { runOnBadNetwork } from "../network/run.ts";
import { CHECKOUT } from "../support/clusters.ts";
import type { Driver } from "../support/driver.ts";
import type { Measured, RowResult } from "./results.ts";

/** One stall of a few hundred milliseconds decides the p99 of a run. */
const RUN_COUNT = 3;
const ONSET_SECONDS = 10;
const QUICK_WARMUP_CALLS = 100;

interface LatencyRow {
  readonly name: string;
  readonly what: string;
  readonly etcd: Plan["store"];
}

export const LATENCY_ROWS: readonly LatencyRow[] = [
  {
    name: "loss-leader",
    what: "p99 write, 5 % packet loss at one node (etcd's leader)",
    etcd: "etcd",
  },
  {
    name: "loss-follower",
    what: "p99 write, 5 % packet loss at one node (a follower)",
    etcd: "etcd-follower",
  },
];

export class Latencies {
  readonly #driver: Driver;
  readonly #executable: string;
  /** hutch has no leader, so its runs serve both rows. */
  #ofHutch: Measured | undefined;

  constructor(driver: Driver, executable: string) {
    this.#driver = driver;
    this.#executable = executable;
  }

  async measure({ name, what, etcd }: LatencyRow): Promise<RowResult> {
    const hutch = (this.#ofHutch ??= await this.#rounds("hutch"));
    return { name, what, unit: "ms", hutch, etcd: await this.#rounds(etcd) };
  }

  async #rounds(store: Plan["store"]): Promise<Measured> {
    const runs: Measured[] = [];
    while (runs.length < Math.min(RUN_COUNT, this.#driver.roundCount))
      runs.push(await this.#run(store));
    return {
      figures: runs.flatMap(({ figures }) => figures),
      calls: runs.reduce((sum, { calls }) => sum + calls, 0),
      failed: runs.reduce((sum, { failed }) => sum + failed, 0),
    };
  }

  async #run(store: Plan["store"]): Promise<Measured> {
    const isQuick = this.#driver.flag("quick");
    const { kinds, violations } = await runOnBadNetwork({
      store,
      fault: "loss5",
      isEtcdSecure: true,
      checkouts: [],
      executable: this.#executable,
      kinds: ["get", "put"],
      nodeCount: 3,
      roundTripMs: 2,
      ratePerSecond: 100,
      healthySeconds: 0,
      onsetSeconds: isQuick ? 0 : ONSET_SECONDS,
      settledSeconds: 2 * this.#driver.roundCount * this.#driver.seconds,
      ...(isQuick && { warmupCalls: QUICK_WARMUP_CALLS }),
      logDirectory: join(CHECKOUT, ".hutch", "headline", store),
    });
    if (violations.length > 0) throw new Error(`${store}: ${violations.join("; ")}`);
    const { calls, failures, p99Ms } = kinds["put"]!.settled!;
    const failed = Object.values(failures).reduce((sum, count) => sum + count, 0);
    // Failures under the fault are a result, which the README states.
    if (failed === calls) throw new Error(`${store} failed calls: ${JSON.stringify(failures)}`);
    return { figures: [Number(p99Ms.toFixed(2))], calls, failed };
  }
}
