/** Scenes for which the test limits or measures the process, or stops a node. */
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { HutchClient } from "hutch/client";
import { allSucceed, bucketOf, errorOf, sleep, times } from "./tools.mjs";

const CLOCK_STRETCH = 8;

/** Makes 100 calls a second, and fails with the first one that does. */
const steadily = (seconds, call) =>
  times(100 * seconds, (index) => sleep(10 * index).then(() => call(index)));

export const scenes = {
  async descriptors(given) {
    const bucket = bucketOf(given, { coalesce: false });
    await allSucceed(given.callCount, (key) =>
      key % 2 ? bucket.put(`${key}`, 1) : bucket.get(`${key}`),
    );
  },

  async watches(given) {
    const bucket = bucketOf(given);
    const controller = new AbortController();
    const open = () =>
      new Promise((onReady, reject) =>
        bucket.watch({ onReady, signal: controller.signal }).next().catch(reject),
      );
    await times(7, open);
    const { code, message } = await errorOf(open());
    assert.equal(code, "bad-config");
    assert.match(message, /BUN_CONFIG_MAX_HTTP_REQUESTS/);
    await allSucceed(50, (key) => bucket.put(`${key}`, 1));
    controller.abort();
  },

  async upload() {
    const sink = http.createServer((request, response) =>
      request.resume().on("end", () => response.writeHead(204, { "X-Node": "sink" }).end()),
    );
    await once(sink.listen(0, "127.0.0.1"), "listening");
    let peakBytes = 0;
    async function* pieces() {
      for (let count = 0; count < 600; count++) {
        yield new Uint8Array(1 << 20).fill(1);
        peakBytes = Math.max(peakBytes, process.memoryUsage.rss());
      }
    }
    await bucketOf({ url: `http://127.0.0.1:${sink.address().port}`, name: "b" }).upload(
      "k",
      pieces(),
    );
    sink.close();
    sink.closeAllConnections();
    assert.ok(peakBytes < 350 * 2 ** 20, `${peakBytes} bytes`);
  },

  async restart({ urls, name, pid }) {
    // Calls wait for 4 s of the client's clock, and a busy machine takes longer to start a node.
    const platform = { nowMs: () => performance.now() / CLOCK_STRETCH };
    const client = new HutchClient({ urls, platform, timeoutMs: 4000 * CLOCK_STRETCH });
    await client.ensure({ [name]: { conflicts: "siblings" } });
    const bucket = client.bucket(name);
    void sleep(300).then(() => process.kill(pid, "SIGTERM"));
    await steadily(2, (index) =>
      index % 2 ? bucket.patch("count", { increment: 1 }) : bucket.get("count"),
    );
    assert.equal(await bucket.get("count"), 100);
  },

  async cache({ urls, name, pid }) {
    const client = new HutchClient({ urls });
    await client.ensure({ [name]: { cache: { bytesMax: "1MiB" } } });
    const bucket = client.bucket(name);
    await times(30, (key) => bucket.put(`${key}`, key));
    void sleep(300).then(() => process.kill(pid, "SIGKILL"));
    await steadily(3, async (index) =>
      assert.equal((await bucket.get(`${index % 30}`)) ?? index % 30, index % 30),
    );
  },
};
