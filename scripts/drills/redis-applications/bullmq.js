/** BullMQ needs atomic writes of several keys. It has to fail with a reason, and leave no part of a job. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { check, URLS } from "./check.js";

const connection = new Redis(URLS[0], { maxRetriesPerRequest: null });

function isExplained(error) {
  console.log(`        ${error.message}`);
  return /one key at a time|writes several keys|may write one of them|there are no streams/.test(
    error.message,
  );
}

await check("BullMQ: adding a job is refused with the reason", async () => {
  const queue = new Queue("mail", { connection });
  await assert.rejects(queue.add("welcome", { to: "Ann" }), isExplained);
  await assert.rejects(queue.add("reminder", { to: "Ann" }, { delay: 1000 }), isExplained);
});

await check("BullMQ: a worker reports the reason", async () => {
  const worker = new Worker("mail", async () => undefined, { connection });
  const [error] = await once(worker, "error");
  worker.on("error", () => undefined);
  assert(isExplained(error));
});

await check("BullMQ: only the queue's settings are stored", async () => {
  assert.deepEqual(await connection.keys("bull:*"), ["bull:mail:meta"]);
});

process.exit();
