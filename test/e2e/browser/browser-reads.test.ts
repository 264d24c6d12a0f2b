/**
 * `hutch/client` on a page and the dashboard show what the node answers now, never what a browser has kept: by their age alone it could keep the values here for
 * months (RFC 9111, section 4.2.2).
 */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { ROOT } from "../../harness/pages.ts";
import { noBrowser, startBrowser, watchedPage } from "../../ui/browser.ts";
import { describeUnless } from "../../harness/skips.ts";
import { freePort } from "../../harness/free-port.ts";
import { NodeProcess } from "../../harness/node-process.ts";

/** Whole programs start here, on a machine that may be busy. */

/** Of the first second that a node can tell. */
const counter = 9;

describeUnless(noBrowser)("in a browser nothing is older than the node", () => {
  const directory = mkdtempSync(join(tmpdir(), "hutch-browser-reads-"));
  const elsewhere = `http://127.0.0.1:${freePort()}`;
  let node: NodeProcess;
  let browser: Browser;
  let foreign: ReturnType<typeof Bun.serve>;
  let client: string;
  beforeAll(async () => {
    foreign = Bun.serve({
      port: new URL(elsewhere).port,
      hostname: "127.0.0.1",
      fetch: () => new Response("<title>app</title>", { headers: { "Content-Type": "text/html" } }),
    });
    [node, browser, client] = await Promise.all([
      NodeProcess.start(join(directory, "n1"), { args: ["--allowed-origins", elsewhere] }),
      startBrowser(),
      clientForPages(),
    ]);
  });
  afterAll(async () => {
    await browser?.close();
    await foreign?.stop(true);
    await node?.end("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });

  /** The client as a page has it, with all that it exports under `hutch`. */
  async function clientForPages(): Promise<string> {
    const entry = join(directory, "page.ts");
    const source = join(ROOT, "src", "client", "index.ts");
    writeFileSync(
      entry,
      `import * as hutch from ${JSON.stringify(source)};\nglobalThis.hutch = hutch;`,
    );
    const { outputs } = await Bun.build({
      entrypoints: [entry],
      target: "browser",
      format: "iife",
    });
    return outputs[0]!.text();
  }

  /** Values that have been there for years, each of a writer of its own: several are siblings. */
  async function storeOld(key: string, ...values: string[]): Promise<void> {
    const entries = values.map((value, index) => ({
      actor: String(index).padStart(24, "a"),
      counterMax: counter,
      values: [{ counter, value, contentType: "application/json" }],
    }));
    const body = JSON.stringify({ key, record: { v: 1, entries } });
    const answer = await fetch(`${node.url}/v1/import/old`, { method: "POST", body });
    expect(await answer.json()).toMatchObject({ imported: 1, failed: 0 });
  }

  const change = async (key: string, value: string) => {
    const answer = await fetch(node.key("old", key), { method: "PUT", body: value });
    expect(answer.status).toBe(204);
  };

  const READS = {
    get: "bucket.get(key)",
    getEntry: "bucket.getEntry(key).then(({ value }) => value)",
    "get at ONE": 'bucket.get(key, { consistency: "ONE" })',
    entries:
      "Array.fromAsync(bucket.entries({ prefix: key }), ({ entry }) => entry.value).then(([value]) => value)",
    batch: 'bucket.batch([{ op: "get", key }]).then(([{ value }]) => value)',
  };

  describe.each(["the node", "another origin"])("hutch/client on a page of %s", (where) => {
    let page: Page;
    beforeAll(async () => {
      const origin = where === "the node" ? node.url : elsewhere;
      const watched = await watchedPage(browser, [node.url, elsewhere]);
      page = watched.page;
      await page.goto(where === "the node" ? `${origin}/ui` : origin);
      await page.evaluate(client);
    });

    test.each(Object.entries(READS))("%s", async (name, read) => {
      const key = `${where}/${name}`.replaceAll(" ", "-");
      await storeOld(key, '"old"');
      const script = `(async (key) => {
        const bucket = new hutch.HutchClient({ urls: ["${node.url}"] }).bucket("old");
        return ${read};
      })(${JSON.stringify(key)})`;
      expect(await page.evaluate<unknown>(script)).toBe("old");
      await change(key, '"new"');
      expect(await page.evaluate<unknown>(script)).toBe("new");
    });

    test("siblings, and a key that is gone", async () => {
      const key = `${where}/siblings`.replaceAll(" ", "-");
      await storeOld(key, '"a"', '"b"');
      const script = `new hutch.HutchClient({ urls: ["${node.url}"] }).bucket("old").getEntry(${JSON.stringify(key)}).then(({ kind }) => kind)`;
      expect(await page.evaluate<unknown>(script)).toBe("siblings");
      await change(key, '"new"');
      expect(await page.evaluate<unknown>(script)).toBe("value");
      await fetch(node.key("old", key), { method: "DELETE" });
      expect(await page.evaluate<unknown>(script)).toBe("absent");
    });
  });

  test("the dashboard", async () => {
    await storeOld("seen", '"old"');
    const { page, close } = await watchedPage(browser, [node.url]);
    const panel = page.getByRole("region", { name: "Key", exact: true });
    const value = panel.getByLabel("Value", { exact: true });
    await page.goto(`${node.url}/ui#/keys/old?key=seen`);
    await value.getByText('"old"').waitFor();
    await change("seen", '"new"');
    await panel.getByRole("button", { name: "Read again" }).click();
    await value.getByText('"new"').waitFor();
    await change("seen", '"newest"');
    await page.reload();
    await value.getByText('"newest"').waitFor();
    await close();
  });
});
