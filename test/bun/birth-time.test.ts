/** Restores and restarts of a data directory on the real file system, which must have birth times. */
// Needs real time.
import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { DataDirectory, readIdentity } from "../../src/storage/data-directory.ts";
import { withDirectory } from "../harness/node-process.ts";

/** Starts and stops. Every LOCK has one inode here, as ext4 often arranges it. */
function isCopy(path: string): boolean {
  const disk = new BunDisk(path);
  disk.fileIdentity = () => "7";
  const directory = DataDirectory.open(disk, new BunClock(), new BunRandom(), "test", 16);
  directory.settle();
  directory.closeClean();
  return directory.isCopied;
}

test("a directory that is removed and copied back is a copy, even after a single start", async () => {
  await withDirectory(async (parent) => {
    const [path, backup] = [`${parent}/data`, `${parent}/backup`];
    expect(isCopy(path)).toBe(false);
    fs.cpSync(path, backup, { recursive: true, preserveTimestamps: true });
    expect(isCopy(path)).toBe(false);
    fs.rmSync(path, { recursive: true });
    fs.cpSync(backup, path, { recursive: true, preserveTimestamps: true });
    expect([isCopy(path), isCopy(path)]).toEqual([true, false]);
  });
});

test.each(["ctimeMs", "mtimeMs", "nothing"])(
  "a runtime that reports %s as the birth time sees no copy, and neither does its successor",
  async (substitute) => {
    await withDirectory(async (path) => {
      const { statSync } = fs;
      const stat = spyOn(fs, "statSync").mockImplementation((...given) => {
        const stats = statSync(...given);
        return Object.assign(stats, { birthtimeMs: stats[substitute] ?? 0 });
      });
      try {
        expect([isCopy(path), isCopy(path)]).toEqual([false, false]);
        expect(readIdentity(new BunDisk(path)).homeBirthMs).toBeUndefined();
      } finally {
        stat.mockRestore();
      }
      expect([isCopy(path), isCopy(path)]).toEqual([false, false]);
    });
  },
);
