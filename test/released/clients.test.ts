/** The client of each release with a current node, and the current client with the node of the previous one. */
// Needs real time.
import { expect } from "bun:test";
import { join } from "node:path";
import { HutchClient } from "../../src/client/index.ts";
import { NodeProcess, withDirectory, withNode } from "../harness/node-process.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { COMMITS, PREVIOUS_RELEASE } from "./releases.ts";
import { ignoredOptions } from "../support/ignored-options.ts";
import { sliced } from "../support/long-run.ts";
import { testUnless } from "../harness/skips.ts";

const times = (count: number, call: (index: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, index) => call(index)));

/** The calls that all releases have. */
async function useIt(client: HutchClient): Promise<void> {
  const bucket = client.bucket<number>("released");
  await times(200, (key) => bucket.put(`${key}`, key, { ttl: 600, metadata: { a: "b" } }));
  expect(await times(200, (key) => bucket.get(`${key}`))).toEqual([...Array(200).keys()]);
  expect([await bucket.has("7"), await bucket.has("none")]).toEqual([true, false]);
  expect((await bucket.update("7", (now) => now! + 1)).value).toBe(8);
  await bucket.delete("7");
  const results = await bucket.batch([
    { op: "put", key: "b", value: 1 },
    { op: "get", key: "7" },
  ]);
  expect(results.map(({ kind }) => kind)).toEqual(["written", "absent"]);
  expect(await Array.fromAsync(bucket.keys())).toHaveLength(200);
}

/** Each kind of request, from a client that adds its options to all. */
async function useOptions(client: HutchClient): Promise<void> {
  const bucket = client.bucket<number>("options");
  await client.ensure?.({ options: { ttl: "2h" } });
  await times(3, (key) => bucket.put(`${key}`, key));
  await times(3, (key) => bucket.has(`${key}`));
  await bucket.patch?.("n", { increment: 1 });
  await bucket.add?.(1, { prefix: "added/" });
  await bucket.touch?.("1", { ttl: 9000 });
  await bucket.delete("2");
  await bucket.batch([{ op: "put", key: "b", value: 1 }]);
  await Array.fromAsync(bucket.entries());
  for await (const _ of bucket.watch?.({ since: "0" }) ?? []) break;
  await (await bucket.deletePrefix?.("added/"))?.done();
}

/** The last client that was written before nodes had a rule for the options that a route does not take. */
const BEFORE_THE_RULE = "1e439ab";

for (const release of sliced(COMMITS, [BEFORE_THE_RULE, PREVIOUS_RELEASE]))
  testUnless(lackingHistory(release))(
    `the client of ${release} works with the current node, and for the previous release the reverse`,
    () =>
      withDirectory(async (directory) => {
        const checkout = await checkOut(release, join(directory, "released"));
        const released = await import(join(checkout, "src/client/index.ts"));
        await withNode(async (current) => {
          await useIt(new released.HutchClient({ urls: [current.url] }));
          const options = { consistency: "ALL", session: true, timeoutMs: 20_000 };
          await useOptions(new released.HutchClient({ urls: [current.url], ...options }));
          expect(await ignoredOptions(current)).toEqual([]);
        });

        if (release !== PREVIOUS_RELEASE) return;
        const node = await NodeProcess.start(join(directory, "n1"), { checkout });
        try {
          const client = new HutchClient({ urls: [node.url] });
          await useIt(client);
          const bucket = client.bucket("released");
          await times(20, (value) => bucket.put("ordered", value));
          expect(await bucket.getOrSet("ordered", () => -1)).toBe(19);
          expect(await bucket.touch("1", { ttl: 900 })).toBe(true);
        } finally {
          await node.end("SIGKILL");
        }
      }),
  );
