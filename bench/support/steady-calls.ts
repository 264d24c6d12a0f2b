/**
 * An application that reads, writes and takes leases in an open loop, bundled for Node and Bun: PROGRAM URLS SECONDS.
 * It warms up, prints a line, and measures from the end of its standard input. Then it prints its calls as JSON.
 */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { HutchClient, HutchError } from "../../src/client/index.ts";

export interface SteadyCall {
  readonly kind: string;
  readonly dueMs: number;
  /** From the moment at which the call was due. */
  readonly tookMs: number;
  /** "" for a call that succeeded. */
  readonly failure: string;
}

/** Each kind of call begins 20 times a second. */
const INTERVAL_MS = 50;
const WARMUP_SECONDS = 2;
const KEYS = 100;

const [urls, seconds] = process.argv.slice(2) as [string, string];
const client = new HutchClient({ urls: urls.split(",") });
await client.ensure({ locks: { strong: true } });
const [data, locks] = [client.bucket(`data-${process.pid}`), client.bucket("locks")];
let lockCount = 0;

const CALLS: Readonly<Record<string, (index: number) => Promise<unknown>>> = {
  async read(index) {
    if ((await data.get(`read-${index % KEYS}`)) !== index % KEYS) throw new Error("wrong value");
  },
  write: (index) => data.put(`written-${index % KEYS}`, index),
  async lease() {
    const lease = await locks.lease(`${process.pid}-${lockCount++}`, { ttl: "5s" });
    if (lease === undefined) throw new Error("a free lock was reported as held");
    await lease.release();
  },
};

async function callFor(durationMs: number): Promise<SteadyCall[]> {
  const calls: Promise<SteadyCall>[] = [];
  const startMs = performance.now();
  for (let dueMs = 0; dueMs < durationMs; dueMs += INTERVAL_MS) {
    await sleep(Math.max(0, startMs + dueMs - performance.now()));
    for (const [kind, call] of Object.entries(CALLS)) {
      const ended = (failure: string): SteadyCall => ({
        kind,
        dueMs,
        tookMs: performance.now() - startMs - dueMs,
        failure,
      });
      calls.push(
        call(dueMs / INTERVAL_MS).then(
          () => ended(""),
          (error) => ended(error instanceof HutchError ? error.code : String(error)),
        ),
      );
    }
  }
  return Promise.all(calls);
}

for (let index = 0; index < KEYS; index++) await data.put(`read-${index}`, index);
const failed = (await callFor(1000 * WARMUP_SECONDS)).find(({ failure }) => failure !== "");
if (failed !== undefined)
  throw new Error(`A ${failed.kind} of the warm-up failed: ${failed.failure}`);
console.log();
await once(process.stdin.resume(), "end");
console.log(JSON.stringify(await callFor(1000 * Number(seconds))));
