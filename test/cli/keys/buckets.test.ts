/** What `hutch buckets` asks for and shows. */
import { describe, expect, test } from "bun:test";
import {
  bucketsLines,
  cacheLines,
  changeFrom,
  propertyLines,
} from "../../../src/cli/keys/buckets.ts";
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

  test("--quota-bytes takes a size, 0 or none", () => {
    const quotas = ["1KiB", "0", "none"].map((quotaBytes) => changeFrom({ quotaBytes }));
    expect(quotas).toEqual([1024, 0, 0].map((quotaBytes) => ({ quotaBytes })));
  });

  test("a property that an earlier version does not know is as usual there", () => {
    const lines = propertyLines({ n: 2, ttl: 60, siblingsMax: 50, valueBytesMax: 1_048_576 }, 80);
    expect(lines.join("\n")).toMatch(
      /--n +2\n.*--strong +false\n.*--read-only +false\n.*--ttl +1m/s,
    );
    expect(lines.join("\n")).not.toContain("undefined");
  });
});
