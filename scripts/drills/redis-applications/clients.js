/** node-redis and ioredis: optimistic transactions, and a database in the address. */
import assert from "node:assert/strict";
import { Redis } from "ioredis";
import { createClient, WatchError } from "redis";
import { check, together, URLS } from "./check.js";

async function increment(client, key) {
  await client.watch(key);
  const count = Number(await client.get(key));
  try {
    await client
      .multi()
      .set(key, count + 1)
      .exec();
  } catch (error) {
    if (!(error instanceof WatchError)) throw error;
    await increment(client, key);
  }
}

for (const RESP of [2, 3])
  await check(`node-redis, RESP${RESP}: four clients count to 100 with watch`, async () => {
    const key = `watched:${RESP}`;
    const clients = await together(4, (at) => createClient({ url: URLS[at % 2], RESP }).connect());
    await together(4, async (at) => {
      for (let round = 0; round < 25; round++) await increment(clients[at], key);
    });
    assert.equal(await clients[0].get(key), "100");
  });

await check("node-redis: watch of two keys is refused, and nothing is written", async () => {
  const client = await createClient({ url: URLS[0] }).connect();
  await client.watch(["from", "to"]);
  await assert.rejects(client.multi().decr("from").exec(), /watch/i);
  assert.equal(await client.exists(["from", "to"]), 0);
});

await check("node-redis and ioredis: multi on two keys needs split", async () => {
  for (const client of [await createClient({ url: URLS[0] }).connect(), new Redis(URLS[1])]) {
    const isSplit = process.env.MULTI_KEY === "split";
    const transfer = client.multi().decr("payer").incr("payee").exec();
    // ioredis throws the reply to `EXEC`, with the refusals before it.
    const isRefusal = (error) => (error.previousErrors?.[0] ?? error).message.includes("CROSSSLOT");
    await (isSplit ? transfer : assert.rejects(transfer, isRefusal));
    assert.equal(await client.del(["payer", "payee"]), isSplit ? 2 : 0);
  }
});

await check("ioredis: /1 is a database of its own, also for FLUSHDB", async () => {
  const [zero, one] = [new Redis(URLS[0]), new Redis(`${URLS[1]}/1`)];
  await zero.set("place", "zero");
  await one.set("place", "one");
  assert.deepEqual([await zero.get("place"), await one.get("place")], ["zero", "one"]);
  await one.flushdb();
  assert.deepEqual([await zero.get("place"), await one.get("place")], ["zero", null]);
});

process.exit();
