/** Carts that many fill at once through all nodes, of which some are killed and cut off (`merging-clients.ts`): nothing is lost, nothing comes back, nothing counts twice. */
// Needs real time.
import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { RealWorld } from "../../harness/nemesis/real-world.ts";
import { nameOf, untilAllUp, untilNoHints } from "../../harness/cluster-eyes.ts";
import { until } from "../../harness/until.ts";
import { MergingClients } from "../../../src/simulator/features/merging-clients.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { type ClusterProcess, withCluster } from "../../harness/node-process.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const NODES = 4;
const CLIENTS = 6;
const PAUSE_MS_MAX = 50;

test("carts that many fill while nodes are killed and cut off have what they should have", async () => {
  const relay = await PeerRelay.start(NODES);
  const body = async (cluster: ClusterProcess): Promise<void> => {
    await untilAllUp(cluster);
    const made = await fetch(`${cluster.url(0)}/v1/buckets/carts`, {
      method: "PUT",
      headers: { "Content-Type": "application/json" },
      body: '{"strict":true}',
    });
    expect(made.ok).toBe(true);
    const places = cluster.urls.map((url, index) => ({ name: nameOf(index), url }));
    const world = new RealWorld(places, performance.now());
    const clients = new MergingClients(world, new Prng("merged-values"));
    const running = Promise.all(Array.from({ length: CLIENTS }, () => clients.run(PAUSE_MS_MAX)));
    for (const [killed, alone] of [
      [0, 1],
      [2, 3],
    ] as const) {
      await Bun.sleep(500);
      await cluster.kill(killed);
      await Bun.sleep(500);
      await cluster.restart(killed);
      const rest = places.keys().filter((index) => index !== alone);
      relay.partition([alone], [...rest], "hold");
      await Promise.all([clients.meet(alone), Bun.sleep(1000)]);
      relay.heal("reset");
    }
    try {
      await until(
        "more than 100 changes are acknowledged",
        async () => clients.known,
        (known) => known > 100,
        60_000,
      );
    } finally {
      clients.stop();
      await running;
    }
    await untilAllUp(cluster);
    await untilNoHints(cluster, 0);
    expect(await clients.check()).toBe("");
  };
  try {
    await withCluster(NODES, body, {
      args: ["--partitions", "16"],
      argsOf: (index) => relay.argsOf(index),
    });
  } finally {
    relay.stop();
  }
});
