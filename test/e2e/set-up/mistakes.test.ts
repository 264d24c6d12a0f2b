/** The table of set-up mistakes (`mistake.ts`). */
// Needs real time.
import { describe } from "bun:test";
import { withDirectory } from "../../harness/node-process.ts";
import { testUnless } from "../../harness/skips.ts";
import type { Mistake } from "./mistake.ts";
import { Site } from "./site.ts";

const ROW_MS_MAX = 300_000;

for (const file of [...new Bun.Glob("*.mistakes.ts").scanSync(import.meta.dir)].sort()) {
  const { MISTAKES }: { MISTAKES: readonly Mistake[] } = await import(`./${file}`);
  describe(file.replace(".mistakes.ts", ""), () => {
    for (const mistake of MISTAKES)
      testUnless(mistake.whyNot)(mistake.title, () => run(mistake), ROW_MS_MAX);
  });
}

function run(mistake: Mistake) {
  return withDirectory(async (directory) => {
    const site = new Site(directory);
    try {
      await mistake.run(site);
    } finally {
      await site.close();
    }
  });
}
