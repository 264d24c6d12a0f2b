/**
 * Deletions are collected while one owner has missed them and is cut off now and then, or comes back with a disk that knows nothing of them. Nobody may ever be
 * shown again what was deleted.
 */
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { withoutHorizon } from "../../support/without-horizon.ts";
import type { Scenes } from "../../planted/scenes.ts";

const NODES = 3;
const ROUNDS = 5;
/** In this round no horizon protects the replica that has missed the tombstones. */
const ROUND_WITHOUT_HORIZON = 4;
const KEYS = 24;
const GC_DELAY_MS = 7000;
/** Deletions are due in it, and some more. */
const COLLECTING_MS = 4000;
const TIMEOUT_MS = 100;
/** The least that `GC_DELAY_MS` allows. Nothing but the collection brings a deletion to a node that has missed it. */
const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: `${GC_DELAY_MS}ms`,
  hintWindowMs: "0",
  repairIntervalMs: "1h",
};

/** What is wrong, "" for nothing. */
export function runDeletions(seed: number): string {
  return new DeletionRun(seed).run();
}

class DeletionRun {
  readonly #cluster: SimCluster;
  readonly #prng: Prng;

  constructor(seed: number) {
    this.#cluster = new SimCluster(`deletions/${seed}`, { nodes: NODES, flags: FLAGS }).form();
    this.#prng = new Prng(`deletions/${seed}`);
  }

  run(): string {
    for (let round = 0; round < ROUNDS; round++) {
      const paths = Array.from({ length: KEYS }, (_, i) => `/v1/kv/b/${round}.${i}`);
      this.#sendAll(paths, "PUT", this.#cluster.present);
      const victim = this.#prng.below(NODES);
      if (round === ROUND_WITHOUT_HORIZON) withoutHorizon(this.#cluster);
      const deleted =
        round % 2 === 0 ? this.#isMissed(paths, victim) : this.#isFromBefore(paths, victim);
      if (deleted.length === 0) return "nothing could be deleted";
      this.#cluster.heal();
      this.#cluster.quiesce();
      const wrong = this.#shown(deleted);
      if (wrong !== "") return wrong;
    }
    return "";
  }

  /** Those of which it was acknowledged. */
  #sendAll(
    paths: readonly string[],
    method: "PUT" | "DELETE",
    through: readonly number[],
  ): readonly string[] {
    const cluster = this.#cluster;
    const headers = { "X-Timeout": `${TIMEOUT_MS}ms` };
    const init = method === "PUT" ? { method, headers, body: "x" } : { method, headers };
    const sent = paths.map((path) => cluster.send(this.#prng.pick(through), path, init));
    const answers = cluster.world.runUntil(Promise.all(sent));
    return paths.filter((_, i) => typeof answers[i] !== "string" && answers[i]!.status === 204);
  }

  /** Two owners do not hear each other, and the third hears both: nobody is taken for down. */
  #isMissed(paths: readonly string[], between: number): readonly string[] {
    const { names, world } = this.#cluster;
    const [left = "", right = ""] = names.filter((_, i) => i !== between);
    world.network.partition([left], [right]);
    const deleted = this.#sendAll(paths, "DELETE", [between]);
    world.run(GC_DELAY_MS + COLLECTING_MS);
    return deleted;
  }

  #isFromBefore(paths: readonly string[], victim: number): readonly string[] {
    const cluster = this.#cluster;
    const image = cluster.machines[victim]!.disk.image.copy();
    const deleted = this.#sendAll(paths, "DELETE", cluster.present);
    cluster.world.run(GC_DELAY_MS + COLLECTING_MS);
    cluster.crash(victim);
    cluster.machines[victim]!.replaceDisk(image);
    cluster.restart(victim);
    return deleted;
  }

  /** At a quorum through every node. */
  #shown(paths: readonly string[]): string {
    const cluster = this.#cluster;
    for (const path of paths)
      for (const node of cluster.present) {
        const { status } = cluster.request(node, path);
        if (status !== 404) return `${path} was deleted, and node ${node} says ${status}`;
      }
    return "";
  }
}

export const NAMED_SCENES: Scenes = {
  deletions: (seed) => runDeletions(seed),
};
