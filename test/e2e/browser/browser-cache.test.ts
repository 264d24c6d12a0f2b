/** A browser asks the node each time: what has been there for years may have changed a moment ago. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { noBrowser, startBrowser, watchedPage } from "../../ui/browser.ts";
import { describeUnless } from "../../harness/skips.ts";
import { NodeProcess } from "../../harness/node-process.ts";

/** A whole program and a browser start here, on a machine that may be busy. */

/** Written in the first second that a node can tell: by its age alone a browser would keep it for months. */
const OLD = {
  key: "old",
  record: {
    v: 1,
    entries: [
      { actor: "a".repeat(24), counterMax: 9, values: [{ counter: 9, value: "as it was" }] },
    ],
  },
};

describeUnless(noBrowser)("a page that reads a key twice", () => {
  const directory = mkdtempSync(join(tmpdir(), "hutch-browser-cache-"));
  let node: NodeProcess;
  let browser: Browser;
  beforeAll(async () => {
    [node, browser] = await Promise.all([NodeProcess.start(join(directory, "n1")), startBrowser()]);
  });
  afterAll(async () => {
    await browser?.close();
    await node?.end("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });

  test("sees what another client has changed in between", async () => {
    const body = JSON.stringify(OLD);
    const imported = await fetch(`${node.url}/v1/import/demo`, { method: "POST", body });
    expect(await imported.json()).toMatchObject({ imported: 1 });
    const { page, close } = await watchedPage(browser, [node.url]);
    await page.goto(`${node.url}/ui`);
    const read = (path: string): Promise<unknown> =>
      page.evaluate(`fetch(${JSON.stringify(path)}).then((answer) => answer.text())`);
    const paths = ["/v1/kv/demo/old", "/v1/kv64/demo/b2xk", "/v1/kv/demo?values=1"];
    for (const path of paths) expect(await read(path)).toContain("as it was");
    const put = await fetch(node.key("demo", "old"), { method: "PUT", body: "as it is" });
    expect(put.status).toBe(204);
    for (const path of paths) expect(await read(path)).toContain("as it is");
    await close();
  });
});
