/** Commands and patches on keys that other interfaces have written, beyond the single cells of the matrix. */
import { describe, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../src/quorum/operation.ts";
import { BucketCommands, type CommandWorld } from "../../../src/redis/bucket-commands.ts";
import { manyKeysCommand } from "../../../src/redis/many-keys.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";
import { BUCKETS } from "./buckets.ts";

function clusterWith(seed: string, buckets: Record<string, object>) {
  const cluster = new SimCluster(seed, { nodes: 3 }).form();
  let turn = 0;
  const send = (method: string, path: string, body?: string, headers = {}) => {
    const up = cluster.present.filter((index) => cluster.isUp(index));
    return cluster.request(up[turn++ % up.length]!, path, { method, headers, body: body ?? null });
  };
  const redis = (bucket: string, ...words: string[]) => {
    const { result, error } = JSON.parse(
      send("POST", `/redis/${bucket}`, JSON.stringify(words)).text,
    );
    return error ?? result;
  };
  for (const [name, properties] of Object.entries(buckets))
    expect(send("PUT", `/v1/buckets/${name}`, JSON.stringify(properties)).status).toBe(200);
  cluster.world.run(10_000);
  return { cluster, send, redis };
}

const { ordinary, strong, cache } = BUCKETS;
const KEYS = Array.from({ length: 30 }, (_, i) => `k${i}`);

describe.each(Object.entries({ ordinary, strong, cache }))("%s", (kind, properties) => {
  const { send, redis } = clusterWith(`commands/${kind}`, { b: { ...properties, ttl: 600 } });
  const put = (key: string, value: string, type = "text/html") =>
    send("PUT", `/v1/kv/b/${key}`, value, { "Content-Type": type, "X-Meta-Owner": "ann" });
  const described = (key: string) => {
    const { headers } = send("GET", `/v1/kv/b/${key}`);
    return [headers.get("Content-Type"), headers.get("X-Meta-Owner")];
  };

  test.each([
    "INCR k",
    "INCRBYFLOAT k 1.5",
    "SETRANGE k 1 x",
    "SETBIT k 0 1",
    "GETEX k EX 9",
    "PERSIST k",
  ])("%s keeps type and metadata", (command) => {
    put("k", "5");
    expect(`${redis("b", ...command.split(" "))}`).not.toMatch(
      /^(?:ERR|UNAVAILABLE|INDETERMINATE)/,
    );
    expect(described("k")).toEqual(["text/html", "ann"]);
  });

  test.each(["SET k 5 XX", "SET k 5 KEEPTTL", "GETSET k 5", "SETEX k 9 5"])(
    "%s replaces type and metadata, also with the same bytes",
    (command) => {
      put("k", "5");
      redis("b", ...command.split(" "));
      expect(described("k")).toEqual(["application/octet-stream", null]);
    },
  );

  test("HSET keeps the metadata of a hash", () => {
    put("hash", `{"a":"1"}`, "application/vnd.hutch.hash+json");
    expect(redis("b", "HSET", "hash", "b", "2")).toBe(1);
    expect(described("hash")).toEqual(["application/vnd.hutch.hash+json", "ann"]);
  });

  test("COPY in a script keeps type and metadata", () => {
    put("source", "5");
    const script = "return redis.call('copy', KEYS[1], KEYS[2])";
    expect(redis("b", "EVAL", script, "2", "source", "target")).toBe(1);
    expect(described("target")).toEqual(["text/html", "ann"]);
  });

  test("an imported patch with metadata is refused, as a PATCH is", () => {
    const row = `{"key":"row","patch":{"increment":1},"meta":{"owner":"ann"}}\n`;
    expect(JSON.parse(send("POST", "/v1/import/b", row).text).errors).toMatchObject([
      { code: "bad-request" },
    ]);
    expect(send("GET", "/v1/kv/b/row").status).toBe(404);
  });

  test.each(["1.10", "0.10000000000000001", "-0.0", "5e-324", "0.30000000000000004", "1E2"])(
    "a PATCH takes %s, which is how a double is printed",
    (literal) => {
      const { text } = send("PATCH", "/v1/kv/b/double", `{"set":{"n":${literal}}}`);
      expect(text).toBe(JSON.stringify({ n: Number(literal) }));
    },
  );

  test("RENAME gives a key without expiry none from the bucket", () => {
    put("forever", "5");
    redis("b", "PERSIST", "forever");
    expect(redis("b", "RENAME", "forever", "renamed")).toBe("OK");
    expect(redis("b", "TTL", "renamed")).toBe(-1);
  });
});

test.each(["strong", "cache"] as const)(
  "%s: a Redis hash stays one under PATCH, or the PATCH is refused",
  (kind) => {
    const { send, redis } = clusterWith(`patched/${kind}`, { b: BUCKETS[kind] });
    redis("b", "HSET", "h", "a", "1");
    expect(send("PATCH", "/v1/kv/b/h", `{"set":{"b":"2"}}`).status).toBe(200);
    expect(send("PATCH", "/v1/kv/b/h", `{"set":{"c":[3]}}`).status).toBe(409);
    expect(redis("b", "HGETALL", "h")).toEqual(["a", "1", "b", "2"]);
  },
);

test("strong: concurrent INCRs through all nodes get different numbers", () => {
  const { cluster } = clusterWith("tickets", { strong });
  const init = { method: "POST", body: `["INCR","ticket"]` };
  const sent = Array.from({ length: 60 }, (_, i) => cluster.send(i % 3, "/redis/strong", init));
  const answers = cluster.world.runUntil(Promise.all(sent)) as { text: string }[];
  const numbers: number[] = answers.map(({ text }) => JSON.parse(text).result);
  expect(numbers.toSorted((a, b) => a - b)).toEqual(sent.map((_, i) => i + 1));
});

test("FLUSHDB empties one cache on all nodes, and skips one that is marked down", () => {
  const { cluster, redis } = clusterWith("flush", { one: cache, other: cache });
  for (const bucket of ["one", "other"]) for (const key of KEYS) redis(bucket, "SET", key, "v");
  expect(redis("one", "FLUSHDB")).toBe("OK");
  expect([redis("one", "EXISTS", ...KEYS), redis("other", "EXISTS", ...KEYS)]).toEqual([0, 30]);
  cluster.crash(2);
  expect(redis("other", "FLUSHDB")).toContain('node "n3" does not respond');
  cluster.world.run(30_000);
  expect(redis("other", "EXISTS", ...KEYS)).toBeGreaterThan(0);
  expect(redis("other", "FLUSHDB")).toBe("OK");
  expect(redis("other", "EXISTS", ...KEYS)).toBe(0);
});

test("while a part of a bucket cannot be read, a list without a `partial` flag is refused", () => {
  const { cluster, send, redis } = clusterWith("gap", { b: { n: 1 } });
  for (const key of KEYS) redis("b", "SET", key, "v");
  cluster.crash(2);
  cluster.world.run(30_000);
  expect(JSON.parse(send("GET", "/v1/kv/b").text).partial).toBe(true);
  for (const command of ["KEYS *", "DBSIZE", "SCAN 0 COUNT 100", "FLUSHDB"])
    expect(redis("b", ...command.split(" "))).toStartWith("UNAVAILABLE Cannot list all keys");
  for (const method of ["GET", "DELETE"]) expect(send(method, "/unstorage/b/:").status).toBe(503);
});

test.each(["RENAME a b", "SMOVE a b member"])(
  "%s is refused before it writes, where `a` may only be read",
  async (command) => {
    const written: unknown[] = [];
    const sibling = {
      value: utf8(`["member"]`),
      contentType: "application/vnd.hutch.set+json",
      contentEncoding: "",
      meta: [],
      expiresAtMs: 0,
    };
    const keys = {
      effectiveN: () => 1,
      read: () => ({ siblings: [sibling] }),
      write: async (...write: unknown[]) => Promise.reject(written.push(write)),
    };
    const store = { keys, buckets: { properties: () => DEFAULT_BUCKET_PROPERTIES } };
    const world = { store, clock: new StillClock(), random: { u32: () => 0 }, keyBytesMax: 256 };
    const requirePrefix = (key: Uint8Array, isWrite: boolean) => {
      if (isWrite && utf8Text(key) === "a") throw new Error("forbidden");
    };
    const bucket = new BucketCommands(world as unknown as CommandWorld, "b", { requirePrefix });
    await expect(manyKeysCommand(command.split(" "))!(bucket)).rejects.toThrow("forbidden");
    expect(written).toEqual([]);
  },
);

test("KEYS goes on behind a page that has only tombstones", async () => {
  const list = async (_: string, { cursor }: { cursor: string }) =>
    cursor === "" ? { keys: [], cursor: "more" } : { keys: [{ key: utf8("late") }], cursor: "" };
  const world = {
    store: { listings: { list } },
    clock: new StillClock(),
  } as unknown as CommandWorld;
  const bucket = new BucketCommands(world, "b", { requirePrefix() {} });
  expect(await manyKeysCommand(["KEYS", "*"])!(bucket)).toEqual(["late"]);
});
