/** `DBSIZE` on a store that makes up its keys. */
import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import type { ListRequest } from "../../src/quorum/operation.ts";
import { manyKeysCommand } from "../../src/redis/many-keys.ts";

test.each([
  ["is exact up to 100,000 keys", 100_000, [123_456], 100_000, 100_000],
  ["is the estimate above that", 5_000_000, [4_900_000], 4_900_000, 101_000],
  ["counts on until the estimate is ready", 5_000_000, [0, 4_900_000], 4_900_000, 201_000],
  ["ignores an estimate that is too low", 120_500, [90_000], 120_500, 120_500],
])("DBSIZE %s", async (_, keyCount, estimates, expected, expectedListed) => {
  let [listed, asked] = [0, 0];
  const listings = {
    async list(_bucket: string, { start, limit }: ListRequest) {
      const after = Number.parseInt(utf8Text(start) || "0");
      const length = Math.min(limit, keyCount - after);
      listed += length;
      const keys = Array.from({ length }, (_key, at) => ({ key: utf8(`${after + at + 1}`) }));
      return { keys, prefixes: [], cursor: after + length < keyCount ? "more" : "" };
    },
  };
  const store = { listings, buckets: { sizes: async () => [{ keys: estimates[asked++] }] } };
  const bucket = { bucket: "app", world: { store, clock: {} }, caller: { requirePrefix() {} } };
  expect([await manyKeysCommand(["DBSIZE"])!(bucket as never), listed]).toEqual([
    expected,
    expectedListed,
  ]);
});
