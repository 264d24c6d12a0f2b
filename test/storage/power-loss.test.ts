/** Crash consistency of the store under the power-loss model; the long counts are in `bun run torture`. */
import { expect, test } from "bun:test";
import { crashRun } from "../harness/drills/crash-run.ts";
import { sliced } from "../support/long-run.ts";

const SEEDS = Number(process.env["HUTCH_SEEDS"] ?? sliced(40, 20));

test("power loss at any file system call loses no acknowledged write, strict profile", async () => {
  let recoveries = 0;
  let acknowledged = 0;
  for (let seed = 0; seed < SEEDS; seed++) {
    const result = await crashRun({ seed, lives: 12, crash: "power-loss" });
    recoveries += result.recoveries;
    acknowledged += result.acknowledged;
  }
  expect(recoveries).toBeGreaterThan(SEEDS * 3);
  expect(acknowledged).toBeGreaterThan(SEEDS * 30);
});

test("kill -9 at any file system call loses no acknowledged write", async () => {
  for (let seed = 0; seed < SEEDS; seed++) await crashRun({ seed, lives: 10, crash: "kill" });
});

test("kills and power losses mixed, metadata-ordered profile", async () => {
  for (let seed = 0; seed < SEEDS / 2; seed++)
    await crashRun({ seed, lives: 12, crash: "either", profile: "metadata-ordered" });
});

test("a crash while tables move, levels sink and idle compaction runs loses nothing and brings nothing back", async () => {
  let acknowledged = 0;
  for (let seed = 0; seed < SEEDS / 10; seed++) {
    const options = { seed, lives: 12, crash: "either", isDeep: true, callsMax: 4000 } as const;
    acknowledged += (await crashRun(options)).acknowledged;
  }
  expect(acknowledged).toBeGreaterThan((SEEDS / 10) * 30);
});

test("recovery may be killed at any of its calls, again and again", async () => {
  let crashedOpens = 0;
  for (let seed = 0; seed < SEEDS; seed++)
    crashedOpens += (
      await crashRun({ seed: `open-${seed}`, lives: 25, crash: "either", callsMax: 45 })
    ).crashedOpens;
  expect(crashedOpens).toBeGreaterThan(SEEDS * 3);
});

test("fsync os may lose the end of the history, never its middle", async () => {
  for (let seed = 0; seed < SEEDS / 2; seed++)
    await crashRun({ seed, lives: 8, crash: "power-loss", fsync: "os" });
});

test("a crash run is the same for the same seed", async () => {
  const first = await crashRun({ seed: 7, lives: 10, crash: "either" });
  const second = await crashRun({ seed: 7, lives: 10, crash: "either" });
  expect(second).toEqual(first);
});

test.each([1, 3])("a power loss in a deep store loses nothing, seed %d", async (seed) => {
  const options = { seed, lives: 12, crash: "power-loss", isDeep: true, callsMax: 4000 } as const;
  expect((await crashRun(options)).acknowledged).toBeGreaterThan(10);
});
