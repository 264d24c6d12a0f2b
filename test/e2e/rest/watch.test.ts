/** A watcher of a bucket is told of every change, whichever node dies meanwhile. */
// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { noBrowser, startBrowser, watchedPage } from "../../ui/browser.ts";
import {
  NodeProcess,
  runInTerminal,
  withCluster,
  withDirectory,
  withNode,
} from "../../harness/node-process.ts";
import { testUnless } from "../../harness/skips.ts";

test("a watch goes on when the node that tells it is killed, and so does one with the marker of a change", async () => {
  await withCluster(3, async (cluster) => {
    const client = new HutchClient({ urls: [...cluster.urls] });
    const orders = client.bucket<number>("orders");
    await orders.put("before", 0);
    const told = new Map<string, number>();
    const markers: string[] = [];
    const ready = Promise.withResolvers<void>();
    const end = new AbortController();
    const watching = (async () => {
      const watch = orders.watch({ since: "0", signal: end.signal, onReady: ready.resolve });
      for await (const { key, entry, marker } of watch) {
        if (entry.kind === "value") told.set(key, entry.value);
        markers.push(marker);
      }
    })();
    await ready.promise;
    expect([...told]).toEqual([["before", 0]]);
    // One of them is the one that tells.
    for (const victim of [0, 1, 2]) {
      await cluster.kill(victim);
      const left = (victim + 1) % 3;
      const url = cluster.key(left, "orders", `without ${victim}`);
      const written = await fetch(url, { method: "PUT", body: `${victim}` });
      expect(written.status).toBe(204);
      while (!told.has(`without ${victim}`)) await Bun.sleep(50);
      await cluster.restart(victim);
      await untilAllUp(cluster);
    }
    end.abort();
    await expect(watching).rejects.toThrow("abort");
    const missing = new Set(["without 0", "without 1", "without 2"]);
    for await (const { key } of orders.watch({ since: markers[1]! })) {
      missing.delete(key);
      if (missing.size === 0) break;
    }
  });
});

test("a person at a terminal sees that somebody listens, though nothing changes", async () => {
  await withNode(async ({ url }) => {
    const args = ["watch", "orders/2026/", "--url", url];
    const { exitCode, output } = await runInTerminal(args, 80, "until Ctrl-C");
    expect(output).toContain("watching orders/2026/, until Ctrl-C");
    expect(exitCode).toBe(130);
  });
});

testUnless(noBrowser)(
  "a browser's EventSource is told what changed while its node was away",
  async () => {
    await withDirectory(async (directory) => {
      let node = await NodeProcess.start(`${directory}/data`);
      const { url } = node;
      const { port } = new URL(url);
      const put = (key) => fetch(`${url}/v1/kv/orders/${key}`, { method: "PUT", body: "x" });
      const browser = await startBrowser();
      try {
        await put("before");
        const { page } = await watchedPage(browser, [url]);
        await page.goto(`${url}/ui`);
        await page.evaluate(`
          window.told = [];
          window.source = new EventSource("/v1/watch/orders?since=0");
          source.addEventListener("change", ({ data }) => told.push(JSON.parse(data).key));
        `);
        const isTold = async (key) => (await page.evaluate("told")).includes(key);
        while (!(await isTold("before"))) await Bun.sleep(50);
        // The first id comes behind all that was there.
        await Bun.sleep(1500);
        await node.end("SIGKILL");
        node = await NodeProcess.start(`${directory}/data`, { port: Number(port) });
        await put("after");
        while (!(await isTold("after"))) await Bun.sleep(50);
        expect(new Set(await page.evaluate("told"))).toEqual(new Set(["before", "after"]));
      } finally {
        await browser.close();
        await node.end("SIGKILL");
      }
    });
  },
);
