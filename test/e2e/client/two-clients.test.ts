/** Two applications on real nodes, each with the address of its own node. */
import { expect, test } from "bun:test";
import { type Bucket, HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { withCluster } from "../../harness/node-process.ts";

const BUCKETS = {
  plain: {},
  latest: { conflicts: "lww" },
  sibling: { blindPut: "sibling" },
  strong: { strong: true },
};

async function race(a: Bucket<number>, b: Bucket<number>, key: string): Promise<void> {
  const first = await Promise.all([a, b].map((each, at) => each.getOrSet(key, () => at)));
  expect(first[1]).toBe(first[0]!);
  await Promise.all([a, b].map((each) => each.update(key, (count) => count! + 1)));
  expect(await a.get(key)).toBe(first[0]! + 2);
  const other = `${key}/other`;
  expect(await a.getOrSet(other, () => b.put(other, 1).then(() => 2))).toBe(1);
  expect(await b.get(other)).toBe(1);
}

test(
  "update and getOrSet lose no write of another client",
  () =>
    withCluster(3, async (cluster) => {
      await untilAllUp(cluster);
      const clients = cluster.urls.map((url) => new HutchClient({ urls: [url] }));
      for (const client of clients) await client.ensure(BUCKETS);
      for (const name of Object.keys(BUCKETS))
        for (let key = 0; key < 25; key++)
          await race(clients[0]!.bucket(name), clients[1]!.bucket(name), `${key}`);
    }),
  120_000,
);
