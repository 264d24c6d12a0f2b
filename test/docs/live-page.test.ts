/** Both scripts of examples/live-page in a real browser, on three nodes. */
// Needs real time.
import { expect } from "bun:test";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { HutchClient } from "../../src/client/index.ts";
import { withCluster, withDirectory } from "../harness/node-process.ts";
import { pageText, ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { noBrowser, startBrowser } from "../ui/browser.ts";

const SCRIPTS = ["with-client.js", "with-event-source.js"];
const WATCH = /\/v1\/watch\//;
const files = new Map(
  ["index.html", "room.js", ...SCRIPTS].map((name) => [
    name,
    pageText(`examples/live-page/${name}`),
  ]),
);

async function bundle(urls, served) {
  await withDirectory(async (directory) => {
    mkdirSync(join(directory, "node_modules"));
    symlinkSync(ROOT, join(directory, "node_modules", "hutch"));
    for (const [name, content] of files)
      await Bun.write(
        join(directory, name),
        content.replaceAll(/http:[\d/.]+:700(\d)/g, (_, n) => urls[n - 1]),
      );
    for (const script of SCRIPTS) {
      const { outputs } = await Bun.build({ entrypoints: [join(directory, script)] });
      served.set(
        `/${script}/page.js`,
        new Blob([await outputs[0].text()], { type: "text/javascript" }),
      );
      served.set(`/${script}/`, new Blob([files.get("index.html")], { type: "text/html" }));
    }
  });
}

async function visit(page, url, cluster) {
  const chat = new HutchClient({ urls: [...cluster.urls] }).bucket("chat");
  const texts = [];
  async function write(at, value) {
    const key = `kitchen/${100 + at}`;
    await (value === undefined ? chat.delete(key) : chat.put(key, value));
    texts[at] = value;
  }
  const showsFrom = (first) =>
    until(
      `the page shows the messages from ${first} on`,
      () => page.locator("li").allTextContents(),
      (shown) => Bun.deepEquals(shown, texts.slice(first).filter(Boolean)),
      30_000,
    );
  for (let at = 0; at < 50; at++) await write(at, `message ${at}`);

  // The first page of the history arrives after changes that it does not have.
  const changed = Promise.withResolvers();
  const overtake = async (route) => {
    const response = await route.fetch();
    await Promise.all([write(49, "edited"), write(48, undefined), write(50, "new")]);
    await Bun.sleep(200);
    changed.resolve(await route.fulfill({ response }));
  };
  await page.route(/\/v1\/kv\/chat\?/, overtake, { times: 1 });
  let watched;
  page.on("response", (response) => {
    if (WATCH.test(response.url())) watched = cluster.urls.indexOf(new URL(response.url()).origin);
  });
  await page.goto(url, { waitUntil: "commit" });
  await changed.promise;
  await showsFrom(30);
  await page.click("button");
  await showsFrom(10);

  const written = Promise.withResolvers();
  await page.route(WATCH, (route) => written.promise.then(() => route.continue()));
  const victim = watched;
  await cluster.kill(victim);
  await Promise.all([write(51, "while away"), write(20, undefined), write(3, "edited above")]);
  written.resolve();
  await showsFrom(10);
  await page.click("button");
  await showsFrom(0);
  expect(watched).not.toBe(victim);
}

for (const script of SCRIPTS)
  testUnless(noBrowser)(
    `${script} shows history and changes through the kill of its node`,
    async () => {
      const served = new Map();
      using site = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch: ({ url }) => new Response(served.get(new URL(url).pathname)),
      });
      await using browser = await startBrowser();
      const run = async (cluster) => {
        await bundle(cluster.urls, served);
        await visit(await browser.newPage(), `${site.url}${script}/`, cluster);
      };
      await withCluster(3, run, { args: ["--allowed-origins", site.url.origin] });
    },
  );
