/** Keys with empty segments, and compression, through the real Traefik: with its defaults, and as in ops/proxies. */
// Needs real time.
import { expect } from "bun:test";
import { join } from "node:path";
import { HutchClient } from "../../src/client/hutch-client.ts";
import { freePort } from "../harness/free-port.ts";
import { hutch, withNode } from "../harness/node-process.ts";
import { required } from "../harness/prerequisites.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { NAME, TRAEFIK_FILES, traefikWords } from "../support/proxies.ts";

const [STATIC, DYNAMIC] = TRAEFIK_FILES;
const KEYS = ["https://example.com/7", "https:/example.com/7", "/a", "a", "a/", "a//", "//"];

/** Runs `body` with the port of a Traefik in front of one node, and with the URL of that node. */
function withTraefik(
  files: readonly string[],
  isReady: (port: number) => Promise<Response>,
  body: (port: number, nodeUrl: string) => Promise<void>,
): Promise<void> {
  return withNode(
    async (node, dataDir) => {
      const port = freePort();
      const traefik = Bun.spawn(
        [required("traefik"), ...traefikWords(join(dataDir, ".."), port, node.url, files)],
        {
          stdout: "ignore",
        },
      );
      try {
        await until("Traefik is ready", () =>
          isReady(port).then(
            ({ ok }) => ok,
            () => false,
          ),
        );
        await body(port, node.url);
      } finally {
        traefik.kill("SIGKILL");
        await traefik.exited;
      }
    },
    ["--host-names", NAME],
  );
}

testUnless(lacking("traefik"))(
  "with its defaults, the client and the command keep keys apart",
  () =>
    withTraefik(
      [
        STATIC.replace(/ {4}http:\n[^]*sanitizePath.*\n/, ""),
        DYNAMIC.replace(NAME, "127.0.0.1").replace(/ +tls: \{\}\n/, ""),
      ],
      (port) => fetch(`http://127.0.0.1:${port}/readyz`),
      async (port, nodeUrl) => {
        const url = `http://127.0.0.1:${port}`;
        await fetch(`${url}/v1/kv/raw/a//b`, { method: "PUT", body: "merged" });
        expect(await (await fetch(`${nodeUrl}/v1/kv/raw/a/b`)).text()).toBe("merged");

        const bucket = new HutchClient({ urls: [url] }).bucket<string>("links");
        for (const key of KEYS) await bucket.put(key, key);
        // Calls at once travel in a batch, whose paths Traefik does not see.
        expect(await Promise.all(KEYS.map((key) => bucket.get(key)))).toEqual(KEYS);
        expect(await Array.fromAsync(bucket.keys())).toEqual(KEYS.toSorted());
        const { stdout } = await hutch(["get", `links/${KEYS[0]}`, "--url", url]);
        expect(stdout).toContain(KEYS[0]);
      },
    ),
);

testUnless(lacking("traefik"))("with `compress`, the client stores and reads what was meant", () =>
  withTraefik(
    [
      STATIC,
      DYNAMIC.replace(NAME, "127.0.0.1")
        .replace("tls: {}", "middlewares: [packed]")
        .replace(/^http:\n/m, "$&  middlewares:\n    packed:\n      compress: {}\n"),
    ],
    (port) => fetch(`http://127.0.0.1:${port}/readyz`),
    async (port, nodeUrl) => {
      const [url, long] = [`http://127.0.0.1:${port}`, "0123456789".repeat(1000)];
      const [bucket, direct] = [url, nodeUrl].map((one) =>
        new HutchClient({ urls: [one] }).bucket<string>("texts"),
      );
      for (const contentEncoding of ["gzip", undefined]) {
        await direct.put("k", long, { contentEncoding });
        expect((await fetch(`${url}/v1/kv/texts/k`)).headers.has("Content-Encoding")).toBe(true);
        await bucket.update("k", (now) => `${now}!`);
        expect(await direct.getEntry("k")).toMatchObject({ value: `${long}!`, contentEncoding });
      }
      const part = await bucket.download("k", { range: [1, 5000] });
      expect(await new Response(part.stream).text()).toBe(long.slice(0, 5000));
    },
  ),
);

function send(port: number, path: string, init: RequestInit = {}): Promise<Response> {
  const tls = { rejectUnauthorized: false, serverName: NAME };
  return fetch(`https://127.0.0.1:${port}${path}`, { ...init, headers: { Host: NAME }, tls });
}

testUnless(lacking("traefik"))(
  "as on the page, the paths of any client arrive as they were sent",
  () =>
    withTraefik(
      [STATIC, DYNAMIC],
      (port) => send(port, "/readyz"),
      async (port, nodeUrl) => {
        const paths = [...KEYS, "a%2Fb", "a%25b%3F%23%3B%5C%00"].map(
          (key) => `/v1/kv/links/${key}`,
        );
        for (const path of paths)
          expect((await send(port, path, { method: "PUT", body: path })).status).toBe(204);
        for (const path of paths) expect(await (await fetch(nodeUrl + path)).text()).toBe(path);
      },
    ),
);
