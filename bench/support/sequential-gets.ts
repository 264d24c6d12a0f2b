/**
 * The CPU time of one application for sequential reads, through the built client and through ioredis in turn. It is
 * bundled, and runs on Node and on Bun: PROGRAM URL REDIS-PORT ROUNDS SECONDS. It prints microseconds as JSON.
 */
import { Redis } from "ioredis";
import { HutchClient, text } from "../../src/client/direct/index.ts";

const [url, port, rounds, seconds] = process.argv.slice(2) as [string, string, string, string];
const bucket = new HutchClient({ urls: [url] }).bucket("bench", { codec: text() });
const redis = new Redis(Number(port), "127.0.0.1");
const value = "x".repeat(100);
await Promise.all([bucket.put("key", value), redis.set("key", value)]);

async function cpuUsOf(get: () => Promise<unknown>, forSeconds: number): Promise<number> {
  const [before, endMs] = [process.cpuUsage(), performance.now() + 1000 * forSeconds];
  let count = 0;
  for (; performance.now() < endMs; count++)
    if ((await get()) !== value) throw new Error("A read returned another value");
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

const pairs: (readonly [own: number, peer: number])[] = [];
// The first round warms up.
for (let round = 0; round <= Number(rounds); round++) {
  const own = await cpuUsOf(() => bucket.get("key"), Number(seconds));
  pairs.push([own, await cpuUsOf(() => redis.get("key"), Number(seconds))]);
}
console.log(JSON.stringify(pairs.slice(1)));
redis.disconnect();
