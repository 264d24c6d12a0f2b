/** Keeps nodes dead or cut off while a layout change runs, and checks that the change completes without them. */
import type { Prng } from "../base/prng.ts";
import type { Violation } from "../checkers/history.ts";
import type { SimCluster } from "./cluster.ts";
import type { Outage } from "./plan.ts";
import type { Troubles } from "./troubles.ts";

const LOOK_EVERY_MS = 100;
/** A change that may have to wait for the nodes gets the first limit, and any other the second. */
const WAIT_MS = 8000;
const COMPLETE_MS_MAX = 40_000;

export class Outages {
  /** The outages that have begun. */
  count = 0;
  readonly violations: Violation[] = [];
  private readonly cluster: SimCluster;
  private readonly troubles: Troubles;

  constructor(cluster: SimCluster, troubles: Troubles) {
    this.cluster = cluster;
    this.troubles = troubles;
  }

  /** Runs `change` while the nodes `away` are unavailable, and brings them back. */
  async during(
    outage: Outage,
    away: readonly number[],
    prng: Prng,
    change: () => Promise<void>,
  ): Promise<void> {
    const { cluster, troubles } = this;
    this.count++;
    const names = away.map((index) => cluster.names[index]!);
    troubles.tell(`${names.join(" and ")} ${outage.how}`);
    const end = this.begin(outage, away);
    await cluster.sleep(prng.between(0, 1500));
    const version = this.newestVersion(away);
    const changed = change();
    const endMs = cluster.nowMs + (outage.mustComplete ? COMPLETE_MS_MAX : WAIT_MS);
    while (!this.hasCompleted(version, away) && cluster.nowMs < endMs)
      await cluster.sleep(LOOK_EVERY_MS);
    if (this.hasCompleted(version, away))
      troubles.begins("change completed", `without ${names.join()}`);
    else if (outage.mustComplete) {
      const message = `the layout change did not complete without ${names.join(" and ")}`;
      this.violations.push({ invariant: "passed over", message, key: "" });
    }
    await cluster.sleep(outage.afterMs);
    end();
    troubles.tell(`${names.join(" and ")} back`);
    await changed;
  }

  /** Returns the function that ends the outage. */
  private begin({ how }: Outage, away: readonly number[]): () => void {
    const { cluster, troubles } = this;
    const disturbances = away.map((index) => troubles.disturbed(index, Infinity));
    for (const index of away) troubles.held.add(index);
    const heal = how === "cut off" ? cluster.cutOff(away) : undefined;
    const cut = heal && troubles.cut(Infinity, false);
    if (how === "dead") for (const index of away) cluster.crash(index);
    return () => {
      heal?.();
      if (cut !== undefined) cut.untilMs = cluster.nowMs;
      for (const disturbance of disturbances) disturbance.untilMs = cluster.nowMs;
      for (const index of away) troubles.held.delete(index);
      for (const index of away) troubles.bringBack(index);
    };
  }

  private statesWithout(away: readonly number[]) {
    const { cluster } = this;
    return cluster.present
      .filter((index) => !away.includes(index) && cluster.isStarted(index))
      .map((index) => cluster.clusterOf(index).view.state);
  }

  private newestVersion(away: readonly number[]): number {
    return Math.max(0, ...this.statesWithout(away).map(({ newest }) => newest.version));
  }

  /** All layouts up to `version` have retired on the other nodes. */
  private hasCompleted(version: number, away: readonly number[]): boolean {
    return this.statesWithout(away).every(
      ({ layouts, newest }) => layouts.length === 1 && newest.version > version,
    );
  }
}
