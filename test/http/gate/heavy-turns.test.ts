/** A node measures what a call costs. On the virtual clock, one that waits for nothing costs nothing. */
// Needs real time.
import { expect, test } from "bun:test";
import { NODE_URL, startLocalNode } from "../../client/local-node.ts";

const READS = 50;

test("expensive reads that wait for nothing are spread over turns", async () => {
  const node = await startLocalNode();
  const send = (init = {}) => node.send(`${NODE_URL}/v1/kv/demo/k`, init);
  try {
    await send({ method: "PUT", body: "x".repeat(400_000) });
    await send();
    await new Promise(setImmediate);
    let endedCount = 0;
    const inOneTurn = new Promise<number>((resolve) => setImmediate(() => resolve(endedCount)));
    const read = () => send().then(({ ok }) => (endedCount += Number(ok)));
    await Promise.all(Array.from({ length: READS }, read));
    expect(await inOneTurn).toBeLessThanOrEqual(6);
    expect(endedCount).toBe(READS);
  } finally {
    await node.close();
  }
});
