/**
 * The application of the drill. It writes and reads until its input ends, then reads all its writes
 * from all replicas, and prints a report as JSON. Each failed call is a line on standard error.
 */
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { HutchClient } from "hutch/client";

const WRITERS = 4;
const PAUSE_MS = 100;
/** The application stops by itself if the drill does not stop it. */
const RUN_MS_MAX = 60 * 60 * 1000;

const urls = (process.env.HUTCH_URL ?? "").split(",");
const client = new HutchClient({ urls, token: process.env.HUTCH_TOKEN });
const orders = client.bucket("orders");
const acknowledged = [];
const report = { calls: 0, failed: 0, slowestMs: 0, acknowledged: 0, lost: 0 };

async function call(what, action) {
  const startMs = performance.now();
  report.calls++;
  try {
    await action();
  } catch (error) {
    report.failed++;
    console.error(`${new Date().toISOString()} ${what}: ${error.code} ${error.message}`);
  }
  report.slowestMs = Math.max(report.slowestMs, Math.round(performance.now() - startMs));
}

async function write(key) {
  await orders.put(key, { key });
  if (acknowledged.push(key) === 1) console.log("writing");
}

async function read(key, options) {
  const order = await orders.get(key, options);
  if (order?.key !== key) throw new Error(`the acknowledged write reads ${JSON.stringify(order)}`);
}

let isRunning = true;
const writers = Array.from({ length: WRITERS }, async (_, writer) => {
  for (let number = 0; isRunning; number++) {
    const key = `${writer}-${number}`;
    await call(`put ${key}`, () => write(key));
    const earlier = acknowledged[Math.floor(Math.random() * acknowledged.length)];
    if (earlier !== undefined) await call(`get ${earlier}`, () => read(earlier));
    await sleep(PAUSE_MS);
  }
});
await Promise.race([text(process.stdin), sleep(RUN_MS_MAX, undefined, { ref: false })]);
isRunning = false;
await Promise.all(writers);

for (const key of acknowledged)
  await read(key, { consistency: "ALL" }).catch((error) => {
    report.lost++;
    console.error(`final read of ${key}: ${error.message}`);
  });
console.log(JSON.stringify({ ...report, acknowledged: acknowledged.length }));
