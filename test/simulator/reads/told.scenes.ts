/** Somebody watches a node with a slow disk, and its power goes as soon as it has told of a write: what was told has to be there afterwards. */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { listen } from "../../support/listen.ts";
import type { Scenes } from "../../planted/scenes.ts";

const ROUNDS = 5;
const ROUND_MS_MAX = 10_000;
const LINES = { headers: { Accept: "application/x-ndjson" } };

/** What is wrong, "" for nothing. */
export function runTold(seed: number): string {
  const cluster = new SimCluster(`told/${seed}`, { nodes: 1 }).form();
  const prng = new Prng(`told/${seed}`);
  for (let round = 0; round < ROUNDS; round++) {
    const key = `k${round}`;
    cluster.machines[0]!.disk.faults.syncDelayMs = { min: 50, max: 200 };
    let told = "";
    let failure = "";
    const watch = async (): Promise<void> => {
      for await (const text of listen(cluster, 0, "/v1/watch/b", LINES)) {
        if (!text.includes(`"key":"${key}"`)) continue;
        told = text;
        return cluster.powerLoss(0);
      }
    };
    watch().catch((thrown: unknown) => (failure = messageOf(thrown)));
    cluster.world.run(prng.between(10, 500));
    void cluster.send(0, `/v1/kv/b/${key}`, { method: "PUT", body: "x" });
    const endMs = cluster.nowMs + ROUND_MS_MAX;
    while (told === "" && failure === "" && cluster.nowMs < endMs) cluster.world.run(1);
    if (told === "") return failure || `${key} was never told`;
    cluster.machines[0]!.disk.faults.syncDelayMs = { min: 0, max: 0 };
    cluster.restart(0);
    cluster.waitFor("the node is back", () => cluster.isStarted(0) && cluster.isServing(0), 20_000);
    const { status } = cluster.request(0, `/v1/kv/b/${key}`);
    if (status !== 200) return `${key} was told and is ${status} after a power loss`;
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  told: (seed) => runTold(seed),
};
