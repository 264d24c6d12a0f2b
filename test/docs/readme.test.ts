/** The README and the tour are walked here as a new user does: start, put, get, conflict, kill, heal, add a node, stop. */
// Needs real time.
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { blockWith, CLUSTER, guide, steps, STOP_ALL, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

testUnless(WHY_NO_WALK)("README.md, on the cluster that it starts", async () => {
  const blocks = blocksOf(pageText("README.md"));
  const [start, ...rest] = blocks;
  const cluster = start.lines
    .find((line) => line.startsWith("./hutch cluster"))
    .replace(/ +#.*/, "");
  await withWalk({}, async (walk, directory) => {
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

testUnless(WHY_NO_WALK)("docs/start.md, every step on its cluster, and the next start", () =>
  withWalk({}, async (walk) => {
    const blocks = guide("docs/start.md");
    // `beside-my-app.test.ts` follows the page from its installation on.
    await walk.run(blocks.slice(0, blocks.indexOf(blockWith(blocks, "npm install"))));
    expect(walk.count).toBeGreaterThan(20);
    await walk.run([...STOP_ALL, ...CLUSTER, ...steps("$ hutch get cart/7\ntea, honey, sugar")]);
  }),
);
