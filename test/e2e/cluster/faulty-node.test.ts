/** Three real nodes, one of which accepts no connections (healthy majority). */
// Needs real time.
import { expect, test } from "bun:test";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { type ClusterProcess, withCluster } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);
const ALL = { "X-Consistency": "ALL", "X-Timeout": "10s" };

async function untilText(url: string, wanted: string): Promise<void> {
  const look = async (): Promise<string> => (await fetch(url)).text();
  await until(`${url} says "${wanted}"`, look, (text) => text.includes(wanted));
}

test("a node restarts beside one that cannot be called, with 256 partitions and a bucket of two replicas", async () => {
  const relay = await PeerRelay.start(3);
  const body = async (cluster: ClusterProcess): Promise<void> => {
    await untilAllUp(cluster);
    const pairs = `${cluster.url(0)}/v1/buckets/pairs`;
    expect((await fetch(pairs, { method: "PUT", body: '{"n":2}' })).status).toBe(200);
    for (const bucket of ["plain", "pairs"])
      for (const key of KEYS) {
        const init = { method: "PUT", body: `value of ${key}`, headers: ALL };
        expect((await fetch(cluster.key(0, bucket, key), init)).status).toBe(204);
      }
    relay.dropCallsTo(2);
    await cluster.kill(0, "SIGTERM");
    await cluster.restart(0);
    for (const key of KEYS) await untilText(cluster.key(1, "plain", key), `value of ${key}`);
    relay.heal("reset");
    await untilAllUp(cluster);
    for (const key of KEYS) await untilText(cluster.key(0, "pairs", key), `value of ${key}`);
  };
  try {
    await withCluster(3, body, { args: ["--partitions", "256"], argsOf: (at) => relay.argsOf(at) });
  } finally {
    relay.stop();
  }
});
