/**
 * A scene is a simulation that scripts a situation which the plans of `hutch sim` seldom reach. It lies beside the
 * tests of its subject, in a file `*.scenes.ts` that exports `NAMED_SCENES`.
 */
import { join } from "node:path";

/** Returns what is wrong, or "" if nothing is. It may also throw. `words` is the number of log lines to keep. */
export type Scene = (seed: number, words: number) => string | Promise<string>;

/** By the names that planted bugs and `hunt-child.ts --run` use. */
export type Scenes = Readonly<Record<string, Scene>>;

const TESTS = join(import.meta.dir, "..");

export async function loadScenes(): Promise<ReadonlyMap<string, Scene>> {
  const all = new Map<string, Scene>();
  for (const file of [...new Bun.Glob("**/*.scenes.ts").scanSync(TESTS)].sort()) {
    const { NAMED_SCENES }: { NAMED_SCENES?: Scenes } = await import(join(TESTS, file));
    if (NAMED_SCENES === undefined) throw new Error(`test/${file} exports no NAMED_SCENES`);
    for (const [name, scene] of Object.entries(NAMED_SCENES)) {
      if (all.has(name)) throw new Error(`test/${file} repeats the name "${name}"`);
      all.set(name, scene);
    }
  }
  return all;
}
