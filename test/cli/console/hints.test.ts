/** Each hint is followed as it is printed, and reaches the goal without harm to other data. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { expectExit, Site, type Store } from "../../backup/fixture.ts";
import { hutch } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";

const site = new Site();
let store: Store;

beforeAll(async () => {
  store = await site.node();
});
afterAll(() => site[Symbol.asyncDispose]());

/** Its default address leads nowhere, so only `--url` reaches a node. */
const runAsTyped = (...words: readonly string[]) =>
  hutch(words, { environment: { HUTCH_URL: `http://127.0.0.1:${freePort()}` } });
const run = (line: string) => store.run(...line.split(" "));
const keysOf = async (bucket: string) => Object.keys(await store.listed(bucket));

/** Runs the first command that `text` advises, with nothing but its own words. */
async function follow(text: string, ...more: readonly string[]): Promise<void> {
  const [, command] = /(?:`|: |^ {2})hutch ([^`\n]*)/m.exec(text)!;
  const words = command!.replaceAll("'", "").split(" ");
  expectExit(await runAsTyped(...words, ...more), 0);
}

const STRONG = { strong: true };
const CACHE = { cache: { bytesMax: "1MiB" } };

test.each([
  ["to-strong", {}, "--strong true"],
  ["to-cache", {}, "--cache 1MiB"],
  ["from-strong", STRONG, "--strong false"],
  ["from-cache", CACHE, "--cache none"],
  ["other-n", STRONG, "--n 1"],
])("a refused change of a bucket advises a new one: %s", async (bucket, properties, change) => {
  await store.setBucket(bucket, properties);
  await store.put(`${bucket}/k`, "kept");
  const { stderr } = expectExit(await run(`buckets set ${bucket} ${change}`), 78);
  expect(stderr).toEndWith("use a new bucket\n");
  expect(stderr).not.toContain("delete");
  expectExit(await run(`buckets set new-${bucket} ${change}`), 0);
});

const PROBLEM = { code: "write-indeterminate", detail: "1 of 2 required acknowledgements" };
const LOST_RESPONSES = {
  "a timeout": () => Response.json(PROBLEM, { status: 504, headers: { "X-Node": "n1" } }),
  "a proxy's timeout": () => new Response("", { status: 504 }),
  "a closed connection": () => undefined,
};

test.each(Object.entries(LOST_RESPONSES))(
  "after %s, the write may have been applied, and no repeat is advised",
  async (name, respond) => {
    const key = `lost/${name.replaceAll(/\W/g, "")}`;
    const commands = [
      `patch ${key} {"increment":1}`,
      `put ${key}-put v`,
      "buckets set lost --ttl 1d",
    ];
    for (const command of commands) {
      await using proxy = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        async fetch(request, server) {
          const { method } = request;
          const headers = { "Content-Type": request.headers.get("Content-Type")! };
          const body = await request.text();
          await fetch(store.url + new URL(request.url).pathname, { method, headers, body });
          return respond() ?? (void server.stop(true), new Response());
        },
      });
      const { stderr } = await runAsTyped(...command.split(" "), "--url", proxy.url.origin);
      expect(stderr).toMatch(/^try: check the result .*the write may have been applied/m);
      expect(stderr).not.toMatch(/again|no harm|idempotencyKey|hutch serve/);
    }
    expect((await run(`get ${key}`)).stdout).toBe("1");
  },
);

test("a write that was never sent is not called uncertain", async () => {
  const { stderr } = await runAsTyped("patch", "a/b", '{"increment":1}');
  expect(stderr).toContain("try: start a node");
});

test("an import of increments that cannot resume warns against a repeat", async () => {
  await store.setBucket("frozen", { readOnly: true });
  const input = '{"key":"k","patch":{"increment":1}}\n';
  const { stderr } = await hutch(["import", "frozen", "-", "--url", store.url], { input });
  expect(stderr).toContain("a repeat applies its increments again");
});

test("a lease in an ordinary bucket leads to a strong one", async () => {
  const lease = () => runAsTyped("lease", "locks/report", "--url", store.url, "--", "true");
  await follow(expectExit(await lease(), 78).stderr);
  expectExit(await lease(), 0);
});

test("the commands of other stores lead to those for buckets and their keys", async () => {
  const creation = expectExit(await run("buckets create users"), 64).stderr;
  expect(creation).toContain("try: `hutch buckets set BUCKET` creates a bucket");
  for (const advice of creation.split(", and "))
    await follow(
      advice.replace("BUCKET/KEY", "users/anna").replace("BUCKET", "users"),
      "--url",
      store.url,
    );
  const [, listing] = /try: `hutch ([^`]*)`/.exec((await run("keys users")).stderr)!;
  expect((await run(listing!)).stdout).toBe("anna\n");
});

test("the advised deletion of a bucket goes to the cluster that has refused it", async () => {
  await store.put("doomed/k", "v");
  await follow((await run("buckets delete doomed --yes")).stderr, "--yes");
  expect(await keysOf("doomed")).toEqual([]);
});

test("a star leads to the deletion of a prefix only if that selects the same keys", async () => {
  for (const key of ["a.tmp", "a.txt", "b.tmp"]) await store.put(`stars/${key}`, "v");
  for (const pattern of ["*.tmp", "a*.tmp"])
    expect((await run(`delete stars/${pattern}`)).stderr).not.toContain("hutch delete");
  await follow((await run("delete stars/a*")).stderr, "--yes");
  expect(await keysOf("stars")).toEqual(["b.tmp"]);
});

test("the command of `hutch get` resolves siblings", async () => {
  await store.setBucket("twins", { blindPut: "sibling", siblingsMax: 2 });
  for (const value of ["a", "b"]) await store.put("twins/k", value);
  expect((await run("put twins/k c")).stderr).toContain("try: `hutch get` shows the siblings");
  await follow((await run("get twins/k")).stderr);
  expect((await run("get twins/k")).stdout).toBe("VALUE");
});

test("the advised replacement lets a plain value take a patch, and no deletion is advised", async () => {
  await store.put("types/k", "text");
  const increment = 'patch types/k {"increment":1}';
  expect((await run(increment)).stderr).toContain('{"replace":VALUE}');
  await run('patch types/k {"replace":0}');
  expect((await run(increment)).stdout).toBe("1");
  await store.setBucket("types-lww", { conflicts: "lww" });
  for (const bucket of ["types", "types-lww"])
    expect(expectExit(await run(`patch ${bucket}/k {"add":["x"]}`), 78).stderr).not.toMatch(
      /delete/i,
    );
});

test("a Redis command can change a CRDT's key after the advised SET", async () => {
  await store.patch("redis/k", { increment: 1 });
  const body = '["APPEND","k","x"]';
  const refusal = await fetch(`${store.url}/redis/redis`, { method: "POST", body });
  expect(await refusal.text()).toContain("SET without options");
  await store.redis("redis", "SET k a");
  expect(await store.redis("redis", "APPEND k x")).toBe(2);
});

test("a full key file advises the rest of the rotation, which makes room", async () => {
  const keys = (...words: string[]) => hutch(["keys", ...words, "--file", site.path("full.keys")]);
  for (const step of ["new", "install", "install"]) expectExit(await keys(step), 0);
  const { stderr } = expectExit(await keys("install"), 78);
  expect(stderr).toContain("finish the earlier key rotation first, each step on all nodes");
  expect(stderr).not.toContain("remove");
  const [old, , newest] = JSON.parse((await keys("list", "--json")).stdout);
  expect(expectExit(await keys("remove", old.name), 78).stderr).toContain("switch all nodes");
  expectExit(await keys("use", newest.name), 0);
  expectExit(await keys("remove", old.name), 0);
  expectExit(await keys("install"), 0);
});
