/**
 * The CPU time of one application for sequential reads, through the client and its peers in turn. It is bundled, and
 * runs on Node and on Bun: PROGRAM URL SOCKET REDIS-PORT ROUNDS SECONDS. It prints the microseconds of each round as JSON.
 */
import { Redis } from "ioredis";
import { HutchClient, text } from "../../src/client/index.ts";
import { orderIn } from "./timed-rounds.ts";

const [url, socket, port, rounds, seconds] = process.argv.slice(2);
const [overPort, overSocket] = [url!, `unix:${socket}`].map((address) =>
  new HutchClient({ urls: [address] }).bucket("bench", { codec: text() }),
);
const redis = new Redis(Number(port), "127.0.0.1");
const value = "x".repeat(100);
await Promise.all([overPort!.put("key", value), redis.set("key", value)]);

const WAYS: Readonly<Record<string, () => Promise<unknown>>> = {
  "hutch/client": () => overPort!.get("key"),
  "hutch/client, Unix socket": () => overSocket!.get("key"),
  fetch: async () => (await fetch(`${url}/v1/kv/bench/key`)).text(),
  ioredis: () => redis.get("key"),
};

async function cpuUsOf(get: () => Promise<unknown>): Promise<number> {
  const [before, endMs] = [process.cpuUsage(), performance.now() + 1000 * Number(seconds)];
  let count = 0;
  for (; performance.now() < endMs; count++)
    if ((await get()) !== value) throw new Error("A read returned another value");
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

for (const warmUp of Object.values(WAYS)) await cpuUsOf(warmUp);
const costs: Record<string, number[]> = {};
for (let round = 0; round < Number(rounds); round++)
  for (const [way, get] of orderIn(round, Object.entries(WAYS)))
    (costs[way] ??= []).push(await cpuUsOf(get));
console.log(JSON.stringify(costs));
redis.disconnect();
