/** The README and the tour are walked here as a new user does: start, put, get, conflict, kill, heal, add a node, stop. */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { Walk, WHY_NO_WALK } from "../support/walk.ts";

async function walked(body) {
  await withDirectory(async (directory) => {
    const walk = new Walk(directory);
    try {
      await body(walk, directory);
    } finally {
      await walk.close();
    }
  });
}

testUnless(WHY_NO_WALK)("README.md, on the cluster that it starts", async () => {
  const blocks = blocksOf(pageText("README.md"));
  const [start, ...rest] = blocks;
  const cluster = start.lines
    .find((line) => line.startsWith("./hutch cluster"))
    .replace(/ +#.*/, "");
  await walked(async (walk, directory) => {
    const shown = [`$ ${cluster}`, "hutch: a cluster of 3 nodes is running", "..."];
    await walk.run([
      { language: "console", info: "stays", line: start.line, lines: shown },
      ...rest,
    ]);
    const page = await fetch(walk.url, { headers: { Accept: "text/html" } });
    expect(await page.text()).toContain("<title>hutch");
    const { lines } = rest.find(({ language }) => language === "ts");
    const code = lines.join("\n").replace("hutch/client", join(ROOT, "src/client/index.ts"));
    const file = join(directory, "carts.ts");
    writeFileSync(file, code.replace("http://localhost:7001", walk.url));
    const { stdout } = Bun.spawnSync([process.execPath, file], {
      env: { ...process.env, NO_COLOR: "1" },
    });
    expect(stdout.toString().trim()).toMatch(/^{\s*honey: 2,\s*tea: 2,?\s*}$/);
  });
});

const NEXT_START = `
\`\`\`console stays
$ hutch cluster
hutch: a cluster of 3 nodes is running
...
\`\`\`
\`\`\`console
$ hutch get cart/7
tea, honey, sugar
\`\`\`
`;

testUnless(WHY_NO_WALK)("docs/tour.md, every step in its order, and the next start", async () => {
  await walked(async (walk) => {
    await walk.run(blocksOf(pageText("docs/tour.md")));
    expect(walk.count).toBeGreaterThan(20);
    await walk.run(blocksOf(NEXT_START));
  });
});
