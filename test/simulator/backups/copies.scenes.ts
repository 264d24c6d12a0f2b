/** Snapshots of a running simulated cluster are started on other machines of the same network. */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { DiskImage } from "../../../src/simulated-world/disk-image.ts";
import { type SimClusterOptions, SimCluster } from "../../../src/simulator/cluster.ts";
import { copyOfSnapshot } from "../../support/snapshot-copy.ts";
import type { Scenes } from "../../planted/scenes.ts";

const WAIT_MS_MAX = 30_000;
/** Gossip and the search at the seeds have run many times by then. */
const SETTLE_MS = 15_000;

/** Takes a snapshot of every node and returns the disks that hold copies of them. */
export function snapshotImages(cluster: SimCluster, name = "monday"): readonly DiskImage[] {
  return cluster.present.map((node) => {
    const headers = { "Content-Type": "application/json" };
    const body = JSON.stringify({ name });
    cluster.request(node, "/v1/admin/snapshot", { method: "POST", headers, body });
    const isTaken = (): boolean =>
      cluster.request(node, "/v1/admin/snapshots").text.includes(`"${name}"`);
    cluster.waitFor("the snapshot is taken", isTaken, WAIT_MS_MAX);
    return copyOfSnapshot(cluster.machines[node]!.disk.image.copy(), name);
  });
}

/** Returns new machines with other addresses that hold `images` and have the node names of the originals. */
export function machinesWith(
  original: SimCluster,
  images: readonly DiskImage[],
  options: SimClusterOptions = {},
): SimCluster {
  const place = { world: original.world, prefix: "copy", basePort: 7501, nodes: images.length };
  const copies = new SimCluster(original.seed, { ...place, ...options });
  for (const [index, image] of images.entries()) {
    copies.configs[index] = { ...copies.configs[index]!, nodeId: original.names[index]! };
    copies.machines[index]!.powerLoss("strict");
    copies.machines[index]!.replaceDisk(image);
    copies.machines[index]!.restart();
  }
  return copies;
}

/** Restarts a node of the original cluster at an address that no layout names. */
function move(cluster: SimCluster, node: number): void {
  cluster.crash(node);
  cluster.restart(node, { peer: "127.0.0.1:7191" });
  cluster.quiesce();
}

/** Starts the copies in any order, with or without a fork. Returns what is wrong, or "" if nothing is. */
export function runCopies(seed: number): string {
  const prng = new Prng(`copies/${seed}`);
  const key = prng.chance(0.5) ? { key: new Uint8Array(32).fill(7) } : {};
  const original = new SimCluster(`copies/${seed}`, { nodes: 3, ...key }).form();
  const { world } = original;
  const isFork = seed % 2 === 0;
  try {
    original.request(0, "/v1/kv/b/k", { method: "PUT", body: "saved" });
    const images = snapshotImages(original);
    if (seed % 4 === 1) move(original, prng.between(0, 2));
    const copies = machinesWith(original, images, {
      ...key,
      flags: isFork ? { forkCluster: "drill" } : {},
    });
    if (isFork) {
      // The seeds name the originals too, as in a configuration that was copied and extended.
      for (const [index, config] of copies.configs.entries())
        copies.configs[index] = { ...config, seeds: [...config.seeds, ...original.config.seeds] };
      world.network.partition(original.names, copies.names);
    } else for (const index of copies.present) copies.mayEnd.add(index);
    const first = prng.between(0, 2);
    for (const step of copies.present) {
      copies.start((first + step) % 3);
      world.run(prng.between(0, 3000));
    }
    original.heal();
    world.run(SETTLE_MS);
    if (isFork) {
      copies.form().request(0, "/v1/kv/b/k", { method: "DELETE" });
      copies.crash(first);
      copies.restart(first, { nodeId: original.names[first]!, forkCluster: "" });
      world.run(SETTLE_MS);
    } else if (copies.endings.size < 3) return `only ${copies.endings.size} of 3 copies ended`;
    if (original.isFailed) return `an original ended: ${original.failures.join("; ")}`;
    if (copies.isFailed) return `a node of the fork ended: ${copies.failures.join("; ")}`;
    const { text } = original.request(1, "/v1/kv/b/k");
    return text === "saved" ? "" : `the original cluster has "${text}"`;
  } catch (thrown) {
    return messageOf(thrown);
  }
}

export const NAMED_SCENES: Scenes = {
  copies: (seed) => runCopies(seed),
};
