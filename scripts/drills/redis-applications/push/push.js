/** One transaction of ioredis or node-redis, for `../../redis-failures.ts`. */
import { text } from "node:stream/consumers";

const [library, key, size] = process.argv.slice(2);
const { Redis, createClient } = await import(library);
const url = process.env.REDIS_URL;
const client = library === "ioredis" ? new Redis(url) : createClient({ url });
client.on("error", (error) => console.error(`${library}: ${error.message}`));
if (library !== "ioredis") await client.connect();
await client.ping();
console.log("ready");
if ((await text(process.stdin)) === "") process.exit(1);
const multi = client.multi();
multi[library === "ioredis" ? "rpush" : "rPush"](key, "x".repeat(Number(size))).expire(key, 600);
console.log(
  await multi.exec().then(
    () => "ok",
    (error) => `error ${error.message}`,
  ),
);
process.exit();
