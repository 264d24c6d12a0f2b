/** Every planted bug has tests in CI, and the search can run them. */
// Needs real time.
import { readFileSync } from "node:fs";
import { expect, test } from "bun:test";
import { FEATURE_NAMES } from "../../src/simulator/plan.ts";
import { BUGS, runOf } from "./bugs.ts";
import { CiTests } from "./ci-tests.ts";
import { bugOf } from "./planted-source.ts";
import { loadScenes, sceneOf } from "./scenes.ts";
import { runTests, unitTestOf } from "./unit-tests.ts";

test("each bug names a scene, a scenario, a workload or a unit test that exists", async () => {
  const scenes = await loadScenes();
  const features = FEATURE_NAMES.map((name) => `feature ${name}`);
  const exists = (run) => {
    const unit = unitTestOf(run ?? "");
    if (unit !== undefined) return readFileSync(unit.paths[0], "utf8").includes(unit.titles[0]);
    return run === undefined || features.includes(run) || sceneOf(scenes, run);
  };
  expect(BUGS.map(runOf).filter((run) => !exists(run))).toEqual([]);
});

test("CI has a test file for every scene", async () => {
  expect((await CiTests.load()).untested).toEqual([]);
});

test("a unit test finds its bug and passes without it, and one that does not run is no result", async () => {
  const bug = bugOf("quarantine-is-no-excuse");
  const [unit] = (await CiTests.load()).of(bug);
  expect((await runTests(unit, bug.name)).failed).toContain("it may hold an old write");
  expect(await runTests(unit, "")).toMatchObject({ failed: "", hasRun: true });
  expect((await runTests({ ...unit, titles: ["of no test"] }, bug.name)).hasRun).toBe(false);
  await expect(runTests(unit, "no-such-bug")).rejects.toThrow("Cannot plant a bug");
});
