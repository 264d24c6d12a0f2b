/**
 * The last part of a run: one host of the quiescent cluster is faulty, and the others have to serve (healthy majority).
 *
 *   the fault begins -> probes -> a second event strikes a healthy node -> time to recover -> probes
 *
 * The faults of a plan overlap at random and may leave no majority, so this promise cannot be checked among them.
 */
import type { Violation } from "../checkers/history.ts";
import { type Probe, checkMajorityServes } from "../checkers/majority.ts";
import type { SimCluster } from "./cluster.ts";
import { raiseFirewall } from "./firewall.ts";
import type { FaultyHost } from "./plan.ts";

const PROBE_EVERY_MS = 250;
/** A fault is noticed within this time (docs/reference/cluster.md), or so many gossip intervals if that is longer. */
const NOTICE_MS = 15_000;
const NOTICE_INTERVALS = 15;
/** The wait ends earlier if the healthy nodes have used each other, and only each other, for this long. */
const SETTLED_MS = 3000;
/** The time in which no request may fail, before and after the second event. */
const STEADY_MS = 1000;
const EVENT_MS = 1200;
/** Large enough to count as a step, and too small for a cluster key to cut the node off. */
const STEP_MS = 20_000;

/** The cluster stays faulty. One without a healthy majority is not checked. */
export function checkBesideFaultyHost(cluster: SimCluster, fault: FaultyHost): Violation[] {
  const { present, names, world } = cluster;
  const faulty = cluster.onHostOf(present[fault.node % present.length]!);
  const healthy = present.filter((index) => !faulty.includes(index));
  if (healthy.length <= faulty.length) return [];
  const peers = healthy.map((index) => names[index]!);
  for (const index of faulty)
    if (fault.drops.length === 0) cluster.powerLoss(index);
    else raiseFirewall(world.network, names[index]!, peers, fault.drops);
  const noticeMs = Math.max(NOTICE_MS, NOTICE_INTERVALS * cluster.config.gossipIntervalMs);
  const prober = new Prober(cluster, healthy);
  prober.run(noticeMs, "keys");
  prober.run(STEADY_MS, "nothing");
  strike(cluster, healthy[fault.node % healthy.length]!, fault.second);
  prober.run(noticeMs, "all");
  prober.run(STEADY_MS, "nothing");
  return checkMajorityServes(prober.probes);
}

function strike(cluster: SimCluster, index: number, event: FaultyHost["second"]): void {
  const machine = cluster.machines[index]!;
  if (event === "restart") cluster.crash(index);
  else if (event === "pause") machine.pause(EVENT_MS);
  else machine.clock.step(STEP_MS);
  cluster.world.run(EVENT_MS);
  if (event === "restart") cluster.restart(index);
  else if (event === "clock step") machine.clock.step(-STEP_MS);
}

class Prober {
  readonly probes: Probe[] = [];
  readonly #cluster: SimCluster;
  readonly #healthy: readonly number[];
  #keyCount = 0;

  constructor(cluster: SimCluster, healthy: readonly number[]) {
    this.#cluster = cluster;
    this.#healthy = healthy;
  }

  /** Asks all healthy nodes for their readiness, and one after the other for a write and a read. */
  run(forMs: number, excused: "nothing" | "keys" | "all"): void {
    const { world } = this.#cluster;
    const sent: Promise<void>[] = [];
    for (let ms = 0, settledMs = 0; ms < forMs && settledMs < SETTLED_MS; ms += PROBE_EVERY_MS) {
      for (const index of this.#healthy)
        sent.push(this.#send(index, "GET", "/readyz", excused === "all"));
      sent.push(this.#useKey(this.#keyCount++, excused !== "nothing"));
      world.run(PROBE_EVERY_MS);
      settledMs = this.#isSettled ? settledMs + PROBE_EVERY_MS : 0;
    }
    world.runUntil(Promise.all(sent));
  }

  get #isSettled(): boolean {
    const cluster = this.#cluster;
    if (!this.#healthy.every((index) => cluster.isStarted(index))) return false;
    const views = this.#healthy.map((index) => cluster.clusterOf(index).view);
    const ids = new Set(views.map(({ self }) => self));
    return views.every((view) => view.others.every((id) => view.isServing(id) === ids.has(id)));
  }

  async #useKey(key: number, isExcused: boolean): Promise<void> {
    const index = this.#healthy[key % this.#healthy.length]!;
    for (const method of ["PUT", "GET"])
      await this.#send(index, method, `/v1/kv/probed/k${key}`, isExcused);
  }

  async #send(index: number, method: string, path: string, isExcused: boolean): Promise<void> {
    const { nowMs: atMs, names } = this.#cluster;
    const heard = await this.#cluster.send(index, path, {
      method,
      body: method === "PUT" ? "x" : null,
    });
    const status = typeof heard === "string" ? 0 : heard.status;
    this.probes.push({
      node: names[index]!,
      request: `${method} ${path}`,
      atMs,
      status,
      isExcused,
    });
  }
}
