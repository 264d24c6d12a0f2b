/**
 * A scene is a simulation that scripts a situation which the plans of `hutch sim` seldom reach. It lies beside the
 * tests of its subject, in a file `*.scenes.ts` that exports `NAMED_SCENES`.
 */
import { join } from "node:path";

/** Returns what is wrong, or "" if nothing is. It may also throw. `words` is the number of log lines to keep. */
export type Scene = (seed: number, words: number) => string | Promise<string>;

/** The scenarios of a scene that has several, by their names. */
export type Scenarios = Readonly<Record<string, Scene>>;

/** By the names that planted bugs and `hunt-child.ts --run` use. */
export type Scenes = Readonly<Record<string, Scene | Scenarios>>;

type Throwing = (seed: number) => unknown;

/** For scenarios that throw what is wrong. A function without a title goes by its own name. */
export function scenariosOf(all: readonly (Throwing | readonly [string, Throwing])[]): Scenarios {
  return Object.fromEntries(
    all.map((own) => {
      const [name, run] = typeof own === "function" ? [own.name, own] : own;
      return [name, (seed: number) => (run(seed), "")];
    }),
  );
}

/** `run` is "SCENE" or "SCENE: SCENARIO". */
export function partsOfRun(run: string): readonly [scene: string, scenario: string | undefined] {
  const [, name = run, scenario] = /^(.*?): (.*)$/.exec(run) ?? [];
  return [name, scenario];
}

/** Without a scenario in `run`, consecutive seeds run all scenarios in turn. */
export function sceneOf(
  scenes: ReadonlyMap<string, Scene | Scenarios>,
  run: string,
): Scene | undefined {
  const [name, scenario] = partsOfRun(run);
  const scene = scenes.get(name);
  if (typeof scene !== "object") return scenario === undefined ? scene : undefined;
  if (scenario !== undefined) return scene[scenario];
  const all = Object.values(scene);
  return (seed, words) => all[seed % all.length]!(seed, words);
}

const TESTS = join(import.meta.dir, "..");

/** By their paths below `test`. */
export async function loadSceneFiles(): Promise<ReadonlyMap<string, Scenes>> {
  const files = new Map<string, Scenes>();
  for (const file of [...new Bun.Glob("**/*.scenes.ts").scanSync(TESTS)].sort()) {
    const { NAMED_SCENES }: { NAMED_SCENES?: Scenes } = await import(join(TESTS, file));
    if (NAMED_SCENES === undefined) throw new Error(`test/${file} exports no NAMED_SCENES`);
    files.set(file, NAMED_SCENES);
  }
  return files;
}

export async function loadScenes(): Promise<ReadonlyMap<string, Scene | Scenarios>> {
  const all = new Map<string, Scene | Scenarios>();
  for (const [file, scenes] of await loadSceneFiles())
    for (const [name, scene] of Object.entries(scenes)) {
      if (all.has(name)) throw new Error(`test/${file} repeats the name "${name}"`);
      all.set(name, scene);
    }
  return all;
}
