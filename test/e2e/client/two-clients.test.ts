/** Two applications on real nodes, each with the address of its own node. */
// Needs real time.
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

const RACES = 25;
/** On a busy machine a coordinator or leader may change, and a write then ends with an unknown outcome. */
const UNDECIDED_RACES_MAX = 2;

/** Returns false if a write has had an unknown outcome, so that no exact result can be expected. */
async function race(a: Bucket<number>, b: Bucket<number>, key: string): Promise<boolean> {
  const errors = [];
  const onError = (error: unknown): void => void errors.push(error);
  const other = `${key}/other`;
  const first = await Promise.all(
    [a, b].map((each, at) => each.getOrSet(key, () => at, { onError })),
  );
  await Promise.all([a, b].map((each) => each.update(key, (count) => count! + 1).catch(onError)));
  const overtaken = await a.getOrSet(other, () => b.put(other, 1).then(() => 2), { onError });
  expect(errors.filter(({ code }) => code !== "write-indeterminate")).toEqual([]);
  if (errors.length > 0) return false;
  expect([first[1], await a.get(key)]).toEqual([first[0], first[0]! + 2]);
  expect([overtaken, await b.get(other)]).toEqual([1, 1]);
  return true;
}

test("update and getOrSet lose no write of another client", () =>
  withCluster(3, async (cluster) => {
    await untilAllUp(cluster);
    const clients = cluster.urls.map((url) => new HutchClient({ urls: [url] }));
    for (const client of clients) await client.ensure(BUCKETS);
    for (const name of Object.keys(BUCKETS)) {
      const [a, b] = clients.map((client) => client.bucket<number>(name));
      for (let key = 0, decided = 0; decided < RACES; key++) {
        expect(key - decided).toBeLessThanOrEqual(UNDECIDED_RACES_MAX);
        if (await race(a!, b!, `${key}`)) decided++;
      }
    }
  }));
