/** docs/strong.md, on a cluster of three: its commands in their order, and its programs. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

const CLUSTER = `
\`\`\`console stays
$ hutch cluster
hutch: a cluster of 3 nodes is running
...
\`\`\`
`;

testUnless(WHY_NO_WALK)("docs/strong.md", async () => {
  await withDirectory(async (directory) => {
    const walk = new Walk(directory, { HUTCH_PARTITIONS: "16" });
    try {
      const blocks = blocksOf(pageText("docs/strong.md"));
      await walk.run([...blocksOf(CLUSTER), ...blocks]);
      const programs = blocks.filter(({ language }) => language === "ts");
      expect(programs.length).toBeGreaterThan(2);
      for (const { lines, line } of programs) {
        const code = lines.join("\n").replace("hutch/client", join(ROOT, "src/client/index.ts"));
        const [, said] = /.*console\.log.* \/\/ (.+)/s.exec(code);
        const file = join(directory, `at-${line}.ts`);
        writeFileSync(file, code.replace("http://127.0.0.1:7001", walk.url));
        const { stdout, stderr } = Bun.spawnSync([process.execPath, file], {
          env: { ...process.env, NO_COLOR: "1" },
        });
        expect([stderr.toString(), stdout.toString().trim()]).toEqual(["", said.split("\n")[0]]);
      }
    } finally {
      await walk.close();
    }
  });
});
