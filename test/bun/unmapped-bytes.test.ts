/** The memory that the guard compares with its limit. */
import { expect, test } from "bun:test";
import { unmappedBytes } from "../../src/bun/memory/unmapped-bytes.ts";

test("unmappedBytes() adds anonymous and shared memory, and leaves out mapped files", () => {
  const status = "VmRSS:\t 900 kB\nRssAnon:\t 30 kB\nRssFile:\t 868 kB\nRssShmem:\t 2 kB\n";
  expect(unmappedBytes(status)).toBe(32 * 1024);
});

test("unmappedBytes() is the resident size where the status has no RssAnon, as under gVisor", () => {
  const bytes = unmappedBytes("Name:\tbun\nVmSize:\t 9000 kB\nVmRSS:\t 900 kB\n");
  expect(bytes / process.memoryUsage.rss()).toBeWithin(0.5, 2);
});
