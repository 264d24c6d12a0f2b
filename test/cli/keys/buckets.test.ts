/** What `hutch buckets` asks for and shows. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { bucketsLines, cacheLines, changeFrom, sizeLines } from "../../../src/cli/keys/buckets.ts";
import { withFreshSizes } from "../../../src/cli/keys/fresh-sizes.ts";
import { HutchError } from "../../../src/base/errors.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../src/quorum/operation.ts";

describe("hutch buckets", () => {
  test("a change names only what was given, in the units of the interface", () => {
    const options = { ttl: "7d", n: "2", strict: "true", valueBytesMax: "64KiB", conflicts: "lww" };
    expect(changeFrom(options)).toEqual({
      ttl: 604_800,
      n: 2,
      strict: true,
      valueBytesMax: 65_536,
      conflicts: "lww",
    });
    expect(changeFrom({ ttl: "0" })).toEqual({ ttl: 0 });
    expect(changeFrom({})).toEqual({});
    expect(changeFrom({ cache: "64MiB" })).toEqual({ cache: { bytesMax: 67_108_864 } });
    expect(changeFrom({ cachePolicy: "lfu" })).toEqual({ cache: { policy: "lfu" } });
    for (const cache of ["none", "0", "off"])
      expect(changeFrom({ cache })).toEqual({ cache: null });
  });

  test("what is no such value is refused with its flag", () => {
    for (const [name, value] of [
      ["n", "two"],
      ["ttl", "1500ms"],
      ["strict", "perhaps"],
      ["valueBytesMax", "big"],
    ] as const)
      expect(() => changeFrom({ [name]: value })).toThrow(
        /^Cannot use --(n|ttl|strict|value-bytes-max) "/,
      );
  });

  test("caches are shown with what they are good for, in 80 columns", () => {
    const counts = { keys: 1_234_567, hits: 975, misses: 25, evictions: 12_345_678 };
    const room = { bytes: 50 * 1_048_576, roomBytes: 200 * 1_048_576 };
    const cache = { bucket: "a".repeat(63), policy: "volatile-ttl", ...room, ...counts };
    const lines = cacheLines({ caches: [cache], silent: ["n3"] }, 80);
    for (const line of lines) expect(Bun.stringWidth(line)).toBeLessThanOrEqual(80);
    expect(lines[2]).toMatch(/25\.0 %.*1,234,567.*97\.5 %.*12,345,678/);
    expect(lines.at(-1)).toContain("n3");
    expect(cacheLines({ caches: [], silent: [] }, 80)).toEqual([]);
  });

  test("the table fits 80 columns with the longest name", () => {
    const bucket = {
      name: "a".repeat(63),
      n: 3,
      conflicts: "siblings",
      blindPut: "supersede",
      consistency: "QUORUM",
      strict: false,
      ttl: 60,
      siblingsMax: 50,
      valueBytesMax: 1_048_576,
    };
    const lines = bucketsLines({ buckets: [bucket] }, 80);
    for (const line of lines) expect(Bun.stringWidth(line)).toBeLessThanOrEqual(80);
    expect(lines[1]).toContain("1m");
    expect(bucketsLines({ buckets: [] }, 80)).toHaveLength(1);
    expect(bucketsLines({ buckets: [{ ...bucket, strong: true }] }, 200)[1]).toMatch(
      / strong +- +STRONG/,
    );
    const problem = "Cannot serve bucket b";
    const refused = { name: "b", problem };
    expect(bucketsLines({ buckets: [refused, bucket] }, 80)).toEqual([...lines, problem]);
  });

  test("a size of 0 that lacks a node is shown as unknown", () => {
    const rowOf = (size: object) =>
      bucketsLines({ buckets: [{ ...DEFAULT_BUCKET_PROPERTIES, name: "b", size }] }, 120)[1];
    expect(rowOf({ keys: 0, bytes: 0, uncounted: ["n1"] })).toMatch(/^b +- +- /);
    expect(rowOf({ keys: 0, bytes: 0 })).toMatch(/^b +0 +0 B /);
    expect(rowOf({ keys: 2, bytes: 9, uncounted: ["n1"] })).toMatch(/^b +2 +9 B /);
  });

  test("only a size that was old when the command began is marked, in 80 columns", () => {
    const buckets = [20_000, 180_000].map((ageMs, index) => ({
      ...DEFAULT_BUCKET_PROPERTIES,
      name: `tenant-${index}`.padEnd(63, "x"),
      size: { keys: 29_853, bytes: 9_000_000, ageMs },
    }));
    const lines = bucketsLines({ buckets }, 80, 18_000);
    for (const line of lines) expect(Bun.stringWidth(line)).toBeLessThanOrEqual(80);
    expect(lines.map((line) => /\d+ \w+ ago/.exec(line)?.[0])).toEqual([
      undefined,
      undefined,
      "3 min ago",
      undefined,
    ]);
    expect(lines.at(-1)).toContain("hutch buckets show BUCKET");
    expect(bucketsLines({ buckets: buckets.slice(0, 1) }, 80, 18_000)).toHaveLength(2);
  });

  test("the size of one bucket is shown with its age if it is old", () => {
    const size = { keys: 1200, bytes: 2048 };
    expect(sizeLines({ ...size, ageMs: 900 }, 0)).toEqual(["", "size: 1,200 keys, 2.0 KiB"]);
    expect(sizeLines({ ...size, ageMs: 40_000 }, 0)[1]).toEndWith("KiB, counted 40 s ago");
    expect(sizeLines({ keys: 0, bytes: 0, uncounted: ["n1"] }, 0)[1]).toBe("size: unknown");
    expect(sizeLines(undefined, 0)).toEqual([]);
  });

  test.each([
    [
      "its time is up",
      20,
      (_: string, signal: AbortSignal) =>
        new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
    ],
    ["a request fails", 600_000, () => Promise.reject(new HutchError("unavailable", "down"))],
  ])("the wait for fresh sizes returns the old ones if %s", async (_, waitMs, json) => {
    const size = { keys: 1, bytes: 2, ageMs: 60_000 };
    const { buckets, waitedMs } = await withFreshSizes({ json }, [{ name: "b", size }], waitMs);
    expect(buckets).toEqual([{ name: "b", size: { ...size, ageMs: 60_000 + waitedMs } }]);
  });

  test("--quota-bytes takes a size, 0 or none", () => {
    const quotas = ["1KiB", "0", "none"].map((quotaBytes) => changeFrom({ quotaBytes }));
    expect(quotas).toEqual([1024, 0, 0].map((quotaBytes) => ({ quotaBytes })));
  });
});
