/** `hutch/client` on a page: files that somebody picks go up with their progress, and come back as streams. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../../harness/pages.ts";
import { noBrowser, startBrowser } from "../../ui/browser.ts";
import { describeUnless } from "../../harness/skips.ts";
import { freePort } from "../../harness/free-port.ts";
import { hutch, NodeProcess } from "../../harness/node-process.ts";

/** Whole programs start here, on a machine that may be busy. */

const FILE_BYTES = 20_000_000;
/** Browsers tell of progress every 50 ms or so; over loopback the whole file may be gone by then. */
const LINE = { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput: FILE_BYTES };
const PAGE = `<input type="file"><script type="module">
  import { HutchClient } from "/client.js";
  globalThis.mediaAt = (url, options) => new HutchClient({ urls: [url], ...options }).bucket("media");
  globalThis.file = () => document.querySelector("input").files[0];
  globalThis.sha1 = async (body) => {
    const digest = await crypto.subtle.digest("SHA-1", await new Response(body).arrayBuffer());
    return Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join("");
  };
</script>`;

describeUnless(noBrowser)("a page with hutch/client", () => {
  const directory = mkdtempSync(join(tmpdir(), "hutch-browser-files-"));
  const film = join(directory, "film.webm");
  const origin = `http://127.0.0.1:${freePort()}`;
  let node;
  let browser;
  let site;
  let page;
  beforeAll(async () => {
    const bytes = Buffer.alloc(FILE_BYTES, "Moving colours. ");
    bytes.writeUInt32LE(7, FILE_BYTES / 2);
    writeFileSync(film, bytes);
    const client = Bun.file(join(ROOT, "scripts", "built-client", "client.js"));
    site = Bun.serve({
      hostname: "127.0.0.1",
      port: Number(new URL(origin).port),
      fetch: ({ url }) =>
        url.endsWith("/client.js")
          ? new Response(client)
          : new Response(PAGE, { headers: { "Content-Type": "text/html" } }),
    });
    [node, browser] = await Promise.all([
      NodeProcess.start(join(directory, "n1"), { args: ["--allowed-origins", origin] }),
      startBrowser(),
    ]);
    await hutch(["buckets", "set", "media", "--value-bytes-max", "64MiB", "--url", node.url]);
    page = await browser.newPage();
    const tools = await page.context().newCDPSession(page);
    await tools.send("Network.enable");
    await tools.send("Network.emulateNetworkConditions", LINE);
    await page.goto(origin);
    await page.setInputFiles("input", film);
    await page.waitForFunction("globalThis.file?.() !== undefined");
  });
  afterAll(async () => {
    await browser?.close();
    await site?.stop(true);
    await node?.end("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });

  const run = (code) => page.evaluate(`(async () => { ${code} })()`);
  const media = (options = "{}") => `mediaAt(${JSON.stringify(node.url)}, ${options})`;

  test("sends a file, and tells how far it is", async () => {
    const { told, etag } = await run(`
      const told = [];
      const { etag } = await ${media()}.upload("film", file(), { onProgress: (...how) => told.push(how) });
      return { told, etag };`);
    expect(etag).not.toBe("");
    expect(told.length).toBeGreaterThan(2);
    expect([told[0], told.at(-1)]).toEqual([
      [0, FILE_BYTES],
      [FILE_BYTES, FILE_BYTES],
    ]);
    const { headers } = await fetch(`${node.url}/v1/kv/media/film`, { method: "HEAD" });
    expect([headers.get("content-type"), headers.get("content-length")]).toEqual([
      "video/webm",
      String(FILE_BYTES),
    ]);
  });

  test("reads it as a stream, and a part of it", async () => {
    const seen = await run(`
      const whole = await ${media()}.download("film");
      const part = await ${media()}.download("film", { range: [0, 6] });
      return [whole.sizeBytes, (await sha1(whole.stream)) === (await sha1(file())), await new Response(part.stream).text()];`);
    expect(seen).toEqual([FILE_BYTES, true, "Moving "]);
  });

  test("hears why a file is refused, ends an upload, and says that it sends no streams", async () => {
    const seen = await run(`
      const failed = (work) => work.then(() => "it worked", (thrown) => thrown.code === DOMException.ABORT_ERR ? "ended" : thrown.code);
      const client = ${media()};
      const controller = new AbortController();
      const onProgress = (done) => done > 0 && controller.abort();
      const { signal } = controller;
      return [
        await failed(client.upload("x", new File([file(), file(), file(), file()], "x"))),
        await failed(client.upload("x", file(), { signal, onProgress })),
        await failed(client.upload("x", file().stream())),
        await client.get("x"),
        await failed(${media("{ fetch: (...request) => fetch(...request) }")}.upload("y", file())),
      ];`);
    expect(seen).toEqual(["value-too-large", "ended", "bad-value", undefined, "it worked"]);
  });
});
