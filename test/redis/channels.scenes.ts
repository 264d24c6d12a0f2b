/** Pub/sub under faults: a subscriber gets each message once and in order, or is disconnected. */
import assert from "node:assert/strict";
import { Prng } from "../../src/base/prng.ts";
import { LOST_CHANNELS_MAX } from "../../src/cluster/whole-buckets/broadcast/lost-channels.ts";
import { DISCONNECT_EVERY_MS } from "../../src/cluster/whole-buckets/broadcast/shared-channels.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";
import { SickCluster } from "../support/sick-cluster.ts";
import type { Scenes } from "../planted/scenes.ts";

const SETTLE_MS = 20_000;
const LARGE = "x".repeat(100_000);

const clusterOf = (seed: number) => new SimCluster(`channels/${seed}`, { nodes: 3 }).form();
const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);
const burstOf = (count: number) =>
  numbers(count).map((at) => ["PUBLISH", "news", `${at} ${LARGE}`]);
const received = ({ messages }: SimRedis) => messages.map((message) => parseInt(message.at(-1)));

function subscriber(cluster: SimCluster, node: number, command = "SUBSCRIBE news"): SimRedis {
  const client = new SimRedis(cluster, node);
  client.ask(command);
  return client;
}

function expectAllOrDisconnected(client: SimRedis, expected: number[]): void {
  const got = received(client);
  assert.deepEqual(got, client.isCutOff ? expected.filter((at) => got.includes(at)) : expected);
}

const FAULTS = [
  (cluster, forMs) => cluster.machines[2].pause(forMs),
  (cluster, forMs) => cluster.after(forMs, cluster.cutOff([2])),
  (cluster, forMs) => cluster.after(forMs, cluster.cutOff([0])),
  (cluster, forMs) => cluster.after(forMs, cluster.world.network.partition(["n1"], ["n3"])),
];

export const CHANNEL_SCENES: Record<string, (seed: number) => void> = {
  "after a pause or a partition, a subscriber has all its messages or is disconnected"(seed) {
    const [cluster, prng] = [clusterOf(seed), new Prng(seed)];
    const publisher = new SimRedis(cluster, 0);
    const unaffected = subscriber(cluster, 2, "PSUBSCRIBE other*");
    for (const fault of FAULTS)
      for (const forMs of [prng.pick([300, 1000, 2000]), 3000, prng.pick([6000, 12_000])]) {
        // With a channel for each message, the report of one loss cannot hide another loss.
        const singles = numbers(30).map((at) => subscriber(cluster, 2, `SUBSCRIBE news${at}`));
        const patterns = [0, 1, 2].map((node) => subscriber(cluster, node, "PSUBSCRIBE news*"));
        fault(cluster, forMs);
        for (const at of numbers(30)) {
          void publisher.send(`PUBLISH news${at} ${at}`);
          cluster.world.run(forMs / 25);
        }
        cluster.world.run(SETTLE_MS);
        for (const [at, client] of singles.entries()) expectAllOrDisconnected(client, [at]);
        for (const client of patterns) expectAllOrDisconnected(client, numbers(30));
        assert.deepEqual([patterns[0].isCutOff, unaffected.isCutOff], [false, false]);
        for (const { connection } of [...singles, ...patterns]) connection.closed();
      }
  },

  "a loss on more channels than a report can name disconnects their subscribers too"(seed) {
    const cluster = clusterOf(seed);
    const last = subscriber(cluster, 2, `SUBSCRIBE news${LOST_CHANNELS_MAX}`);
    cluster.after(10_000, cluster.cutOff([2]));
    cluster.world.run(8000);
    new SimRedis(cluster, 0).ask(
      ...numbers(LOST_CHANNELS_MAX + 1).map((at) => `PUBLISH news${at} 0`),
    );
    cluster.world.run(SETTLE_MS);
    assert.ok(last.isCutOff);
  },

  "a burst of 40 MB arrives whole at a node that stalls for half a second"(seed) {
    const cluster = clusterOf(seed);
    const client = subscriber(cluster, 2);
    cluster.machines[2].pause(500);
    new SimRedis(cluster, 0).ask(...burstOf(400));
    cluster.world.run(5000);
    assert.deepEqual([received(client), client.isCutOff], [numbers(400), false]);
  },

  "queues that overflow disconnect a subscriber again only after a pause"(seed) {
    const cluster = clusterOf(seed);
    const [firstMs, secondMs] = [0, 1].map((node) => {
      const client = subscriber(cluster, 2);
      cluster.machines[2].pause(200);
      // Many publishers at once leave no time for backpressure.
      for (const _ of numbers(20))
        void new SimRedis(cluster, node).send(["PUBLISH", "news", LARGE.repeat(10)]);
      cluster.waitFor("the disconnection", () => client.isCutOff, SETTLE_MS);
      return cluster.nowMs;
    });
    assert.ok(secondMs - firstMs > 0.8 * DISCONNECT_EVERY_MS, `after ${secondMs - firstMs} ms`);
  },

  "PUBLISH waits for a far node only behind a full batch, and that node gets all messages"(seed) {
    const cluster = new SickCluster(seed, { nodes: 3 });
    const { sim } = cluster;
    cluster.kinds = ["PUT", "GET"];
    cluster.callsPerSecond = 40;
    cluster.run(4000);
    cluster.sicken([2], "far");
    cluster.run(SETTLE_MS);
    assert.equal(cluster.local(0).cluster.aside.causeOf(cluster.local(2).id), "far");
    const [client, publisher] = [subscriber(sim, 2), new SimRedis(sim, 0)];
    const waits = burstOf(5).map((command) => {
      const startMs = sim.nowMs;
      publisher.ask(command);
      return sim.nowMs - startMs > 25;
    });
    // The first message is in flight, and the next three fill a batch.
    assert.deepEqual(waits, [false, false, false, false, true]);
    cluster.run(3000);
    assert.deepEqual([received(client), client.isCutOff], [numbers(5), false]);
  },
};

export function runChannels(seed: number): string {
  for (const scene of Object.values(CHANNEL_SCENES)) scene(seed);
  return "";
}

export const NAMED_SCENES: Scenes = {
  channels: (seed) => runChannels(seed),
};
