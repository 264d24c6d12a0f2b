/** The recommended size of a cluster in which members are down. */
import type { ScaleSummary } from "../../../src/administration/scaling.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const PASS_OVER_MS = 8000;
/** Gossip declares a dead member down within this time. */
const NOTICE_MS = 4000;
const IDLE = { measure: () => ({ busy: 0.1, memory: 0.1 }), idleCores: () => 4 };

function clusterWithout(seed: number, dead: readonly number[]): SimCluster {
  const flags = { passOverAfterMs: `${PASS_OVER_MS}ms` };
  const cluster = new SimCluster(`scaling/${seed}`, {
    nodes: 4,
    flags,
    ports: () => ({ load: IDLE }),
  });
  cluster.form();
  for (const index of dead) cluster.powerLoss(index);
  cluster.world.run(NOTICE_MS);
  return cluster;
}

function expectWanted(cluster: SimCluster, limits: string, count: number, reason: string): void {
  const { wanted, hold } = cluster.json<ScaleSummary>(0, `/v1/cluster/scale?${limits}`);
  if (wanted !== count || !hold.endsWith(reason))
    throw new Error(`${limits}: ${wanted} nodes are wanted instead of ${count} (${hold})`);
}

function growsBesideDeadMember(seed: number): void {
  const cluster = clusterWithout(seed, [3]);
  expectWanted(cluster, "min=5", 4, "n4 is not up and ready");
  cluster.world.run(PASS_OVER_MS);
  expectWanted(cluster, "min=5", 5, "");
  expectWanted(cluster, "max=3", 4, "n4 is not up and ready");
  const joined = cluster.add();
  const hasJoined = (): boolean =>
    cluster.isMember(joined) && !cluster.clusterOf(0).view.isChanging;
  cluster.waitFor("the node joins", hasJoined, 30_000);
  expectWanted(cluster, "min=6", 6, "");
}

/** A join could not pass over these members, and would hold up their removal. */
function holdsWithoutMajorities(seed: number): void {
  const cluster = clusterWithout(seed, [2, 3]);
  cluster.world.run(2 * PASS_OVER_MS);
  expectWanted(cluster, "min=5", 4, "is not up and ready");
}

export const SCALING_SCENARIOS = [growsBesideDeadMember, holdsWithoutMajorities];

export const NAMED_SCENES: Scenes = { scaling: scenariosOf(SCALING_SCENARIOS) };
