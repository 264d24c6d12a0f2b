/** docs/large-values.md and docs/modelling.md, on a cluster of three: their commands in their order, with a film of some MB. */
import { expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

const CLUSTER = `
\`\`\`console stays
$ hutch cluster
hutch: a cluster of 3 nodes is running
...
\`\`\`
`;

testUnless(WHY_NO_WALK || lacking("jq"))("docs/large-values.md and docs/modelling.md", async () => {
  await withDirectory(async (directory) => {
    const film = Buffer.alloc(3_000_000, "The film. ");
    writeFileSync(join(directory, "film.mp4"), film);
    const walk = new Walk(directory, { HUTCH_PARTITIONS: "16" });
    try {
      await walk.run([...blocksOf(CLUSTER), ...blocksOf(pageText("docs/large-values.md"))]);
      await walk.run(blocksOf(pageText("docs/modelling.md")));
    } finally {
      await walk.close();
    }
    expect(readFileSync(join(directory, "copy.mp4")).equals(film)).toBe(true);
    expect(readFileSync(join(directory, "start.bin")).equals(film.subarray(0, 1000))).toBe(true);
  });
});
