/**
 * The tests of CI that have to find a planted bug. They run with the bug as CI runs them, so no list says which seeds
 * CI has.
 *
 *   a unit test    the test that the bug names
 *   a scene        the test files that import the scene's file, or have its name
 *   `hutch sim`    the saved plans, and the seeds of whole runs
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type PlantedBug, runOf } from "./bugs.ts";
import { loadSceneFiles, partsOfRun } from "./scenes.ts";
import { type TestSelection, unitTestOf } from "./unit-tests.ts";

const TESTS = join(import.meta.dir, "..");
const WHOLE_RUNS = ["plans", "runs", "features"].map((name) => `simulator/runs/${name}.test.ts`);

export class CiTests {
  /** By the name of a scene. */
  readonly #scenes = new Map<string, { paths: readonly string[]; scenarios: readonly string[] }>();

  static async load(): Promise<CiTests> {
    const tests = new CiTests();
    const importers = importersOfScenes();
    for (const [file, scenes] of await loadSceneFiles()) {
      const namesake = file.replace(/scenes\.ts$/, "test.ts");
      const own = (await Bun.file(join(TESTS, namesake)).exists()) ? [namesake] : [];
      const isNear = (test: string): number => Number(dirname(test) === dirname(file));
      const others = (importers.get(file) ?? []).sort((a, b) => isNear(b) - isNear(a));
      const paths = [...new Set([...own, ...others])].map((test) => join(TESTS, test));
      for (const [name, scene] of Object.entries(scenes))
        tests.#scenes.set(name, { paths, scenarios: Object.keys(scene) });
    }
    return tests;
  }

  /** The scenes that no test file runs. */
  get untested(): readonly string[] {
    return [...this.#scenes].flatMap(([name, { paths }]) => (paths.length === 0 ? name : []));
  }

  /** In the order in which to try them: the tests with the scenario in their title, and then whole files. */
  of(bug: PlantedBug): readonly TestSelection[] {
    const run = runOf(bug) ?? "";
    const unit = unitTestOf(run);
    if (unit !== undefined) return [unit];
    const [name, scenario] = partsOfRun(run);
    const scene = this.#scenes.get(name);
    if (scene === undefined)
      return WHOLE_RUNS.map((file) => ({ paths: [join(TESTS, file)], titles: [] }));
    const { paths, scenarios } = scene;
    const titles = scenario === undefined ? scenarios : [scenario];
    const whole = { paths, titles: [] };
    return titles.length === 0 ? [whole] : [{ paths, titles }, whole];
  }
}

function importersOfScenes(): ReadonlyMap<string, string[]> {
  const importers = new Map<string, string[]>();
  for (const test of [...new Bun.Glob("**/*.test.ts").scanSync(TESTS)].sort()) {
    const source = readFileSync(join(TESTS, test), "utf8");
    for (const [, path] of source.matchAll(/from "(\..*\.scenes\.ts)"/g))
      importers.getOrInsert(join(dirname(test), path!), []).push(test);
  }
  return importers;
}
