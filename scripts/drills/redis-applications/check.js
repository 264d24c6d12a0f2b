/** What the Node programs share: the addresses of two nodes, and how a check is reported. */
import assert from "node:assert/strict";

export const URLS = [process.env.REDIS_URL, process.env.OTHER_REDIS_URL];
assert(URLS.every(Boolean), "Run this program with `bun scripts/drills/redis-applications.ts`");

export async function check(what, run) {
  try {
    await run();
    console.log(`ok      ${what}`);
  } catch (error) {
    console.log(`FAILED  ${what}\n`, error);
    process.exitCode = 1;
  }
}

/** Runs `run` `count` times at once. */
export const together = (count, run) =>
  Promise.all(Array.from({ length: count }, (_, index) => run(index)));
