/**
 * Three times the PUTs that three simulated nodes can take, from clients that do not wait for each other, and then half
 * of the capacity. A quiet client writes to another bucket meanwhile. Each record that a node stores takes processor
 * time, and each request a little, whether it is refused or not.
 */
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const REQUEST_SHARE = 0.1;
const CLOSED_CLIENTS = 24;
const CAPACITY_MS = 1500;
const FLOOD_MS = 6000;
const RECOVERY_MS = 3000;
const AFTERWARDS_MS = 1000;
const PATIENCE_MS = 3000;
const QUIET_PER_SECOND = 20;
const SAMPLED_KEYS = 30;

class Outcomes {
  readonly succeeded: string[] = [];
  /** With 503 `overloaded`. */
  readonly refused: string[] = [];
  inDoubt = 0;

  get sent(): number {
    return this.succeeded.length + this.refused.length + this.inDoubt;
  }
}

export class FloodRun {
  readonly cluster: SimCluster;
  readonly #prng: Prng;
  readonly #recordMs: number;
  #count = 0;
  #hasLeftService = false;

  constructor(seed: number | string, recordMs?: number) {
    this.cluster = new SimCluster(`flood/${seed}`, { nodes: 3, flags: { preset: "lan" } }).form();
    this.#prng = new Prng(`flood/${seed}`);
    this.#recordMs = recordMs ?? this.#prng.pick([1, 1.5, 2]);
    for (const [index, machine] of this.cluster.machines.entries()) {
      const { events } = this.cluster.clusterOf(index).local;
      const { replica } = this.cluster.clusterOf(index).local.data;
      replica.writer.observers.push({ changing: () => machine.work(this.#recordMs) });
      events.viewChanged.on(() => void (this.#hasLeftService ||= !this.cluster.isServing(index)));
    }
  }

  async #put(bucket: string, outcomes: Outcomes): Promise<void> {
    const { cluster } = this;
    const [node, path] = [this.#prng.below(3), `/v1/kv/${bucket}/k${this.#count++}`];
    const startMs = cluster.nowMs;
    cluster.machines[node]!.work(REQUEST_SHARE * this.#recordMs);
    const heard = await cluster.send(node, path, { method: "PUT", body: "value" });
    if (typeof heard === "string" || cluster.nowMs - startMs > PATIENCE_MS) outcomes.inDoubt++;
    else if (heard.status === 204) outcomes.succeeded.push(path);
    else if (heard.text.includes('"overloaded"')) outcomes.refused.push(path);
    else outcomes.inDoubt++;
  }

  async #closedLoop(forMs: number): Promise<Outcomes> {
    const [outcomes, untilMs] = [new Outcomes(), this.cluster.nowMs + forMs];
    const client = async () => {
      while (this.cluster.nowMs < untilMs) await this.#put("loud", outcomes);
    };
    await Promise.all(Array.from({ length: CLOSED_CLIENTS }, client));
    return outcomes;
  }

  /** Settles when the last request is sent; the outcomes go on changing. */
  async #openLoop(bucket: string, perSecond: number, forMs: number): Promise<Outcomes> {
    const outcomes = new Outcomes();
    for (const untilMs = this.cluster.nowMs + forMs; this.cluster.nowMs < untilMs;) {
      void this.#put(bucket, outcomes);
      await this.cluster.sleep(1000 / perSecond);
    }
    return outcomes;
  }

  /** Shares are between 0 and 1. */
  figures() {
    const { cluster } = this;
    const { world } = cluster;
    const startMs = cluster.nowMs;
    const calm = world.runUntil(this.#closedLoop(CAPACITY_MS));
    const capacity = (1000 * calm.succeeded.length) / (cluster.nowMs - startMs);
    const flooding = [
      this.#openLoop("loud", 3 * capacity, FLOOD_MS),
      this.#openLoop("quiet", QUIET_PER_SECOND, FLOOD_MS),
    ] as const;
    const [loud, quiet] = world.runUntil(Promise.all(flooding));
    const goodput = (1000 * loud.succeeded.length) / FLOOD_MS / capacity;
    world.runUntil(this.#openLoop("loud", capacity / 2, RECOVERY_MS));
    const afterwards = world.runUntil(this.#openLoop("loud", capacity / 2, AFTERWARDS_MS));
    world.run(PATIENCE_MS);
    const statusesOf = (paths: readonly string[]) =>
      paths.slice(-SAMPLED_KEYS).map((path) => cluster.request(0, path).status);
    return {
      goodput,
      inDoubt: loud.inDoubt / loud.sent,
      quiet: quiet.succeeded.length / quiet.sent,
      failedAfterwards: afterwards.sent - afterwards.succeeded.length,
      hasLeftService: this.#hasLeftService,
      lost: statusesOf(loud.succeeded).filter((status) => status !== 200).length,
      refusedAndStored: statusesOf(loud.refused).filter((status) => status !== 404).length,
    };
  }
}

/** What is wrong, "" for nothing. */
export function runFlood(seed: number): string {
  const figures = new FloodRun(seed).figures();
  const { goodput, inDoubt, quiet, failedAfterwards, hasLeftService, lost, refusedAndStored } =
    figures;
  const isGraceful = goodput >= 0.8 && inDoubt < 0.01 && quiet >= 0.99 && !hasLeftService;
  return isGraceful && failedAfterwards + lost + refusedAndStored === 0
    ? ""
    : JSON.stringify(figures);
}

export const NAMED_SCENES: Scenes = {
  flood: (seed) => runFlood(seed),
};
