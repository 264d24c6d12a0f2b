/**
 * Operators who do not wait for each other: they let nodes join and leave, change weights and revert, through any node
 * and within milliseconds, while nodes crash and are cut off. Nobody uses force. No version gets two contents, every
 * acknowledged write stays, and afterwards the ring can still change.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { expectAll, expectWhole, fill, post, put } from "../../support/sim-requests.ts";
import type { Scenes } from "../../planted/scenes.ts";

const LAYOUT = "/v1/cluster/layout";
const STEPS = 30;
const NODES_MAX = 6;
/** A vote takes milliseconds, and a leave seconds. */
const GAPS_MS = [2, 10, 10, 50, 500, 2500];
const CALM_MS = 15_000;
const JSON_TYPE = { "Content-Type": "application/json" };

/** What is wrong, "" for nothing. */
export function runHasty(seed: number): string {
  try {
    new HastyRun(seed).run();
    return "";
  } catch (thrown) {
    return messageOf(thrown);
  }
}

class HastyRun {
  readonly #cluster: SimCluster;
  readonly #prng: Prng;
  readonly #written: Map<string, string>;

  constructor(seed: number) {
    this.#cluster = new SimCluster(`hasty/${seed}`, { nodes: 4 }).form();
    this.#prng = new Prng(`hasty/${seed}`);
    this.#written = fill(this.#cluster, 20);
  }

  run(): void {
    const cluster = this.#cluster;
    for (let step = 0; step < STEPS; step++) {
      this.#act(step);
      cluster.world.run(this.#prng.below(this.#prng.pick(GAPS_MS)));
      this.#expectOneContent();
    }
    cluster.heal();
    for (const i of cluster.present) if (!cluster.isUp(i)) cluster.restart(i);
    cluster.world.run(CALM_MS);
    this.#expectOneContent();
    this.#expectChange();
    expectWhole(cluster);
    expectAll(cluster, this.#written);
  }

  #act(step: number): void {
    const cluster = this.#cluster;
    const prng = this.#prng;
    const at = prng.pick(this.#running);
    const whom = prng.pick(cluster.present);
    const id = cluster.names[whom]!;
    const ask = (path: string, body: object = {}) =>
      cluster.send(at, path, { method: "POST", headers: JSON_TYPE, body: JSON.stringify(body) });
    const acts = ["leave", "revert", "revert", "weigh", "join", "write", "crash", "cut", "mend"];
    switch (prng.pick(acts)) {
      case "leave":
        return void ask(`/v1/cluster/nodes/${id}/leave`);
      case "revert":
        return void ask(`${LAYOUT}/revert`);
      case "weigh": {
        const version = cluster.clusterOf(at).view.state.nextVersion;
        const staged = ask(`${LAYOUT}/stage`, { changes: [{ id, weight: 1 + prng.below(3) }] });
        return void staged.then(() => ask(`${LAYOUT}/apply`, { version }));
      }
      case "join":
        if (cluster.present.length < NODES_MAX) cluster.add();
        return;
      case "write":
        if (put(cluster, at, `w${step}`, id).status === 204) this.#written.set(`w${step}`, id);
        return;
      case "crash":
        if (cluster.present.every((i) => cluster.isStarted(i))) cluster.crash(whom);
        return;
      case "cut":
        cluster.heal();
        return cluster.world.network.isolate(
          id,
          cluster.names.filter((name) => name !== id),
        );
      default:
        cluster.heal();
        for (const i of cluster.present) if (!cluster.isUp(i)) cluster.restart(i);
    }
  }

  get #running(): number[] {
    return this.#cluster.present.filter((i) => this.#cluster.isStarted(i));
  }

  #expectOneContent(): void {
    for (const i of this.#running) {
      const [version] = this.#cluster.clusterOf(i).view.state.conflicts.keys();
      if (version !== undefined) throw new Error(`version ${version} has two contents`);
    }
  }

  /** What is left staged is dropped; then a weight changes. */
  #expectChange(): void {
    const cluster = this.#cluster;
    const [first] = this.#running;
    const { view } = cluster.clusterOf(first!);
    if (view.state.staged.size > 0) post(cluster, first!, `${LAYOUT}/revert`);
    cluster.quiesce();
    const changed = new SimOperator(cluster).reweigh(cluster.present[0]!, 4);
    if (!cluster.world.runUntil(changed)) throw new Error("the ring cannot change any more");
  }
}

export const NAMED_SCENES: Scenes = {
  "hasty operators": (seed) => runHasty(seed),
};
