/** docs/consistency.md on a cluster of three: its commands in their order, and its programs. */
// Needs real time.
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { CLUSTER, guide, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

testUnless(WHY_NO_WALK)("docs/consistency.md", () =>
  withWalk({ HUTCH_PARTITIONS: "16" }, async (walk, directory) => {
    const blocks = guide("docs/consistency.md");
    await walk.run([...CLUSTER, ...blocks]);
    const client = `import { HutchClient } from "hutch/client";
      const client = new HutchClient({ urls: ["${walk.url}"] });`;
    const programs = blocks.filter(({ language }) => language === "ts");
    expect(programs.length).toBeGreaterThan(2);
    for (const { lines, line } of programs) {
      const code = [client, ...lines].join("\n");
      const [, said] = /.*console\.log.* \/\/ (.+)/s.exec(code);
      const file = join(directory, `at-${line}.ts`);
      writeFileSync(file, code.replaceAll("hutch/client", join(ROOT, "src/client/index.ts")));
      const { stdout, stderr } = Bun.spawnSync([process.execPath, file], {
        env: { ...process.env, NO_COLOR: "1" },
      });
      expect([stderr.toString(), stdout.toString().trim()]).toEqual(["", said.split("\n")[0]]);
    }
  }),
);
