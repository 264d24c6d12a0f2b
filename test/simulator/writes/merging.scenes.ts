/**
 * Clients that fill carts together (`merging-clients.ts`) while nodes die, lose their power or are cut off, in the simulator. Now and then the bucket is made one that
 * keeps the last write only, while a node that was away is told what it has missed: what merges must not be eaten by that.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { MergingClients } from "../../../src/simulator/features/merging-clients.ts";
import type { Scenes } from "../../planted/scenes.ts";

const NODES = 4;
const CLIENTS = 5;
const PAUSE_MS_MAX = 300;
const TROUBLE_MS = 25_000;
const END_MS = 20_000;
/** Of a bucket, until all nodes know it. */
const TOLD_MS = 1500;

export class MergingRun {
  readonly clients: MergingClients;
  readonly #cluster: SimCluster;
  readonly #prng: Prng;

  constructor(seed: number) {
    this.#prng = new Prng(`merging/${seed}`);
    this.#cluster = new SimCluster(`merging/${seed}`, { nodes: NODES });
    this.clients = new MergingClients(this.#cluster, this.#prng.fork("clients"));
  }

  /** What is wrong, "" for nothing. */
  run(): string {
    const cluster = this.#cluster.form();
    this.#setBucket("PUT", { strict: true });
    const clients = Promise.all(
      Array.from({ length: CLIENTS }, () => this.clients.run(PAUSE_MS_MAX)),
    );
    clients.catch(() => undefined);
    const endMs = cluster.nowMs + TROUBLE_MS;
    while (cluster.nowMs < endMs) this.#trouble();
    this.clients.stop();
    try {
      cluster.world.runUntil(clients, END_MS);
      cluster.heal();
      cluster.quiesce();
      return cluster.world.runUntil(this.clients.check());
    } catch (thrown) {
      return messageOf(thrown);
    }
  }

  #setBucket(method: "PUT" | "PATCH", properties: object): void {
    const body = JSON.stringify(properties);
    const headers = { "Content-Type": "application/json" };
    const path = "/v1/buckets/carts";
    const { status, text } = this.#cluster.request(0, path, { method, headers, body });
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`);
    this.#cluster.world.run(TOLD_MS);
  }

  /** The first node stays, so that there is somebody to talk to. */
  #trouble(): void {
    const cluster = this.#cluster;
    const prng = this.#prng;
    cluster.world.run(prng.between(300, 2500));
    const victim = prng.between(1, NODES - 1);
    const isCut = prng.chance(0.5);
    const isLastWrite = prng.chance(0.3);
    if (isCut) {
      const rest = cluster.names.filter((_, index) => index !== victim);
      cluster.world.network.partition([cluster.names[victim]!], rest);
      void this.clients.meet(victim);
    } else if (prng.chance(0.5)) cluster.crash(victim);
    else cluster.powerLoss(victim);
    cluster.world.run(prng.between(300, 4000));
    if (isLastWrite) this.#setBucket("PATCH", { conflicts: "lww" });
    if (isCut) cluster.heal();
    else cluster.restart(victim);
    if (!isLastWrite) return;
    cluster.world.run(2 * TOLD_MS);
    this.#setBucket("PATCH", { conflicts: "siblings" });
  }
}

export const NAMED_SCENES: Scenes = {
  merging: (seed) => new MergingRun(seed).run(),
};
