/** A removal from an archive whose listing takes an hour. */
// Needs real time.
import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { SnapshotArchive } from "../../src/backup/snapshots/archive.ts";
import { removeUploaded } from "../../src/backup/snapshots/removal.ts";

const MINUTE_MS = 60_000;

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

/** Lists one unused object a minute. `announce` gets the number of each announcement. */
function slowArchive(announce: (count: number) => void = () => {}) {
  const writtenMs: number[] = [];
  const removed: string[] = [];
  const placeOf = (folder: string) => ({
    shown: folder,
    child: placeOf,
    write: async () => announce(writtenMs.push(Date.now())),
    remove: async (name: string) => folder === "n1" && removed.push(name),
    async *list() {
      if (folder === "node-files") yield { name: "n1", isFolder: true };
      for (let at = 0; folder === "n1" && at < 60; at++) {
        jest.advanceTimersByTime(MINUTE_MS);
        await Bun.file(import.meta.path).text();
        yield { name: `${at}-${"0".repeat(32)}`, bytes: 10 };
      }
    },
  });
  return { archive: new SnapshotArchive(placeOf("archive") as any), writtenMs, removed };
}

test("the objects are freed, and the announcement stays fresh meanwhile", async () => {
  const { archive, writtenMs } = slowArchive();
  expect(await removeUploaded(archive, [])).toBe(600);
  const gapsMs = writtenMs.map((ms, at) => (writtenMs[at + 1] ?? Date.now()) - ms);
  expect(Math.max(...gapsMs)).toBeLessThanOrEqual(2 * MINUTE_MS);
});

test.each([
  ["no progress", () => jest.advanceTimersByTime(6 * MINUTE_MS)],
  ["storage failed", () => Promise.reject(new Error("storage failed"))],
])("nothing is removed after one bad renewal: %s", async (message, fault) => {
  const { archive, removed } = slowArchive((count) => count === 5 && fault());
  expect(await removeUploaded(archive, []).catch(String)).toContain(message);
  expect(removed).toEqual([]);
});
