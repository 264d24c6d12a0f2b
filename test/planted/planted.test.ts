/**
 * One planted bug for each of nine kinds of run is found here, and `bun run planted` searches for all. `test/tidy.test.ts`
 * checks that each bug still applies to the source.
 */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "bun:test";
import { FEATURE_NAMES } from "../../src/simulator/plan.ts";
import { BUGS, type Edit, runOf } from "./bugs.ts";
import { hunt } from "./hunt.ts";
import { bugOf, planted } from "./planted-source.ts";
import { loadScenes, sceneOf } from "./scenes.ts";
import { unitTestOf } from "./unit-tests.ts";

describe("planted bugs", () => {
  test("have names of their own", () => {
    expect(new Set(BUGS.map(({ name }) => name)).size).toBe(BUGS.length);
    expect(BUGS.length).toBeGreaterThanOrEqual(20);
  });

  test("a text that is not there, or is there twice, is refused", () => {
    const edit: Edit = { file: "a.ts", find: "return x;", replace: "return y;" };
    expect(planted("if (x) return x;", [edit])).toBe("if (x) return y;");
    expect(() => planted("return z;", [edit])).toThrow("occurs 0 times in src/a.ts");
    expect(() => planted("return x; return x;", [edit])).toThrow("occurs 2 times in src/a.ts");
    expect(() => bugOf("no-such-bug")).toThrow('no bug has the name "no-such-bug"');
  });
});

/** Any change of hutch makes other runs of the seeds; most of these bugs are found by the first or the second. */
const HUNT = { firstSeed: 1, seeds: 50, jobs: 1, limitMs: 300_000 };

const QUICK = [
  ["delete-ignores-context", "ack-before-sync", "stands-in-with-old-cache"],
  ["empty-handover", "no-write-back", "parts-collapsed"],
  ["no-first-phase", "id-before-event", "joins-read-under-way"],
] as const;

test("each bug names a scene, a scenario, a workload or a unit test that exists", async () => {
  const scenes = await loadScenes();
  const features = FEATURE_NAMES.map((name) => `feature ${name}`);
  const exists = (run) => {
    const unit = unitTestOf(run ?? "");
    if (unit !== undefined) return readFileSync(unit.path, "utf8").includes(unit.title);
    return run === undefined || features.includes(run) || sceneOf(scenes, run);
  };
  expect(BUGS.map(runOf).filter((run) => !exists(run))).toEqual([]);
});

test("a search finishes its first seed, however short its time is", async () => {
  const { found, runs } = await hunt({ ...HUNT, bug: "", run: "quotas", limitMs: 0 });
  expect([found, runs]).toEqual([undefined, 1]);
});

test("a unit test finds its bug and passes without it, and one that does not run is no result", async () => {
  const bug = "quarantine-is-no-excuse";
  const run = runOf(bugOf(bug));
  expect((await hunt({ ...HUNT, bug })).found?.broken).toContain("it may hold an old write");
  expect((await hunt({ ...HUNT, bug: "", run })).found).toBeUndefined();
  await expect(hunt({ ...HUNT, bug, run: `${run} of no test` })).rejects.toThrow("Cannot run");
});

describe("the simulator bites", () => {
  test.each(QUICK.flat())(
    "%s is found",
    async (bug) => {
      const { found } = await hunt({ ...HUNT, bug });
      expect(found).toBeDefined();
    },
    600_000,
  );

  test("a bug that does not fit the source is no bug that was not found", async () => {
    await expect(hunt({ ...HUNT, bug: "no-such-bug" })).rejects.toThrow("Cannot plant a bug");
  });
});
