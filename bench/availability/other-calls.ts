/** The calls of hutch besides plain reads and writes. Each throws if it fails or gets a wrong result. */
import type { HutchClient } from "../../src/client/index.ts";
import { WrongRead } from "./ledger.ts";

const CACHED_KEYS = 100;
const COUNTS = "counts";

export type OtherCalls = Readonly<Record<string, (index: number) => Promise<unknown>>>;

/** How an application keeps numbers. */
export interface Numbers {
  get(bucket: string, key: string): Promise<number | undefined>;
  put(bucket: string, key: string, value: number): Promise<unknown>;
  /** By a CRDT. Returns the new count. */
  increment(bucket: string, key: string): Promise<unknown>;
  /** Reads a new key, and writes it on a condition. Returns the new count. */
  update(bucket: string, key: string): Promise<unknown>;
}

export interface Counters {
  readonly counterCount: number;
  readonly countedTwiceCount: number;
}

export function clientNumbers(client: HutchClient): Numbers {
  const bucket = (name: string) => client.bucket<number>(name);
  return {
    get: (name, key) => bucket(name).get(key),
    put: (name, key, value) => bucket(name).put(key, value),
    increment: (name, key) => bucket(name).patch(key, { increment: 1 }),
    update: async (name, key) => (await bucket(name).update(key, (now = 0) => now + 1)).value,
  };
}

/** @param client only sets up the buckets */
export async function otherCallsOf(client: HutchClient, numbers: Numbers): Promise<OtherCalls> {
  await client.ensure({ cached: { cache: { bytesMax: "1MiB" } }, strong: { strong: true } });
  for (let key = 0; key < CACHED_KEYS; key++) await numbers.put("cached", `${key}`, key);
  const expectValue = (found: unknown, wanted: number, key: number): void => {
    if (found !== wanted) throw new WrongRead("stale-read", `${key}`);
  };
  // A new key for each write keeps the calls from waiting for each other, and shows a write that counts twice.
  return {
    increment: async (index) => expectValue(await numbers.increment(COUNTS, `${index}`), 1, index),
    update: async (index) => expectValue(await numbers.update("updates", `${index}`), 1, index),
    // The keys of a node that has failed are misses.
    "cache read": async (index) => {
      const key = index % CACHED_KEYS;
      expectValue((await numbers.get("cached", `${key}`)) ?? key, key, key);
    },
    "strong write": (index) => numbers.put("strong", `${index}`, index),
  };
}

/** Reads all counters, because an abandoned attempt may count after its call has returned, or has failed. */
export async function checkCounters(client: HutchClient): Promise<Counters> {
  const counters = { counterCount: 0, countedTwiceCount: 0 };
  for await (const { entry } of client.bucket<number>(COUNTS).entries()) {
    counters.counterCount++;
    if (entry.kind !== "value" || entry.value !== 1) counters.countedTwiceCount++;
  }
  return counters;
}
