/** Rate limits and locks, which are Lua scripts on one key, from clients of two nodes at once. */
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { Redis } from "ioredis";
import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import { createClient } from "redis";
import Redlock from "redlock";
import { check, together, URLS } from "./check.js";

const ioredis = URLS.map((url) => new Redis(url));
const nodeRedis = await together(2, (at) => createClient({ url: URLS[at] }).connect());

async function isAllowed(limiter, user) {
  try {
    await limiter.consume(user);
    return true;
  } catch (refusal) {
    if (refusal instanceof RateLimiterRes) return false;
    throw refusal;
  }
}

for (const [name, clients] of Object.entries({ ioredis, "node-redis": nodeRedis }))
  await check(`rate-limiter-flexible on ${name}: 10 of 50 pass; block and delete`, async () => {
    const options = { points: 10, duration: 60, useRedisPackage: clients === nodeRedis };
    const limiters = clients.map(
      (storeClient) => new RateLimiterRedis({ storeClient, ...options }),
    );
    const allowed = await together(50, (at) => isAllowed(limiters[at % 2], name));
    assert.equal(allowed.filter(Boolean).length, 10);
    assert.equal((await limiters[0].get(name)).consumedPoints, 50);
    await limiters[0].delete(name);
    assert.equal(await isAllowed(limiters[1], name), true);
    await limiters[0].block(name, 60);
    assert.equal(await isAllowed(limiters[1], name), false);
  });

const redlocks = ioredis.map((client) => new Redlock([client], { retryCount: -1, retryDelay: 20 }));

await check("redlock: 20 holders of one resource never overlap; extend", async () => {
  let holderCount = 0;
  await together(20, async (at) => {
    const lock = await redlocks[at % 2].lock("printer", 10_000);
    assert.equal(++holderCount, 1);
    await lock.extend(10_000);
    await setTimeout(5);
    holderCount--;
    await lock.unlock();
  });
});

await check("redlock: a lock on two resources is refused, and neither is held", async () => {
  const redlock = new Redlock([ioredis[0]], { retryCount: 0 });
  redlock.on("clientError", (error) => console.log(`        ${error.message}`));
  await assert.rejects(redlock.lock(["left", "right"], 10_000));
  assert.equal(await ioredis[0].exists("left", "right"), 0);
});

process.exit();
