/** No client of hutch's own sends an option that a node names as ignored. `test/released` has the released ones. */
// Needs real time.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createStorage } from "unstorage";
import httpDriver from "unstorage/drivers/http";
import { nextCache } from "../../src/adapters/next/index.ts";
import hutchDriver from "../../src/adapters/unstorage.ts";
import { KvNamespace } from "../../src/adapters/workers.ts";
import { HutchClient } from "../../src/client/index.ts";
import { client as dashboard } from "../../src/ui/api.ts";
import { KeyOfBucket } from "../../src/ui/keys/key-client.ts";
import { keyOfText } from "../../src/ui/keys/stored-key.ts";
import { hutch, withDirectory, withNode } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { ignoredOptions } from "../support/ignored-options.ts";

const quietly = (use: (url: string) => Promise<unknown>) => () =>
  withNode(async (node) => {
    await use(node.url);
    expect(await ignoredOptions(node)).toEqual([]);
  });

async function useClient(url: string) {
  for (const options of [{}, { consistency: "ALL", session: true, timeoutMs: 20_000 }]) {
    const client = new HutchClient({ urls: [url], ...options });
    await client.ensure({ b: { ttl: "2h" } });
    const bucket = client.bucket("b");
    const stored = { ttl: 600, metadata: { a: "b" } };
    await Promise.all(["1", "2", "3"].map((key) => bucket.put(key, key, stored)));
    await Promise.all(["1", "2", "3"].map((key) => bucket.get(key, { touch: 900 })));
    await bucket.get("1", { maxStalenessMs: 1000 });
    await bucket.has("1");
    await bucket.touch("1", { ttl: 2000 });
    await bucket.getOrSet("4", () => 4, stored);
    await bucket.update("4", () => 5, stored);
    await bucket.patch("n", { increment: 1 }, { ttl: 600 });
    await bucket.add("new", { prefix: "added/", ...stored });
    await bucket.upload("file", new Blob(["abc"]), stored);
    await new Response((await bucket.download("file", { range: [1, 2] })).body).bytes();
    await bucket.delete("2", await bucket.getEntry("2"));
    await bucket.batch([
      { op: "put", key: "5", value: 5, ttl: 60 },
      { op: "get", key: "1" },
    ]);
    await Array.fromAsync(bucket.entries({ isReverse: true, limit: 2 }));
    for await (const _ of bucket.watch({ since: "0" })) break;
    await bucket.deletePrefix("added/", { dryRun: true });
    await (await bucket.deletePrefix("added/")).done();
  }
  const client = new HutchClient({ urls: [url] });
  await client.ensure({ locks: { strong: true } });
  await (await client.bucket("locks").lease("a", { ttl: 10 })).release();
}

async function useAdapters(url: string) {
  const kv = new KvNamespace(new HutchClient({ urls: [url] }), "kv");
  await kv.put("a", "1", { expirationTtl: 60, metadata: { by: "me" } });
  await kv.getWithMetadata("a", { cacheTtl: 60 });
  await kv.list({ prefix: "a", limit: 1 });
  await kv.delete("a");
  const drivers = [
    hutchDriver({ urls: [url], bucket: "u" }),
    httpDriver({ base: `${url}/unstorage/u` }),
  ];
  for (const driver of drivers) {
    const storage = createStorage({ driver });
    await storage.setItem("a:b", 1, { ttl: 60 });
    await storage.getItem("a:b", { ttl: 60 });
    await storage.getKeys("a");
    await storage.removeItem("a:b", { ttl: 60 });
    await storage.clear();
  }
  const pages = new (nextCache({ urls: [url] }))({});
  await pages.set("page", { kind: "FETCH", data: { body: "x" }, revalidate: 60 }, { tags: ["t"] });
  await pages.get("page", { kind: "FETCH", tags: ["t"] });
  await pages.revalidateTag("t");
}

async function useDashboard(url: string) {
  const { fetch } = globalThis;
  globalThis.fetch = (path, init) => fetch(url + path, init);
  try {
    const key = new KeyOfBucket("ui", keyOfText("a"));
    await key.put({ bytes: Uint8Array.of(1), ttl: "1h", metadata: { a: "b" } }, "ALL");
    const reading = await key.read("ALL", AbortSignal.timeout(20_000));
    await dashboard.patch("ui", "n", '{"increment":1}');
    await new KeyOfBucket("ui", keyOfText("n")).patch(
      { json: '{"increment":1}' },
      undefined,
      "ALL",
    );
    await dashboard.list("ui", { prefix: "a", delimiter: "/", limit: 10 });
    await key.delete(key.conditionOn(reading), "ALL");
  } finally {
    globalThis.fetch = fetch;
  }
}

function useCommands(url: string) {
  return withDirectory(async (directory) => {
    const run = async (line: string, input?: string) => {
      const { exitCode, stdout, stderr } = await hutch([...line.split(" "), "--url", url], {
        input,
      });
      expect(`${line}: ${exitCode} ${exitCode === 0 ? "" : stderr}`).toBe(`${line}: 0 `);
      return stdout;
    };
    await run("put c/a 1 --ttl 1h --consistency ALL");
    const exported = await run("export c -");
    await Promise.all([
      run("import d -", exported),
      run("touch c/a --ttl 2h --consistency ALL"),
      run("list c --values"),
      run("buckets set e --ttl 1h"),
      run(`snapshot save ${join(directory, "saved")}`),
    ]);
    await run("delete c --all --yes");
    await run(`snapshot restore ${join(directory, "saved")} --yes`);
  });
}

function useLink(url: string) {
  return withNode(
    async (other) => {
      for (const [own, far] of [
        [url, other.url],
        [other.url, url],
      ]) {
        const body = new Blob([JSON.stringify({ links: [far] })], { type: "application/json" });
        const answer = await fetch(`${own}/v1/buckets/shop`, { method: "PATCH", body });
        expect(await answer.text()).toContain(far);
      }
      await fetch(other.key("shop", "a"), { method: "PUT", body: "1" });
      await until(
        "the key has crossed the link",
        async () => (await fetch(`${url}/v1/kv/shop/a`)).ok,
      );
    },
    ["--cluster", "far"],
  );
}

test("the client", quietly(useClient));
test("the adapters", quietly(useAdapters));
test("the dashboard", quietly(useDashboard));
test("the commands", quietly(useCommands));
test("a linked cluster", quietly(useLink));
