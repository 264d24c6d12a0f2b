/** Writes the bench's keys in order to a Kvrocks on this machine: bun bench/depth/fill-kvrocks.ts PORT KEYS VALUES */
import { Redis } from "ioredis";
import { VALUES, type ValuesName, keyOf } from "./records.ts";

const BATCH_KEYS = 500;

const [port, keyCount] = process.argv.slice(2).map(Number) as [number, number];
const values = VALUES[process.argv[4] as ValuesName];
const client = new Redis({ host: "127.0.0.1", port });
let previous: Promise<unknown> = Promise.resolve();
for (let first = 0; first < keyCount; first += BATCH_KEYS) {
  const words: Buffer[] = [];
  for (let key = first; key < Math.min(keyCount, first + BATCH_KEYS); key++)
    words.push(Buffer.from(keyOf(key)), Buffer.from(values.of(key)));
  // Two batches are under way, so that the server does not wait for this process.
  const sent = client.call("MSET", words);
  await previous;
  previous = sent;
}
await previous;
client.disconnect();
