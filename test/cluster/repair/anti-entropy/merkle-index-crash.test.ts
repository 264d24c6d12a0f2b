/** Merkle trees are exact after any crash; `test/planted/tree-bugs.ts` has the mistakes that these runs find. */
import { expect, test } from "bun:test";
import { MerkleCrashRun, type MerkleTally } from "./merkle-crash.scenes.ts";

test("no tree that a crash leaves is taken for right and is not", async () => {
  const total: MerkleTally = { loaded: 0, rebuilt: 0, crashes: 0, refused: 0 };
  for (let seed = 1; seed <= 40; seed++) {
    const run = new MerkleCrashRun(seed, false);
    expect(`seed ${seed}: ${await run.run()}`).toBe(`seed ${seed}: `);
    for (const name of ["loaded", "rebuilt", "crashes", "refused"] as const)
      total[name] += run.tally[name];
  }
  // The runs met what they are about.
  expect(total.loaded).toBeGreaterThan(500);
  expect(total.rebuilt).toBeGreaterThan(100);
  expect(total.crashes).toBeGreaterThan(20);
  expect(total.refused).toBeGreaterThan(20);
});

test("the trees are right after the manifest has had no space for a long time (seed 743730406)", async () => {
  expect(await new MerkleCrashRun(743730406).run()).toBe("");
});
