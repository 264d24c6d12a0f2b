/** The calls of `hutch/client` besides plain reads and writes. Each throws if it fails or gets a wrong result. */
import type { HutchClient } from "../../src/client/index.ts";
import { WrongRead } from "./ledger.ts";

const CACHED_KEYS = 100;

export type OtherCalls = Readonly<Record<string, (index: number) => Promise<unknown>>>;

export async function otherCallsOf(client: HutchClient): Promise<OtherCalls> {
  await client.ensure({ cached: { cache: { bytesMax: "1MiB" } }, strong: { strong: true } });
  const bucket = (name: string) => client.bucket<number>(name);
  for (let key = 0; key < CACHED_KEYS; key++) await bucket("cached").put(`${key}`, key);
  const expectValue = (found: unknown, wanted: number, key: string): void => {
    if (found !== wanted) throw new WrongRead("stale-read", key);
  };
  // A new key for each write keeps the calls from waiting for each other, and shows a write that counts twice.
  return {
    increment: async (index) =>
      expectValue(await bucket("counts").patch(`${index}`, { increment: 1 }), 1, `${index}`),
    update: async (index) =>
      expectValue(
        (await bucket("updates").update(`${index}`, (now = 0) => now + 1)).value,
        1,
        `${index}`,
      ),
    // The keys of a node that has failed are misses.
    "cache read": async (index) => {
      const key = index % CACHED_KEYS;
      expectValue((await bucket("cached").get(`${key}`)) ?? key, key, `${key}`);
    },
    "strong write": (index) => bucket("strong").put(`${index}`, index),
  };
}
