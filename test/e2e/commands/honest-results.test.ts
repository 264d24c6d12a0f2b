/** A command's exit code, its figures and its advice agree with what happens. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { chownSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Site, type Store, expectExit } from "../../backup/fixture.ts";
import { EXCUSES } from "../../harness/excuses.ts";
import { freePort } from "../../harness/free-port.ts";
import { NodeProcess, hutch } from "../../harness/node-process.ts";
import { testUnless } from "../../harness/skips.ts";

const WHY_NOT_ROOT = process.geteuid?.() === 0 ? undefined : EXCUSES.owners;
const site = new Site();
let store: Store;

beforeAll(async () => {
  store = await site.node(["--redis-port", String(freePort())]);
});
afterAll(() => site[Symbol.asyncDispose]());

describe("a bucket without keys", () => {
  const exitCodesAt = (at: Store, bucket: string): Promise<number[]> => {
    const commands = [
      ["export", bucket, "-"],
      ["delete", bucket, "--prefix", "ann/", "--yes"],
      ["delete", bucket, "--all", "--dry-run"],
    ];
    return Promise.all(commands.map(async (words) => (await at.run(...words)).exitCode));
  };

  test("is exported and emptied only while it exists", async () => {
    expect(await exitCodesAt(store, "drafts")).toEqual([64, 64, 64]);
    await store.setBucket("drafts", { ttl: 60 });
    expect(await exitCodesAt(store, "drafts")).toEqual([0, 0, 0]);
    await store.ask("DELETE /v1/buckets/drafts");
    expect(await exitCodesAt(store, "drafts")).toEqual([64, 64, 64]);
  });

  test("exists if it is a database of the Redis port", async () => {
    expect(await exitCodesAt(store, "app.db1")).toEqual([0, 0, 0]);
  });

  test("exists although the node has not heard of it", async () => {
    await store.setBucket("recent", { ttl: 60 });
    using behind = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch({ url, method }) {
        const { pathname, search } = new URL(url);
        const answer = await fetch(store.url + pathname + search, { method, decompress: false });
        if (pathname + search !== "/v1/buckets") return answer;
        return Response.json({ buckets: [] }, { headers: { "X-Node": "n1" } });
      },
    });
    expect(await exitCodesAt(site.storeAt(behind.url.origin), "recent")).toEqual([0, 0, 0]);
  });

  test("is looked for with the token, and a token that only writes still deletes", async () => {
    const file = site.path("tokens.json");
    const create = async (id: string, ...words: string[]) => {
      const made = await hutch(["token", "create", "--file", file, "--id", id, ...words]);
      return { HUTCH_TOKEN: expectExit(made, 0).stdout.trim() };
    };
    const app = await create("app", "--role", "read,write");
    const writer = await create("writer", "--role", "write");
    const tenant = await create("tenant", "--role", "read,write", "--bucket", "acme");
    const secured = await site.node(["--auth-tokens", file]);
    expect(await exitCodesAt(secured.with(app), "usres")).toEqual([64, 64, 64]);
    expect(await exitCodesAt(secured.with(tenant), "acme")).toEqual([64, 64, 64]);
    expect(await exitCodesAt(secured.with(tenant), "other")).toEqual([77, 77, 77]);
    expectExit(await secured.with(writer).run("delete", "users", "--all", "--yes"), 0);
  });
});

describe("the dry run of a restore", () => {
  const place = site.path("backup");
  let target: Store;

  beforeAll(async () => {
    for (const bucket of ["used", "dropped", "free"]) {
      await store.setBucket(bucket, { strong: true });
      await store.put(`${bucket}/a`, "saved");
    }
    await store.setBucket("pages", { cache: { bytesMax: "16MiB" } });
    await store.save(place);
    target = await site.node(["--cache-bytes", "8MiB"]);
    for (const bucket of ["used", "dropped"]) await target.put(`${bucket}/a`, "early");
    expectExit(await target.run("buckets", "delete", "dropped", "--with-keys", "--yes"), 0);
  });

  test.each([
    ["has keys of another kind", "used"],
    ["has only tombstones of another kind", "dropped"],
    ["is a cache that does not fit", "pages"],
  ])("is refused like the restore for a bucket that %s", async (_, bucket) => {
    const restore = (flag: string) =>
      target.run("snapshot", "restore", place, "--bucket", bucket, flag);
    const dry = expectExit(await restore("--dry-run"), 78);
    const real = expectExit(await restore("--yes"), 78);
    expect(dry.stderr.replace("would be restored", "are restored")).toBe(real.stderr);
  });

  test("passes for a bucket that can take its kind, and leaves it as it is", async () => {
    const { counts } = await target.restore(place, ["--bucket", "free", "--dry-run"]);
    expect(counts.restored).toBe(1);
    expect(await target.bucketNames()).not.toContain("free");
  });
});

test("the size of a node includes the values that are not flushed yet", async () => {
  const node = await site.node();
  const [count, bytes] = [30, 500_000];
  for (let index = 0; index < count; index++)
    await node.ask(`PUT /v1/kv/films/${index}`, { body: randomBytes(bytes) });
  const { nodes } = JSON.parse((await node.run("nodes", "--json")).stdout);
  expect(nodes[0].bytes / (count * bytes)).toBeWithin(1, 1.1);
});

describe("a node that does not start", () => {
  async function stoppedNode(name: string): Promise<string> {
    const node = await NodeProcess.start(site.path(name));
    for (const key of ["a", "b", "c"]) await site.storeAt(node.url).put(`demo/${key}`, key);
    await node.end("SIGKILL");
    return site.path(name);
  }

  function flipByte(dataDir: string, pattern: RegExp, offsetIn: (bytes: Buffer) => number): void {
    const path = join(
      dataDir,
      readdirSync(dataDir)
        .filter((name) => pattern.test(name))
        .sort()
        .at(-1)!,
    );
    const bytes = readFileSync(path);
    bytes[offsetIn(bytes)]! ^= 1;
    writeFileSync(path, bytes);
  }

  test.each<[string, (dataDir: string) => void, string]>([
    ["a damaged manifest", (dataDir) => flipByte(dataDir, /manifest/i, () => 3), "c"],
    ["a missing CURRENT", (dataDir) => rmSync(join(dataDir, "CURRENT")), "c"],
    [
      "a damaged log",
      (dataDir) =>
        flipByte(dataDir, /\.wal$/, (log) => log.lastIndexOf("demo", log.lastIndexOf("demo") - 1)),
      "a",
    ],
  ])("names the command that repairs %s", async (name, damage, keptKey) => {
    const dataDir = await stoppedNode(name);
    damage(dataDir);
    const ports = ["--listen", "--peer"].flatMap((flag) => [flag, `127.0.0.1:${freePort()}`]);
    const start = await hutch(["serve", "--data-dir", name, ...ports], { directory: site.path() });
    const [, path, flags] = /`hutch repair --data-dir '(.+)'(.*)`/.exec(
      expectExit(start, 78).stderr,
    )!;
    expectExit(await hutch(["repair", "--data-dir", path!, ...flags!.split(" ").slice(1)]), 0);
    const node = await NodeProcess.start(dataDir);
    site.defer(() => node.end("SIGKILL"));
    expect(await (await fetch(node.key("demo", keptKey))).text()).toBe(keptKey);
  });

  testUnless(WHY_NOT_ROOT)("keeps the owner of its files when root repairs them", async () => {
    const dataDir = await stoppedNode("owned");
    flipByte(dataDir, /manifest/i, () => 3);
    const paths = (): string[] =>
      readdirSync(dataDir, { recursive: true }).map((name) => join(dataDir, String(name)));
    for (const path of paths()) chownSync(path, 4321, 4322);
    expectExit(await hutch(["repair", "--data-dir", dataDir]), 0);
    expect([...new Set(paths().map(ownerOf))]).toEqual(["4321:4322"]);
  });
});

testUnless(WHY_NOT_ROOT)("tokens and keys that root edits keep their owner", async () => {
  const [tokens, keys] = [site.path("owned-tokens.json"), site.path("owned.keys")];
  const run = async (file: string, ...words: string[]) =>
    expectExit(await hutch([...words, "--file", file]), 0);
  await run(tokens, "token", "create", "--id", "a", "--role", "admin");
  await run(keys, "keys", "new");
  for (const file of [tokens, keys]) chownSync(file, 4321, 4322);
  await run(tokens, "token", "create", "--id", "b", "--role", "read");
  await run(tokens, "token", "revoke", "b");
  await run(keys, "keys", "install");
  expect([tokens, keys].map(ownerOf)).toEqual(["4321:4322", "4321:4322"]);
});

function ownerOf(path: string): string {
  const { uid, gid } = statSync(path);
  return `${uid}:${gid}`;
}
