/** The headline's open loops between three zones. Each figure is one run of `bench network`. */
import { join } from "node:path";
import type { Plan } from "../network/plan.ts";
import { runOnBadNetwork } from "../network/run.ts";
import { CHECKOUT } from "../support/clusters.ts";
import type { Driver } from "../support/driver.ts";
import type { Measured, RowResult } from "./results.ts";

const ONSET_SECONDS = 10;
const QUICK_WARMUP_CALLS = 100;

interface LatencyRow {
  readonly name: string;
  readonly what: string;
  readonly fault: "none" | "loss5";
  readonly etcd: Plan["store"];
}

export const LATENCY_ROWS: readonly LatencyRow[] = [
  { name: "zones", what: "median write, zones 2 ms apart", fault: "none", etcd: "etcd" },
  {
    name: "loss-leader",
    what: "p99 write, 5 % packet loss at one node (etcd's leader)",
    fault: "loss5",
    etcd: "etcd",
  },
  {
    name: "loss-follower",
    what: "p99 write, 5 % packet loss at one node (a follower)",
    fault: "loss5",
    etcd: "etcd-follower",
  },
];

export class Latencies {
  readonly #driver: Driver;
  /** hutch has no leader, so one run serves all rows of a fault. */
  readonly #ofHutch = new Map<string, Measured>();

  constructor(driver: Driver) {
    this.#driver = driver;
  }

  async measure({ name, what, fault, etcd }: LatencyRow): Promise<RowResult> {
    const hutch = this.#ofHutch.get(fault) ?? (await this.#run("hutch", fault));
    this.#ofHutch.set(fault, hutch);
    return { name, what, unit: "ms", hutch, etcd: await this.#run(etcd, fault) };
  }

  async #run(store: Plan["store"], fault: LatencyRow["fault"]): Promise<Measured> {
    const seconds = this.#driver.roundCount * this.#driver.seconds;
    const [isHealthy, isQuick] = [fault === "none", this.#driver.flag("quick")];
    const { kinds, violations } = await runOnBadNetwork({
      store,
      fault,
      isEtcdSecure: true,
      checkouts: [],
      kinds: ["get", "put"],
      nodeCount: 3,
      roundTripMs: 2,
      ratePerSecond: 100,
      healthySeconds: isHealthy ? seconds : 0,
      onsetSeconds: isHealthy || isQuick ? 0 : ONSET_SECONDS,
      settledSeconds: isHealthy ? 0 : 2 * seconds,
      ...(isQuick && { warmupCalls: QUICK_WARMUP_CALLS }),
      logDirectory: join(CHECKOUT, ".hutch", "headline", `${fault}-${store}`),
    });
    if (violations.length > 0) throw new Error(`${store}: ${violations.join("; ")}`);
    const { calls, failures, medianMs, p99Ms } = kinds["put"]![isHealthy ? "healthy" : "settled"]!;
    const failed = Object.values(failures).reduce((sum, count) => sum + count, 0);
    // Failures under the fault are a result, which the README states.
    if (failed === calls || (isHealthy && failed > 0))
      throw new Error(`${store} failed calls: ${JSON.stringify(failures)}`);
    return { figures: [Number((isHealthy ? medianMs : p99Ms).toFixed(2))], calls, failed };
  }
}
