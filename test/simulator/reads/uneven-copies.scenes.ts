/**
 * Copies that differ, and somebody asks right then: a write has reached one owner of three and no other, or one of the two that acknowledged it is rebuilt from
 * an older disk. In a strict bucket nobody may be shown less than somebody was told before he asked, by a read or by an acknowledgement.
 */
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const ROUNDS = 12;
const READS = 12;
/** A write that is cut off is given up after this; the links live on. */
const TIMEOUT_MS = 100;
/** Lives are told apart by the second in which they begin. */
const LIFE_MS = 1500;

/** What is wrong, "" for nothing. */
export function runUneven(seed: number): string {
  return new UnevenRun(seed).run();
}

class UnevenRun {
  readonly #cluster: SimCluster;
  readonly #prng: Prng;

  constructor(seed: number) {
    // Nothing but reads makes copies equal.
    const flags = { hintWindowMs: "0", repairIntervalMs: "1h" };
    this.#cluster = new SimCluster(`uneven/${seed}`, { nodes: 3, flags }).form();
    this.#prng = new Prng(`uneven/${seed}`);
  }

  run(): string {
    const cluster = this.#cluster;
    cluster.request(0, "/v1/buckets/b", { method: "PUT", body: `{"strict":true}` });
    for (let round = 0; round < ROUNDS; round++) {
      cluster.heal();
      cluster.quiesce();
      const key = `k${round}`;
      if (this.#put(0, key, "1") !== 204) return "a write without any fault was refused";
      const wrong = round % 2 === 0 ? this.#reachesOne(key) : this.#isForgotten(key);
      if (wrong !== "") return wrong;
    }
    return "";
  }

  #put(node: number, key: string, body: string): number {
    const headers = { "X-Timeout": `${TIMEOUT_MS}ms` };
    const path = `/v1/kv/b/${key}`;
    return this.#cluster.request(node, path, { method: "PUT", body, headers }).status;
  }

  #reachesOne(key: string): string {
    const { names, world } = this.#cluster;
    const [minter = 0] = this.#cluster.ownersOf("b", key);
    const heal = world.network.isolate(names[minter]!, names);
    const status = this.#put(minter, key, "2");
    world.run(this.#prng.between(TIMEOUT_MS, 3 * TIMEOUT_MS));
    heal();
    this.#slowDown(minter);
    return this.#readAll(key, status === 204 ? 2 : 1, minter);
  }

  /** What it says is on its way for a while. */
  #slowDown(node: number): void {
    const { names, world } = this.#cluster;
    const delayMs = this.#prng.pick([0, 20, 50]);
    for (const name of names)
      if (name !== names[node]) world.network.path(names[node]!, name).faults = { delayMs };
  }

  #isForgotten(key: string): string {
    const cluster = this.#cluster;
    const { names, world } = cluster;
    const [minter = 0, ...others] = cluster.ownersOf("b", key);
    const [forgetful = 0, late = 0] = this.#prng.chance(0.5) ? others : others.toReversed();
    // Of a life before its last: that is how a node finds out.
    const image = cluster.machines[forgetful]!.disk.image.copy();
    cluster.crash(forgetful);
    world.run(LIFE_MS);
    cluster.restart(forgetful);
    cluster.quiesce();
    const heal = world.network.isolate(names[late]!, names);
    const status = this.#put(minter, key, "2");
    cluster.powerLoss(forgetful);
    cluster.machines[forgetful]!.replaceDisk(image);
    heal();
    this.#slowDown(minter);
    // Its gossip does not come through: the reading node believes it to be as it was.
    world.network.path(names[forgetful]!, names[late]!).faults = { corruptChance: 1 };
    cluster.restart(forgetful);
    while (!cluster.isStarted(forgetful)) world.run(1);
    return this.#readAll(key, status === 204 ? 2 : 1, late);
  }

  /** Mostly through one node. */
  #readAll(key: string, least: number, usual: number): string {
    const cluster = this.#cluster;
    const seen: string[] = [];
    let told = least;
    for (let read = 0; read < READS; read++) {
      const node = this.#prng.chance(0.5) ? usual : this.#prng.below(cluster.names.length);
      if (!cluster.isStarted(node)) {
        cluster.world.run(this.#prng.between(1, 50));
        continue;
      }
      const { status, text } = cluster.request(node, `/v1/kv/b/${key}`);
      seen.push(`${status === 200 ? text : status} by ${node}`);
      if (status === 404 || Number(text) < told) return `${least} was told, then ${seen.join()}`;
      if (status === 200) told = Number(text);
    }
    return "";
  }
}

export const NAMED_SCENES: Scenes = {
  "uneven copies": (seed) => runUneven(seed),
};
