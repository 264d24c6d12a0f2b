import { expect, test } from "bun:test";
import { pooledBytes, pooledCopy } from "../../../src/base/collections/byte-pool.ts";
import { Prng } from "../../../src/base/prng.ts";

test("parts are zeroed, have their length, and never overlap", () => {
  const prng = new Prng("byte pool");
  const parts = Array.from({ length: 200 }, (_, at) => {
    const length = prng.pick([0, 1, 100, 5000, 16_384, 16_385, 70_000]);
    const part = pooledBytes(length);
    expect(part).toEqual(new Uint8Array(length));
    return part.fill(at + 1);
  });
  for (const [at, part] of parts.entries())
    expect(part).toEqual(new Uint8Array(part.length).fill(at + 1));
});

test("short parts share a buffer, and a long one has its own", () => {
  const buffers = new Set(Array.from({ length: 100 }, () => pooledBytes(10).buffer));
  expect(buffers.size).toBeLessThanOrEqual(2);
  expect(pooledBytes(20_000).buffer.byteLength).toBe(20_000);
});

test("a copy does not follow its source", () => {
  const source = Uint8Array.of(1, 2, 3);
  const copy = pooledCopy(source.subarray(1));
  source.fill(0);
  expect([...copy]).toEqual([2, 3]);
});
