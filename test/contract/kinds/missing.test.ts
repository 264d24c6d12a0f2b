/** An application's token creates no bucket through any interface, and writes to one of any kind once it exists. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { HutchClient } from "../../../src/client/index.ts";
import { contentsOf } from "../../../src/simulator/contents.ts";
import { TwoTokens } from "../../support/two-tokens.ts";
import { BUCKET_NAMES, type BucketName } from "./buckets.ts";
import { call, importLines } from "./http-interfaces.ts";
import type { Interface } from "./interface.ts";
import { INTERFACES, INTERFACE_NAMES } from "./interfaces.ts";
import { type Place, Site } from "./site.ts";

type Calls = Record<string, (via: Interface, at: Place) => Promise<unknown> | undefined>;

const WRITES: Calls = {
  write: (via, at) => via.write?.(at, "a", "1"),
  create: (via, at) => via.create?.(at, "b", "1"),
  swap: (via, at) => via.swap?.(at, "b", "1", '"0"'),
  ttl: (via, at) => via.writeWithTtl?.(at, "c", "1", 60),
  patch: (via, at) => via.patch?.(at, "d", '{"increment":1}'),
  command: (via, at) => via.command?.(at, "INCR", "e"),
  script: (via, at) => via.command?.(at, "EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "f"),
  page: (via, at) => via.cachePage?.(at, "g", "<p>"),
};
const HARMLESS: Calls = {
  read: (via, at) => via.read?.(at, "a"),
  list: (via, at) => via.list?.(at, "a"),
  touch: (via, at) => via.touch?.(at, "a", "60"),
  delete: (via, at) => via.delete?.(at, "a"),
  expire: (via, at) => via.command?.(at, "EXPIRE", "a", "60"),
  clear: (via, at) => via.clear?.(at, "a/"),
  flush: (via, at) => via.flush?.(at),
};
/** The port has only its own databases. */
const NAMING_BUCKETS = INTERFACE_NAMES.filter((name) => name !== "Redis port");

function secured(nodes: number, kind: BucketName, flags = {}) {
  const tokens = new TwoTokens();
  const site = new Site("missing", nodes, kind, flags, kind, tokens);
  tokens.usual = "app";
  return { tokens, site, at: { ...site.at, bucket: "missing" } };
}

/** The distinct outcomes, each with the first call that had it. */
async function outcomesOf(calls: Calls, at: Place, names = NAMING_BUCKETS) {
  const outcomes = new Map<string, string>();
  for (const name of names)
    for (const [operation, run] of Object.entries(calls)) {
      const outcome = await run(INTERFACES[name], at)?.then(
        () => "done",
        (error) => error.code ?? error.message,
      );
      if (outcome !== undefined) outcomes.getOrInsert(outcome, `${operation} / ${name}`);
    }
  return Object.fromEntries(outcomes);
}

function expectNoTrace({ cluster, site }: Place): void {
  site.world.run(1000);
  for (const index of cluster.present) {
    expect(cluster.clusterOf(index).local.buckets.entryOf("missing")).toBeUndefined();
    expect(contentsOf(cluster, index).records.size).toBe(0);
  }
}

describe.each([1, 3])("%d nodes", (nodes) => {
  test("each write is refused, all else succeeds, and nothing is stored", async () => {
    const { site, at } = secured(nodes, "ordinary");
    using _ = site.asGlobalFetch();
    expect(await outcomesOf(WRITES, at)).toEqual({ "no-such-bucket": "write / REST" });
    expect(await outcomesOf(HARMLESS, at)).toEqual({ done: "read / REST" });
    expectNoTrace(at);
  });

  test.each(BUCKET_NAMES)(
    "%s: a refused bucket takes the writes once it is created",
    async (kind) => {
      const { site, at, tokens } = secured(nodes, kind);
      using _ = site.asGlobalFetch();
      const bucket = kind.replace(/^[^:]*/, "later");
      const write = { write: WRITES["write"]! };
      expect(await outcomesOf(write, { ...at, bucket })).toEqual({
        "no-such-bucket": "write / REST",
      });
      tokens.usual = "admin";
      const created = site.create(kind, bucket);
      tokens.usual = "app";
      const outcome = kind === "follower" ? "read-only" : "done";
      expect(await outcomesOf(write, created)).toEqual({ [outcome]: "write / REST" });
    },
  );

  test.each(INTERFACE_NAMES)("%s writes to a database of the Redis port", async (name) => {
    const { site, at } = secured(nodes, "ordinary", { redisPort: "6379", redisBuckets: "" });
    using _ = site.asGlobalFetch();
    const writes = { write: WRITES["write"]!, page: WRITES["page"]! };
    const outcomes = await outcomesOf(writes, { ...at, bucket: "app" }, [name]);
    expect(Object.keys(outcomes)).toEqual(["done"]);
  });
});

test("a batch fails only in its writes to the missing bucket", async () => {
  const { at } = secured(3, "ordinary");
  const ops = [
    { op: "put", bucket: "ordinary", key: "a", value: "1" },
    { op: "put", bucket: "missing", key: "a", value: "1" },
    { op: "delete", bucket: "missing", key: "a" },
    { op: "delete", bucket: "missing", key: "a", ifMatch: "*" },
    { op: "get", bucket: "missing", key: "a" },
    { op: "get", bucket: "ordinary", key: "a" },
  ];
  const { results } = await (await call(at, "POST", "/v1/batch", JSON.stringify({ ops }))).json();
  expect(results.map(({ status }: Response) => status)).toEqual([204, 409, 204, 412, 404, 200]);
});

test("exported records, a dump and a generated key are refused; an empty import is not", async () => {
  const { at, tokens } = secured(3, "ordinary");
  const record = { key: "a", record: { values: [] } };
  const refused = { code: "no-such-bucket" };
  for (const query of ["", "?mode=write", "?redis=1"]) {
    const line = JSON.stringify(query === "?redis=1" ? { key: "a", value: "1" } : record);
    const imported = importLines({ ...at, bucket: `missing${query}` }, line);
    expect(await imported.catch((error) => error)).toMatchObject(refused);
  }
  const posted = call(at, "POST", "/v1/kv/missing", "1");
  expect(await posted.catch((error) => error)).toMatchObject(refused);
  for (const usual of ["app", "admin"] as const) {
    tokens.usual = usual;
    await importLines(at, "\n");
  }
  expectNoTrace(at);
});

test("ensure creates a bucket without properties as an admin, and else names the command", async () => {
  const { site, at, tokens } = secured(3, "ordinary");
  const client = new HutchClient({ urls: [at.url], fetch: site.fetch, timeoutMs: 0 });
  expect((await client.ensure({ missing: {} }).catch((error) => error)).message).toEndWith(
    "As an admin, run: hutch buckets set missing",
  );
  expectNoTrace(at);
  tokens.usual = "admin";
  expect(await client.ensure({ missing: {}, plain: { ttl: 0 }, ordinary: {} })).toEqual([
    "missing",
    "plain",
  ]);
  const { buckets } = at.cluster.clusterOf(0).local;
  expect(["missing", "plain"].map((name) => buckets.stampOf(name))).toEqual([0, 0]);
  tokens.usual = "app";
  expect(await client.ensure({ missing: {} })).toEqual([]);
  await client.bucket("missing").put("a", 1);
});
