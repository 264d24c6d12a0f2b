/** One key that everybody reads through all nodes at once, which share their reads of it, while it is written and nodes are killed and cut off: nobody is shown less than was acknowledged when he asked. */
// Needs real time.
import { expect, test } from "bun:test";
import { RealWorld } from "../../harness/nemesis/real-world.ts";
import { nameOf, untilAllUp } from "../../harness/cluster-eyes.ts";
import { until } from "../../harness/until.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { type ClusterProcess, withCluster } from "../../harness/node-process.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const NODES = 3;
const READERS = 48;
const PATH = "/v1/kv/b/hot";
/** Of owners only, so that what was acknowledged is what is read. */
const STRICT = { "X-Consistency": "r=2, w=2, sloppy=?0", "X-Timeout": "1s" };
const ALL_VALUES = { ...STRICT, Accept: "application/vnd.hutch.siblings+json" };

test("a key that everybody reads is never shown older than what was acknowledged", async () => {
  const relay = await PeerRelay.start(NODES);
  const body = async (cluster: ClusterProcess): Promise<void> => {
    await untilAllUp(cluster);
    const places = cluster.urls.map((url, index) => ({ name: nameOf(index), url }));
    const world = new RealWorld(places, performance.now());
    let acknowledged = 0;
    let reads = 0;
    let isOver = false;
    const old: string[] = [];
    const write = async (): Promise<void> => {
      for (let value = 1; !isOver; value++) {
        const init = { method: "PUT", body: `${value}`, headers: STRICT };
        const heard = await world.send(value % NODES, PATH, init);
        if (typeof heard !== "string" && heard.status === 204) acknowledged = value;
      }
    };
    const read = async (_: unknown, reader: number): Promise<void> => {
      while (!isOver) {
        const least = acknowledged;
        const heard = await world.send(reader % NODES, PATH, { headers: ALL_VALUES });
        if (typeof heard === "string" || heard.status !== 200) await Bun.sleep(20);
        else {
          const { siblings } = JSON.parse(heard.text) as { siblings: { value: string }[] };
          const newest = Math.max(...siblings.map(({ value }) => Number(value)));
          if (newest < least) old.push(`${newest} after ${least}`);
          reads++;
        }
      }
    };
    const clients = [write(), ...Array.from({ length: READERS }, read)];
    await Bun.sleep(500);
    await cluster.kill(0);
    await Bun.sleep(500);
    await cluster.restart(0);
    relay.partition([1], [0, 2], "hold");
    await Bun.sleep(1000);
    relay.heal("reset");
    await Bun.sleep(500);
    try {
      await until(
        "more than 20 writes and 500 reads have succeeded",
        async () => ({ acknowledged, reads }),
        (counts) => counts.acknowledged > 20 && counts.reads > 500,
        60_000,
      );
    } finally {
      isOver = true;
      await Promise.all(clients);
    }
    expect(old).toEqual([]);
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
