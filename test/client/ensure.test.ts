/** `client.ensure` on three nodes with tokens, and `start({ buckets })`. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { start } from "../../src/cli/dev/start.ts";
import { HutchClient, SiblingsError } from "../../src/client/index.ts";
import { ClusterProcess, hutch } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-ensure-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const errorOf = (call: Promise<unknown>): Promise<any> =>
  call.then(
    () => undefined,
    (error) => error,
  );

describe("on three nodes", () => {
  let cluster: ClusterProcess;
  let urls: string[];
  let admin: HutchClient;
  let app: HutchClient;
  const tokenOf = (id: string) => readFileSync(join(directory, id), "utf8").trim();

  beforeAll(async () => {
    const file = join(directory, "tokens.json");
    for (const [id, role] of [
      ["ops", "admin"],
      ["app", "read,write"],
    ] as const) {
      const args = ["--id", id, "--role", role, "--file", file, "--out", join(directory, id)];
      expect((await hutch(["token", "create", ...args])).exitCode).toBe(0);
    }
    const args = ["--partitions", "64", "--auth-tokens", file];
    cluster = await ClusterProcess.start(3, directory, { args });
    urls = [0, 1, 2].map((index) => cluster.url(index));
    admin = new HutchClient({ urls, token: tokenOf("ops") });
    app = new HutchClient({ urls, token: tokenOf("app") });
  });
  afterAll(() => cluster?.stop());

  test("ten processes declare the same buckets at once, and none loses a write", async () => {
    const buckets = {
      sessions: { conflicts: "lww", ttl: "2h" },
      limits: { cache: { bytesMax: "16MiB" }, ttl: 60 },
      names: { strong: true },
      avatars: { valueBytesMax: "20MiB", quotaBytes: "1GiB" },
    };
    const program = (index: number) => `
      import { HutchClient } from "./src/client/index.ts";
      const client = new HutchClient({ urls: ["${urls[index % 3]}"], token: process.env.TOKEN });
      console.log("ready");
      await Bun.stdin.text();
      await client.ensure(${JSON.stringify(buckets)});
      await client.bucket("limits").patch("all", { increment: 1 });
      await client.bucket("names").patch("all", { increment: 1 });`;
    const env = { ...process.env, BUN_BE_BUN: "1", TOKEN: tokenOf("ops") };
    const children = Array.from({ length: 10 }, (_, index) =>
      Bun.spawn([process.execPath, "-e", program(index)], {
        cwd: ROOT,
        env,
        stdio: ["pipe", "pipe", "pipe"],
      }),
    );
    await Promise.all(children.map(({ stdout }) => stdout.getReader().read()));
    await Promise.all(children.map(({ stdin }) => stdin.end()));
    const ends = children.map(async (child) => [await child.stderr.text(), await child.exited]);
    expect(await Promise.all(ends)).toEqual(children.map(() => ["", 0]));
    expect([await app.bucket("limits").get("all"), await app.bucket("names").get("all")]).toEqual([
      10, 10,
    ]);
    for (const url of urls) {
      const reader = new HutchClient({ urls: [url], token: tokenOf("app") });
      expect(await reader.ensure(buckets)).toEqual([]);
      expect(await reader.json("/v1/buckets/names")).toMatchObject({ strong: true });
      expect(await reader.json("/v1/buckets/sessions")).toMatchObject({
        conflicts: "lww",
        ttl: 7200,
      });
    }
  });

  test("a cache is resized only on request, and a refusal changes no other bucket", async () => {
    expect(await admin.ensure({ pages: { cache: { bytesMax: "1MiB" } } })).toEqual(["pages"]);
    await app.bucket("pages").put("home", 1);
    for (const cache of [{ bytesMax: "2MiB" }, { policy: "lfu" }]) {
      const { message } = await errorOf(admin.ensure({ first: { ttl: 5 }, pages: { cache } }));
      expect(message).toMatch(/empties the cache.*hutch buckets set pages --cache/);
    }
    expect(await admin.json("/v1/buckets/first")).toMatchObject({ ttl: 0 });
    expect(await admin.ensure({ pages: { cache: {}, ttl: "1h" } })).toEqual(["pages"]);
    expect((await errorOf(admin.ensure({ pages: { cache: null } }))).code).toBe("bucket-not-empty");
    expect(await app.bucket("pages").get("home")).toBe(1);
    await admin.ensure({ pages: { cache: { bytesMax: "2MiB" } } }, { resizeCaches: true });
    expect(await admin.json("/v1/buckets/pages")).toMatchObject({
      cache: { bytesMax: 2 ** 21 },
      ttl: 3600,
    });
  });

  test("a size alone declares a cache, and the refusal of any other value shows the right form", async () => {
    expect(await admin.ensure({ short: { cache: "16MiB" } })).toEqual(["short"]);
    expect(await admin.json("/v1/buckets/short")).toMatchObject({ cache: { bytesMax: 2 ** 24 } });
    for (const cache of ["16MiB", 2 ** 24, { bytesMax: "16MiB" }])
      expect(await app.ensure({ short: { cache } })).toEqual([]);
    expect((await errorOf(admin.ensure({ short: { cache: "8MiB" } }))).message).toMatch(
      /empties the cache.*hutch buckets set short --cache 8MiB$/,
    );
    const { message } = await errorOf(admin.ensure({ short: { cache: true as never } }));
    expect(message).toEndWith('"cache": want an object');
  });

  test("a token that may not set properties gets a command that does", async () => {
    const buckets = {
      hits: { cache: { bytesMax: 65_536, policy: "fifo" }, ttl: "1h", siblingsMax: 7 },
    };
    const { status, message } = await errorOf(app.ensure(buckets));
    expect(status).toBe(403);
    const words = message.split("run: hutch ")[1].split(" ");
    const access = ["--url", urls[0]!, "--token-file", join(directory, "ops")];
    expect(await hutch([...words, ...access])).toMatchObject({ exitCode: 0 });
    expect(await app.ensure(buckets)).toEqual([]);
  });

  test("one error names every bucket that differs, with its command", async () => {
    await admin.ensure({ same: {} });
    const buckets = { one: { ttl: 5 }, same: { ttl: 0 }, two: { strong: true }, three: { n: 2 } };
    const { code, message } = await errorOf(app.ensure(buckets));
    expect(code).toBe("forbidden");
    expect(message.match(/hutch buckets set .*/g)).toEqual([
      "hutch buckets set one --ttl 5",
      "hutch buckets set two --strong true",
      "hutch buckets set three --n 2",
    ]);
    await admin.ensure({ c1: { cache: {} }, c2: { cache: {} } });
    const resized = { cache: { policy: "lfu" } } as const;
    const refusal = await errorOf(admin.ensure({ one: { ttl: 5 }, c1: resized, c2: resized }));
    expect(refusal.message).toMatch(/"c1".*empties.*\n.*"c2".*empties.*\n.*"one" differs too: /);
  });

  test("a declared default kind is a choice, which no Redis write changes", async () => {
    await admin.ensure({ unchosen: {}, chosen: {}, open: {} });
    expect(await app.ensure({ unchosen: { strong: false } })).toEqual([]);
    expect(await admin.ensure({ chosen: { conflicts: "siblings" }, open: { ttl: 0 } })).toEqual([]);
    expect(await admin.ensure({ new: { strong: false } })).toEqual(["new"]);
    for (const name of ["unchosen", "chosen", "open", "new"])
      expect(await admin.json(`/v1/buckets/${name}`)).toMatchObject({
        kindChosen: name === "chosen" || name === "new",
      });
  });

  test("a switch in words is set once", async () => {
    const buckets = { worded: { strong: "true", readOnly: "no" } } as never;
    expect(await admin.ensure(buckets)).toEqual(["worded"]);
    expect(await app.ensure(buckets)).toEqual([]);
    expect(await admin.ensure({ worded: { strong: "off" } } as never)).toEqual(["worded"]);
  });

  test("a bucket with keys does not become strong", async () => {
    await admin.bucket("used").put("k", 1);
    const { code, message } = await errorOf(admin.ensure({ used: { strong: true } }));
    expect(code).toBe("bucket-not-empty");
    expect(message).toEndWith("hutch buckets set used --strong true");
  });

  test("unknown properties and bad values are refused", async () => {
    for (const [declared, expected, text] of [
      [{ tll: 60 }, "unknown-field", '"tll"'],
      [{ cache: { size: 1 } }, "unknown-field", "size"],
      [{ ttl: "soon" }, "bad-property", "ttl"],
      ["lww", "bad-property", "want an object"],
    ] as const) {
      const { code, message } = await errorOf(admin.ensure({ odd: declared as never }));
      expect([code, message]).toEqual([expected, expect.stringContaining(text)]);
    }
  });
});

test("a property of a later version is compared and sent like any other", async () => {
  const sent: unknown[] = [];
  const fetch = async (_: string, { body }: RequestInit) => {
    if (body) sent.push(JSON.parse(String(body)));
    return Response.json({ laterBytes: 1024 }, { headers: { "X-Node": "n1" } });
  };
  const client = new HutchClient({ urls: ["http://n1"], fetch });
  expect(await client.ensure({ a: { laterBytes: "1KiB" }, b: { laterBytes: "2KiB" } })).toEqual([
    "b",
  ]);
  expect(sent).toEqual([{ laterBytes: "2KiB" }]);
});

test("start declares buckets on a new node and on a running one, and frees its directory after a refusal", async () => {
  const dataDir = join(directory, "dev");
  expect((await errorOf(start({ dataDir, buckets: { a: { tll: 1 } } }))).code).toBe(
    "unknown-field",
  );
  await using node = await start({ dataDir, buckets: { names: { strong: true } } });
  expect(await start({ dataDir, buckets: { later: { ttl: "1m" } } })).toBe(node);
  const client = new HutchClient({ urls: [node.url] });
  expect(await client.json("/v1/buckets/names")).toMatchObject({ strong: true });
  expect(await client.json("/v1/buckets/later")).toMatchObject({ ttl: 60 });
});

test("common mistakes name their remedy", () => {
  const url = "http://n1";
  for (const options of [{ url }, { urls: url }, { urls: [undefined] }, url, undefined])
    expect(() => new HutchClient(options as never)).toThrow('as in { urls: ["http://');
  expect(new SiblingsError("k", [], "").message).toContain('conflicts: "lww"');
});
