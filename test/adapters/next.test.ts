/** `hutch/next` as Next.js calls it: two servers of one application, on a whole node in this process. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type NextCache, nextCache } from "../../src/adapters/next/index.ts";
import { nextProcess } from "../../src/adapters/next/world.ts";
import { bytes, HutchClient } from "../../src/client/index.ts";
import { type LocalNode, NODE_URL, startLocalNode } from "../client/local-node.ts";

const DAY = 86_400;
let node: LocalNode;
beforeAll(async () => {
  node = await startLocalNode();
});
afterAll(() => node.close());

/** A server of the application, with a clock, an environment and a network of its own. */
class Server {
  nowMs = 1_800_000_000_000;
  readonly variables = { HUTCH_URL: NODE_URL };
  readonly said: string[] = [];
  isCutOff = false;
  sent = 0;
  /** The pages that `next build` has rendered, by their keys. */
  readonly built = new Map();
  readonly cache: NextCache;

  constructor(bucket: string, options = {}) {
    this.cache = nextCache(
      { bucket, retries: 0, ...options },
      {
        ...nextProcess,
        nowMs: () => this.nowMs,
        variable: (name) => this.variables[name] ?? "",
        builtPage: async (_, key, { kind }) => (kind === "APP_PAGE" && this.built.get(key)) || null,
        warn: (line) => this.said.push(line),
        send: async (url, request) => {
          this.sent++;
          if (this.isCutOff) throw new TypeError("fetch failed");
          return node.send(url, request);
        },
      },
    );
  }

  /** Next.js makes one for each request. */
  request(build = "build-1") {
    return new this.cache({
      serverDistDir: "/app/.next/server",
      fs: {
        readFile: async (path) => `${build}${path === "/app/.next/server/../BUILD_ID" ? "" : path}`,
      },
    });
  }
}

const PAGE = {
  kind: "APP_PAGE",
  html: "<p>Zoë</p>",
  rscData: Buffer.from([0, 255, 10]),
  headers: { "x-next-cache-tags": "posts,_N_T_/blog/page" },
  status: 200,
  postponed: undefined,
  segmentData: new Map([
    ["/_tree", Buffer.from("tree")],
    ["/blog", Buffer.from("")],
  ]),
};
const APP = { kind: "APP_PAGE", isFallback: false };
const LIFE = { cacheControl: { revalidate: 60, expire: DAY } };
const FETCHED = {
  kind: "FETCH",
  data: { body: "1", headers: {}, url: "https://example.org" },
  revalidate: 60,
};

describe("cacheHandler", () => {
  test("a page comes back on another server as it was, bytes and maps too, however long its key", async () => {
    const [a, b] = [new Server("pages"), new Server("pages")];
    for (const key of ["/blog", `/route-cache/APP_PAGE/${"é".repeat(300)}`]) {
      await a.request().set(key, PAGE, LIFE);
      const found = await b.request().get(key, APP);
      expect(found).toEqual({ lastModified: a.nowMs, value: PAGE, ...LIFE });
      expect(found.value.rscData).toBeInstanceOf(Buffer);
    }
    await a.request().set("/none", null, LIFE);
    expect(await b.request().get("/none", APP)).toMatchObject({ value: null });
    expect(await b.request().get("/other", APP)).toBeNull();
    expect([a.said, b.said]).toEqual([[], []]);
  });

  test("pages in a cache go when it is emptied; that a tag was invalidated is known in another bucket", async () => {
    const client = new HutchClient({ urls: [NODE_URL], fetch: node.send });
    const cache = { method: "PUT", body: `{"cache":{"bytesMax":1000000}}` };
    expect((await node.send(`${NODE_URL}/v1/buckets/quick`, cache)).status).toBe(200);
    const [a, b] = [1, 2].map(() => new Server("quick", { tagBucket: "quick-tags" }));
    await a!.request().set("/blog", PAGE, LIFE);
    expect(await b!.request().get("/blog", APP)).not.toBeNull();
    a!.nowMs = b!.nowMs += 1000;
    await a!.request().revalidateTag("posts");
    expect(await b!.request().get("/blog", APP)).toBeNull();
    expect((await client.bucket("quick-tags").list()).keys).toHaveLength(1);
    expect([a!.said, b!.said]).toEqual([[], []]);
  });

  test("an entry that has grown too large takes the old one away, and the log says why", async () => {
    const server = new Server("grown");
    const large = "x".repeat(1024 * 1024);
    for (const [small, grown, set, get] of [
      [PAGE, { ...PAGE, html: large }, LIFE, APP],
      [FETCHED, { ...FETCHED, data: { body: large } }, { fetchCache: true }, { kind: "FETCH" }],
    ]) {
      await server.request().set("/list", small, set);
      expect(await server.request().get("/list", get)).not.toBeNull();
      await server.request().set("/list", grown, set);
      expect(await server.request().get("/list", get)).toBeNull();
    }
    expect(server.said[0]).toMatch(/^hutch\/next: Cannot .* bytes/);
  });

  test("a page replaces a CRDT under its key", async () => {
    const server = new Server("over-crdt");
    const bucket = new HutchClient({ urls: [NODE_URL], fetch: node.send }).bucket("over-crdt");
    await bucket.patch("page/build-1//blog", { increment: { views: 1 } });
    await server.request().set("/blog", PAGE, LIFE);
    expect((await server.request().get("/blog", APP))?.value).toEqual(PAGE);
  });

  test("a page is of its build and deployment, what was fetched of all", async () => {
    const server = new Server("builds");
    await server.request().set("/", PAGE, LIFE);
    await server.request().set("hash", FETCHED, { fetchCache: true, tags: [] });
    expect(await server.request("build-2").get("/", APP)).toBeNull();
    expect(await server.request("build-2").get("hash", { kind: "FETCH" })).toMatchObject({
      value: FETCHED,
    });
    server.variables.NEXT_DEPLOYMENT_ID = "blue";
    expect(await server.request().get("/", APP)).toBeNull();
  });

  test("revalidateTag on one server is seen by the next request to another, and what is made after it stays", async () => {
    const [a, b] = [new Server("tags"), new Server("tags")];
    const write = async () => {
      a.nowMs = b.nowMs += 1000;
      await a.request().set("/blog", PAGE, LIFE);
      await a.request().set("hash", FETCHED, { fetchCache: true, tags: ["posts"] });
    };
    const has = async () => [
      (await b.request().get("/blog", APP)) !== null,
      (await b
        .request()
        .get("hash", { kind: "FETCH", tags: ["posts"], softTags: ["_N_T_/blog/page"] })) !== null,
    ];
    for (const tags of ["posts", ["other", "_N_T_/blog/page"]]) {
      await write();
      expect(await has()).toEqual([true, true]);
      a.nowMs = b.nowMs += 1000;
      await a.request().revalidateTag(tags);
      expect(await has()).toEqual([false, false]);
    }
    await write();
    await a.request().revalidateTag("another");
    expect(await has()).toEqual([true, true]);
  });

  test("with a profile a page is stale, shown once more, and gone after its time", async () => {
    const [a, b] = [new Server("stale"), new Server("stale")];
    await a.request().set("/blog", PAGE, { cacheControl: { revalidate: false } });
    await a.request().set("hash", FETCHED, { fetchCache: true, tags: ["posts"] });
    a.nowMs = b.nowMs += 10;
    await b.request().revalidateTag(["posts"], { expire: 3600 });
    const { lastModified, cacheControl, value } = await a.request().get("/blog", APP);
    expect(value).toEqual(PAGE);
    // As Next.js reckons: it is older than it may be without being made anew.
    expect(lastModified + cacheControl.revalidate * 1000).toBeLessThan(a.nowMs);
    expect(cacheControl.revalidate).toBeGreaterThanOrEqual(1);
    expect(await a.request().get("hash", { kind: "FETCH", tags: ["posts"] })).toMatchObject({
      lastModified: 0,
    });
    a.nowMs += 3600 * 1000;
    expect(await a.request().get("/blog", APP)).toBeNull();
  });
});

describe("a page that the build has rendered", () => {
  const BUILT = { ...PAGE, html: "built" };
  const serversOf = (bucket: string, builtMs?: number) =>
    [1, 2].map(() => {
      const server = new Server(bucket);
      server.built.set("/blog", { lastModified: builtMs ?? server.nowMs - 1000, value: BUILT });
      return server;
    });
  const htmlAt = async (server: Server) => (await server.request().get("/blog", APP))?.value?.html;
  const bucketOf = (name: string) =>
    new HutchClient({ urls: [NODE_URL], fetch: node.send }).bucket(name, { codec: bytes() });

  test("is served until one of its tags is invalidated", async () => {
    const [a, b] = serversOf("built-tags");
    await a.request().revalidateTag("other");
    expect([await htmlAt(a), await htmlAt(b)]).toEqual(["built", "built"]);
    await a.request().revalidateTag("posts");
    expect([await htmlAt(a), await htmlAt(b)]).toEqual([undefined, undefined]);
  });

  test("does not return when the entry that has replaced it is gone", async () => {
    const [a, b] = serversOf("built-replaced");
    await a.request().set("/blog", PAGE, LIFE);
    expect(await htmlAt(b)).toBe(PAGE.html);
    await bucketOf("built-replaced").delete("page/build-1//blog");
    expect(await htmlAt(b)).toBeUndefined();
  });

  test("is served for months, unless an invalidation may have expired unseen", async () => {
    const [a] = serversOf("built-old");
    for (const days of [20, 20, 20]) {
      a.nowMs += days * DAY * 1000;
      expect(await htmlAt(a)).toBe("built");
    }
    a.nowMs += 30 * DAY * 1000;
    expect(await htmlAt(a)).toBeUndefined();
  });

  const BUILDPACKS_MS = Date.UTC(1980, 0, 1, 0, 0, 1);

  test.each([BUILDPACKS_MS, 1000, 0])(
    "is served from files dated %i until it is invalidated",
    async (builtMs) => {
      const [a, b] = serversOf(`built-${builtMs}`, builtMs);
      for (const days of [0, 20, 20, 20]) {
        a.nowMs = b.nowMs += days * DAY * 1000;
        expect([await htmlAt(a), await htmlAt(b)]).toEqual(["built", "built"]);
      }
      await a.request().revalidateTag("posts");
      expect([await htmlAt(a), await htmlAt(b)]).toEqual([undefined, undefined]);
      expect([a.said, b.said]).toEqual([[], []]);
    },
  );

  test("with a fixed date, does not return on a new server once its invalidation has expired", async () => {
    const [a, b] = serversOf("built-fixed", BUILDPACKS_MS);
    expect(await htmlAt(a)).toBe("built");
    await a.request().set("/blog", PAGE, LIFE);
    const bucket = bucketOf("built-fixed");
    const inAYearMs = Date.now() + 365 * DAY * 1000;
    for (const { key, entry } of await Array.fromAsync(bucket.entries()))
      if (Date.parse(entry.expiresAt) < inAYearMs) await bucket.delete(key);
    b.nowMs += 365 * DAY * 1000;
    expect(await htmlAt(b)).toBeUndefined();
    expect(await b.request("build-2").get("/blog", APP)).toMatchObject({ value: BUILT });
  });

  test("is not served at its first use if its true date is 30 days old", async () => {
    const [a] = serversOf("built-late");
    a.nowMs += 30 * DAY * 1000;
    expect(await htmlAt(a)).toBeUndefined();
  });

  test("is not replaced by a render that an outage has caused", async () => {
    const [a] = serversOf("built-away");
    const request = a.request();
    a.isCutOff = true;
    expect(await request.get("/blog", APP)).toBeNull();
    a.isCutOff = false;
    a.nowMs += 5000;
    await request.set("/blog", PAGE, LIFE);
    expect(await htmlAt(a)).toBe("built");
  });

  test("is read by the application's own Next.js, which may keep and write nothing", async () => {
    const folder = mkdtempSync(join(tmpdir(), "hutch-next-"));
    await Bun.write(
      join(folder, "node_modules/next/dist/server/lib/incremental-cache/file-system-cache.js"),
      "exports.default = class { constructor(server) { this.get = async (key) => ({ key, ...server }); } };",
    );
    const server = { serverDistDir: join(folder, ".next/server"), flushToDisk: true };
    const read = await nextProcess.builtPage(server, "/blog", APP);
    rmSync(folder, { recursive: true });
    expect(read).toEqual({ key: "/blog", ...server, flushToDisk: false, maxMemoryCacheSize: 0 });
  });
});

/** As Next.js hands it over: still being written. */
function entryOf(text, { tags = [], timestamp, expire = DAY, revalidate = 60 }) {
  return { value: new Response(text).body, tags, timestamp, stale: 30, expire, revalidate };
}
const textOf = async (entry) => entry && (await new Response(entry.value).text());

describe("cacheHandlers", () => {
  test("a value is there on another server, each time as a new stream", async () => {
    const [a, b] = [new Server("values"), new Server("values")];
    const key = JSON.stringify(["build", "function", "x".repeat(5000)]);
    const entry = entryOf("Zoë", { tags: ["posts"], timestamp: a.nowMs, revalidate: Infinity });
    await a.cache.set(key, Promise.resolve(entry));
    for (const _ of [1, 2]) {
      const found = await b.cache.get(key, []);
      expect(await textOf(found)).toBe("Zoë");
      expect(found).toMatchObject({
        tags: ["posts"],
        timestamp: a.nowMs,
        stale: 30,
        expire: DAY,
        revalidate: Infinity,
      });
    }
    expect(await b.cache.get("none", [])).toBeUndefined();
  });

  test("a reader of what is being written waits for it; a rendering that breaks off leaves nothing", async () => {
    const { cache, nowMs, said } = new Server("pending");
    const pending = Promise.withResolvers();
    const written = cache.set("k", pending.promise);
    const read = cache.get("k", []).then(textOf);
    pending.resolve(entryOf("late", { timestamp: nowMs }));
    expect([await read, await written]).toEqual(["late", undefined]);
    await cache.set("broken", Promise.reject(new Error("broken")));
    await cache.set("short", Promise.resolve(entryOf("x", { timestamp: nowMs, expire: 0 })));
    expect([await cache.get("broken", []), await cache.get("short", [])]).toEqual([
      undefined,
      undefined,
    ]);
    expect(said).toEqual([]);
  });

  test("updateTags on one server: gone or stale on the other, for pages too", async () => {
    const [a, b] = [new Server("both"), new Server("both")];
    await a.cache.set("k", Promise.resolve(entryOf("1", { tags: ["posts"], timestamp: a.nowMs })));
    await a.request().set("/blog", PAGE, LIFE);
    expect(await b.cache.getExpiration(["posts", "_N_T_/blog"])).toBe(0);
    a.nowMs = b.nowMs += 10;
    await a.cache.updateTags(["posts"], { expire: 60 });
    expect(await b.cache.get("k", [])).toMatchObject({ revalidate: -1 });
    expect(await b.cache.getExpiration(["posts"])).toBe(0);
    await a.cache.updateTags(["posts"]);
    await a.cache.refreshTags();
    expect(await b.cache.get("k", [])).toBeUndefined();
    expect(await b.request().get("/blog", APP)).toBeNull();
    expect(await b.cache.getExpiration(["posts", "_N_T_/blog"])).toBe(a.nowMs);
  });
});

test("during `next build` nobody is asked", async () => {
  const server = new Server("building");
  server.variables.NEXT_PHASE = "phase-production-build";
  await server.request().set("/", PAGE, LIFE);
  await server.request().revalidateTag("posts");
  await server.cache.set("k", Promise.resolve(entryOf("1", { timestamp: 1 })));
  expect([await server.request().get("/", APP), await server.cache.get("k", [])]).toEqual([
    null,
    undefined,
  ]);
  expect([await server.cache.getExpiration(["posts"]), server.sent, server.said]).toEqual([
    0,
    0,
    [],
  ]);
});

test("a node that is away is a miss, is asked again after a while, and hears of every tag before it is believed", async () => {
  const [a, b] = [new Server("away"), new Server("away")];
  await a.request().set("/blog", PAGE, LIFE);
  await a.cache.set("k", Promise.resolve(entryOf("1", { tags: ["posts"], timestamp: a.nowMs })));
  a.nowMs = b.nowMs += 10;
  a.isCutOff = true;
  const { sent } = a;
  expect([await a.request().get("/blog", APP), await a.cache.get("k", [])]).toEqual([
    null,
    undefined,
  ]);
  await a.request().set("/new", PAGE, LIFE);
  expect(a.sent).toBe(sent + 1);
  await a.request().revalidateTag("posts");
  expect(await a.cache.getExpiration(["x"])).toBe(a.nowMs);
  expect(a.sent).toBe(sent + 2);
  expect(a.said).toEqual([expect.stringContaining("hutch/next: Cannot reach a node")]);
  expect(await b.request().get("/blog", APP)).not.toBeNull();
  a.isCutOff = false;
  a.nowMs = b.nowMs += 5000;
  expect(await a.request().get("/blog", APP)).toBeNull();
  expect(await b.request().get("/blog", APP)).toBeNull();
  await a.request().set("/blog", PAGE, LIFE);
  expect(await b.request().get("/blog", APP)).not.toBeNull();
});

test("a page that is too large is left out, and how to have larger ones is said", async () => {
  const server = new Server("large");
  for (const _ of [1, 2])
    await server.request().set("/", { ...PAGE, html: "x".repeat(2 ** 20) }, LIFE);
  expect(server.said).toEqual([
    expect.stringContaining("hutch buckets set large --value-bytes-max SIZE"),
  ]);
  await server.request().set("/", PAGE, LIFE);
  expect(await server.request().get("/", APP)).not.toBeNull();
});

test("what is no entry is a miss, and is replaced by the next one", async () => {
  const server = new Server("damaged");
  const write = async () => {
    await server.request().set("/", PAGE, LIFE);
    await server.cache.set("k", Promise.resolve(entryOf("1", { timestamp: server.nowMs })));
  };
  const read = async () => [await server.request().get("/", APP), await server.cache.get("k", [])];
  await write();
  const bucket = new HutchClient({ urls: [NODE_URL], fetch: node.send }).bucket("damaged", {
    codec: bytes(),
  });
  const keys = await Array.fromAsync(bucket.keys());
  expect(keys).toHaveLength(2);
  for (const text of ["", "{", "null\n", '{"head":{},"lengths":[9]}\n1', '{"head":{}}\n', "\n\n"]) {
    for (const key of keys) await bucket.put(key, Buffer.from(text));
    expect(await read()).toEqual([null, undefined]);
  }
  await write();
  expect(await read()).toEqual([expect.anything(), expect.anything()]);
});
