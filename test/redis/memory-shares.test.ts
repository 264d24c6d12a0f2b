/** The caches and the strings of Redis commands on a node with little memory. */
import { expect, test } from "bun:test";
import { blockShareBytes, bucketShareBytes } from "../../src/ports/memory-shares.ts";
import { appendedText, repeatedText } from "../../src/redis/limits/joined-text.ts";
import { Meter } from "../../src/redis/limits/meter.ts";
import { runCall } from "../../src/redis/minted-call.ts";
import { ANY_VERSION, wordsOfStep } from "../../src/redis/atomic-step.ts";
import { byteText } from "../../src/redis/byte-text.ts";
import { Scripts } from "../../src/redis/scripts.ts";
import { DecodedCollections } from "../../src/redis/values/decoded-collections.ts";
import { storedOf } from "../../src/redis/values/stored-entry.ts";

const MIB = 1024 * 1024;
const memoryOf = (mib: number) => ({ isOver: false, limitBytes: mib * MIB });

test("the default caches fit into 1 GiB, and shrink below it", () => {
  const settings = { blockCacheBytes: 32 * MIB, cacheBytes: 256 * MIB };
  const nodes = [256, 1024, 4096].map(memoryOf);
  expect(nodes.map((memory) => bucketShareBytes(memory) / MIB)).toEqual([32, 288, 2560]);
  expect(nodes.map((memory) => blockShareBytes(memory, settings) / MIB)).toEqual([4, 32, 32]);
  expect(blockShareBytes(nodes[2], { ...settings, blockCacheBytes: 2048 * MIB })).toBe(2048 * MIB);
});

test("decoded collections are evicted beyond their share, and dropped in a shortage", () => {
  const releases: (() => void)[] = [];
  const cache = DecodedCollections.of(
    {},
    { ...memoryOf(64), onShortage: (release) => releases.push(release) },
  );
  const stored = storedOf({
    value: { kind: "list", items: ["v".repeat(600_000)] },
    expiresAtMs: 0,
  });
  const read = (key: string) => cache.entryOf("b", key, "etag", stored).value;
  const first = read("a");
  expect(read("a")).toBe(first);
  read("b");
  const second = read("a");
  expect(second).not.toBe(first);
  for (const release of releases) release();
  expect(read("a")).not.toBe(second);
});

test("the oldest script is evicted beyond the share of scripts", () => {
  const scripts = new Scripts(memoryOf(16));
  const hashes = [0, 1, 2, 2].map((at) => scripts.remember(`return ${at}`.padEnd(60_000)));
  expect(() => scripts.withSource(["EVALSHA", hashes[0]!])).toThrow("NOSCRIPT");
  expect(scripts.withSource(["EVALSHA", hashes[1]!])[1]).toStartWith("return 1");
});

test("strings that are allocated at once equal those that are deferred", () => {
  const meter = new Meter(undefined, { workMax: 1e8, memory: memoryOf(0) });
  for (const text of ["", "a", "abc"])
    for (const count of [0, 1, 2, 3, 65_536, 200_001])
      expect(appendedText(repeatedText(text, count, meter), "!", meter)).toBe(
        `${text.repeat(count)}!`,
      );
});

test("a transaction whose replies exceed the free memory stores nothing", () => {
  const memory = { ...memoryOf(256), hasRoomFor: (bytes: number) => bytes < 100 * MIB };
  const run = (count: number) => {
    const commands = [
      ["SETRANGE", "k", "1000000", "x"],
      ...Array.from({ length: count }, () => ["GET", "k"]),
    ];
    const call = {
      key: "k",
      commands: [wordsOfStep({ version: ANY_VERSION, commands })],
      others: [],
    };
    const turn = { workMax: 1e8, memory, add: () => undefined };
    return runCall(call, undefined, { nowMs: 0, seed: 0, bytesMax: MIB, ttlMs: 0 }, turn as never);
  };
  expect(run(5).change).not.toBe("none");
  const { change, result } = run(200);
  expect([change, byteText(result)]).toEqual(["none", expect.stringContaining("no memory left")]);
});
