/** A node is down while clients write at full speed, and comes back. Each record that a node stores takes processor time. */
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const RECORD_MS = 1;
const CLIENTS_PER_NODE = 8;
const VALUE = "v".repeat(8000);
const READY_MS_MAX = 60_000;
const SAMPLED_KEYS = 20;

export class CatchUpRun {
  readonly cluster: SimCluster;
  readonly #prng: Prng;
  readonly #written: string[] = [];
  #count = 0;

  constructor(seed: number | string, nodes: number) {
    this.cluster = new SimCluster(`catch-up/${seed}`, { nodes, flags: { preset: "lan" } }).form();
    this.#prng = new Prng(`catch-up/${seed}`);
    for (const index of this.cluster.present) this.#charge(index);
  }

  #charge(index: number): void {
    const { observers } = this.cluster.clusterOf(index).local.data.replica.writer;
    observers.push({ changing: () => this.cluster.machines[index]!.work(RECORD_MS) });
  }

  /** Clients in a closed loop, at all nodes but the first. */
  async #write(isOver: () => boolean): Promise<void> {
    const { cluster } = this;
    const others = cluster.present.slice(1);
    const client = async () => {
      while (!isOver()) {
        const path = `/v1/kv/b/k${this.#count++}`;
        const init = { method: "PUT", body: VALUE };
        const heard = await cluster.send(this.#prng.pick(others), path, init);
        if (typeof heard !== "string" && heard.status === 204) this.#written.push(path);
      }
    };
    await Promise.all(Array.from({ length: CLIENTS_PER_NODE * others.length }, client));
  }

  /** @param isLoaded the clients go on writing at full speed while the node catches up */
  figures(writingMs: number, isLoaded = false) {
    const { cluster } = this;
    const { world } = cluster;
    const { id } = cluster.clusterOf(0).local;
    cluster.crash(0);
    const isDownAt = (index: number) => !cluster.clusterOf(index).view.isUp(id);
    cluster.waitFor(
      "all see it down",
      () => cluster.present.slice(1).every(isDownAt),
      READY_MS_MAX,
    );
    const untilMs = cluster.nowMs + writingMs;
    world.runUntil(this.#write(() => cluster.nowMs >= untilMs));
    const missed = this.#written.slice(-SAMPLED_KEYS);
    const [hints, startMs] = [this.#hintCount(), cluster.nowMs];
    cluster.restart(0);
    while (!cluster.isStarted(0) && !cluster.isFailed) world.run(1);
    this.#charge(0);
    const isOver = () => cluster.isServing(0) || cluster.nowMs - startMs > READY_MS_MAX;
    if (isLoaded) void this.#write(isOver);
    while (!isOver()) world.run(10);
    const [readyMs, hintsLeft] = [cluster.nowMs - startMs, this.#hintCount()];
    const headers = { "X-Consistency": "ONE" };
    const lost = missed.filter((path) => cluster.request(0, path, { headers }).status !== 200);
    return { hints, ratio: readyMs / writingMs, hintsLeft, lost: lost.length };
  }

  #hintCount(): number {
    const held = this.cluster.present.slice(1).flatMap((index) => {
      const { hints } = this.cluster.clusterOf(index).local.data;
      return hints.targets().map((target) => hints.heldFor(target).count);
    });
    return held.reduce((sum, count) => sum + count, 0);
  }
}

/** What is wrong, "" for nothing. */
export function runCatchUp(seed: number, nodes = 3, writingMs = 1000): string {
  const figures = new CatchUpRun(seed, nodes).figures(writingMs);
  const { hints, ratio, hintsLeft, lost } = figures;
  return hints > 100 && ratio <= 2 && hintsLeft + lost === 0 ? "" : JSON.stringify(figures);
}

const DISTANCE_MS = 20;
/** One exchange for each of 256 trees and two peers, eight at a time, takes 96. */
const ROUND_TRIPS_MAX = 40;

/** A far node has missed a few writes, whose hints have expired. It has to compare all of its trees. */
export function catchUpWithoutHints(seed: number): string {
  const flags = { partitions: "256", hintTtlMs: "3s", hintWindowMs: "3s" };
  const cluster = new SimCluster(`catch-up/${seed}`, { nodes: 3, flags });
  cluster.world.network.distanceMs = DISTANCE_MS;
  cluster.form().crash(0);
  const paths = ["a", "b", "c"].map((key) => `/v1/kv/b/${key}`);
  for (const path of paths) cluster.request(1, path, { method: "PUT", body: "missed" });
  cluster.world.run(15_000);
  if (cluster.hintsAt(1).some(({ count }) => count > 0)) return "the hints have not expired";
  cluster.restart(0);
  while (!cluster.isStarted(0) && !cluster.isFailed) cluster.world.run(1);
  const startMs = cluster.nowMs;
  while (!cluster.isServing(0) && cluster.nowMs - startMs < READY_MS_MAX) cluster.world.run(10);
  const roundTrips = Math.round((cluster.nowMs - startMs) / (2 * DISTANCE_MS));
  const headers = { "X-Consistency": "ONE" };
  const lost = paths.filter((path) => cluster.request(0, path, { headers }).text !== "missed");
  return roundTrips <= ROUND_TRIPS_MAX && lost.length === 0
    ? ""
    : JSON.stringify({ roundTrips, lost });
}

export const NAMED_SCENES: Scenes = {
  "catch-up": (seed) => runCatchUp(seed),
  "catch-up without hints": catchUpWithoutHints,
};
