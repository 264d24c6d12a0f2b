/** Arguments that only JavaScript can pass. */
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { Readable } from "node:stream";
import { type Bucket, HutchClient, ValueError, text } from "../../src/client/index.ts";
import { KvNamespace } from "../../src/adapters/workers.ts";
import { Client } from "../../src/client/client.ts";
import { hutchDriver } from "../../src/adapters/unstorage.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "./local-node.ts";

let node: LocalNode;

function clientOf(warnings: string[] = []): HutchClient {
  const platform = { warn: (message: string) => void warnings.push(message) };
  return new HutchClient({ urls: [NODE_URL], fetch: node.send, platform });
}

beforeAll(async () => {
  node = await startVirtualNode();
  await clientOf().ensure({ b: { strong: true, ttl: "1h" } });
});
afterAll(() => node.close());

type Call = (bucket: Bucket<unknown>, key: string, options?: never) => Promise<unknown>;

const WITH_TTL: Readonly<Record<string, Call>> = {
  put: (bucket, key, options) => bucket.put(key, 1, options),
  upload: (bucket, key, options) => bucket.upload(key, new Blob(["1"]), options),
  patch: (bucket, key, options) => bucket.patch(key, { increment: 1 }, options),
  update: (bucket, key, options) => bucket.update(key, () => 1, options),
  touch: (bucket, key, options) => bucket.touch(key, options),
  getOrSet: (bucket, key, options) => bucket.getOrSet(key, () => 1, options),
  lease: async (bucket, key, options) => (await bucket.lease(key, options))!.release(),
};
const WITH_KEY: Readonly<Record<string, Call>> = {
  ...WITH_TTL,
  getOrSet: (bucket, key) =>
    bucket.getOrSet(key, () => 1, {
      onError: (error) => {
        throw error;
      },
    }),
  get: (bucket, key) => bucket.get(key),
  getEntry: (bucket, key) => bucket.getEntry(key, { maxStalenessMs: 100 }),
  has: (bucket, key) => bucket.has(key),
  download: (bucket, key) => bucket.download(key),
  delete: (bucket, key) => bucket.delete(key),
  batch: (bucket, key) => bucket.batch([{ op: "put", key, value: 1 }]),
};

test.each(Object.entries(WITH_KEY))(
  "%s refuses a key that is ambiguous, and sends nothing",
  async (_, call) => {
    const sentCount = node.lines.length;
    for (const key of [["user", "ann"], ["user", 7], [1, 300], {}, null, undefined]) {
      const error = await call(clientOf().bucket("b"), key as never).catch((thrown) => thrown);
      expect(error).toMatchObject({
        code: "bad-key",
        message: expect.stringContaining("want a string"),
      });
    }
    expect(node.lines.length).toBe(sentCount);
  },
);

test.each(Object.entries(WITH_KEY))(
  "%s takes the keys that the first release took",
  async (_, call) => {
    for (const key of [7, 8n, true, ["one"], Object("a/b"), { toString: () => "id-1" }]) {
      await call(clientOf().bucket("b"), key);
      await clientOf().bucket("b").put(key, 5);
      expect(await clientOf().bucket("b").get(String(key))).toBe(5);
      await clientOf().bucket("b").delete(key);
    }
  },
);

test("a batch takes the JSON text of a key", async () => {
  const bucket = clientOf().bucket("b");
  for (const key of [new URL("https://example.com/a"), new Date(0)]) {
    await bucket.batch([{ op: "put", key: key as never, value: 1 }]);
    expect(await bucket.get(key.toJSON())).toBe(1);
  }
});

test("getOrSet warns of a bad key, and computes a value for each", async () => {
  const warnings: string[] = [];
  const platform = { send: node.send, warn: (message: string) => void warnings.push(message) };
  const bucket = new HutchClient({ urls: [NODE_URL], platform }).bucket("b");
  const calls = [1, 2].map((id) => bucket.getOrSet({ id } as never, () => id));
  expect(await Promise.all(calls)).toEqual([1, 2]);
  expect(warnings).toEqual(Array(2).fill(expect.stringContaining("bad-key")));
});

test("a key may be bytes", async () => {
  const bucket = clientOf().bucket("b");
  await bucket.put(Buffer.from("hi") as never, 1);
  expect([await bucket.get("hi"), await bucket.get([104, 105] as never)]).toEqual([1, 1]);
  expect(await bucket.get(["104", "105"] as never)).toBe(1);
});

test("metadata may be a number, a boolean or a String object", async () => {
  const bucket = clientOf().bucket("b");
  await bucket.put("meta", 1, { metadata: { a: 7, b: true, c: Object("x") } as never });
  expect(await bucket.getEntry("meta")).toMatchObject({ metadata: { a: "7", b: "true", c: "x" } });
});

const add: Call = (bucket, _, options) => bucket.add(1, options);

/** Returns the message of a call that has thrown before it has sent anything. */
async function refusalOf(call: () => unknown): Promise<string> {
  const sentCount = node.lines.length;
  const error = await Promise.try(call).then(
    () => undefined,
    (thrown) => thrown,
  );
  expect([error?.code, node.lines.slice(sentCount)], String(call)).toEqual(["bad-request", []]);
  return error.message;
}

test.each(Object.entries({ ...WITH_TTL, add }))(
  "%s refuses a misplaced TTL, and a condition or a dry run that it would drop",
  async (name, call) => {
    const warnings: string[] = [];
    const callWith = (options) => () => call(clientOf(warnings).bucket("b"), name, options);
    const expiries = [
      "ex",
      "PX",
      "exat",
      "expirationTtl",
      "expire_in",
      "ttlMs",
      "keepTtl",
      "maxAge",
    ];
    for (const options of ["5m", 300, ...expiries.map((expiry) => ({ [expiry]: 300 }))])
      expect(await refusalOf(callWith(options))).toContain("ttl");
    for (const option of ["nx", "XX", "onlyIfNew", "ifNotExists", "condition", "etag", "dryRun"])
      expect(await refusalOf(callWith({ [option]: true }))).toContain(`"${option}" of ${name}()`);
    expect(await refusalOf(callWith({ overwrite: false }))).toContain("ifNoneMatch");
    expect(warnings).toEqual([]);
    await callWith({ ttl: 300, nx: false, ex: null, overwrite: true })();
    expect(warnings).toHaveLength(3);
  },
);

test("deletes, handles, batches and adapters refuse what they would drop, and the index of map is no TTL", async () => {
  const bucket = clientOf().bucket("b");
  const driver = hutchDriver({ client: clientOf(), bucket: "b" });
  const kv = new KvNamespace(clientOf(), "b");
  const plain = new Client({ urls: [NODE_URL], send: node.send });
  for (const call of [
    () => bucket.delete("k", { dryRun: true }),
    () => bucket.delete("k", { dot: "a:1" }),
    () => bucket.deletePrefix("k", { match: "k*" }),
    () => bucket.deletePrefix("k", { dry_run: true }),
    () => bucket.update("k", () => 2, { ifMatch: '"1"' }),
    () => bucket.touch("k", { expiresAt: "2099-01-01T00:00:00Z" }),
    () => bucket.watch({ end: "m" }),
    () => bucket.batch([{ op: "put", key: "k", value: 1 }], { ttl: 5 }),
    () => bucket.batch([{ op: "delete", key: "k" }], { dryRun: true }),
    () => clientOf().bucket("b", { ttl: "5m" }),
    () => clientOf().ensure({ b: { ttl: "2h" } }, { dryRun: true }),
    () => new HutchClient({ urls: [NODE_URL], keyPrefix: "app:" }),
    () => plain.delete("b", "k", { dryRun: true }),
    () => plain.list("b", { prefix: null }),
    () => hutchDriver({ client: clientOf(), base: "app" }),
    () => driver.setItem("k", "1", { ex: 60 }),
    () => driver.setItemRaw("k", "1", { nx: true }),
    () => driver.removeItem("k", { dryRun: true }),
    () => driver.clear("", { match: "a*" }),
    () => kv.put("k", "1", { ttl: 60 }),
    () => kv.list({ match: "a*" }),
  ])
    await refusalOf(call);
  const added = await Promise.all([1, 2].map(bucket.add as never, bucket));
  const keys = added.map(({ key }) => key);
  expect(await Promise.all(keys.map(bucket.touch as never, bucket))).toEqual([true, true]);
  await bucket.put(keys[0], 3, added[0]);
});

const LISTINGS: Readonly<
  Record<string, (bucket: Bucket<unknown>, options: never) => Promise<readonly unknown[]>>
> = {
  keys: (bucket, options) => Array.fromAsync(bucket.keys(options)),
  entries: (bucket, options) => Array.fromAsync(bucket.entries(options), ({ key }) => key),
  list: async (bucket, options) => (await bucket.list(options)).keys.map(({ key }) => key),
};

test.each(Object.entries(LISTINGS))(
  "%s takes a text as its prefix, and refuses a selection that it would drop",
  async (name, list) => {
    const bucket = clientOf().bucket("tenants");
    for (const key of ["acme/1", "other/1"]) await bucket.put(key, 1);
    expect(await list(bucket, "acme/" as never)).toEqual(["acme/1"]);
    for (const options of [{ match: "acme/*" }, { gte: "b" }, { Prefix: "acme/" }, null, 7])
      expect(await refusalOf(() => list(bucket, options as never))).toContain(`${name}()`);
  },
);

test("every function warns once of a harmless unknown option", async () => {
  const warnings: string[] = [];
  const bucket = clientOf(warnings).bucket("b");
  const platform = { warn: (message: string) => void warnings.push(message) };
  const options = { tag: true } as never;
  const calls = [
    ...Object.entries({ ...WITH_TTL, add }).map(
      ([name, call]) =>
        () =>
          call(bucket, `nx-${name}`, options),
    ),
    ...(["get", "getEntry", "has", "download", "delete"] as const).map(
      (name) => () => bucket[name]("nx", options),
    ),
    () => bucket.deletePrefix("nx", { tag: true, dryRun: true } as never),
    () => bucket.batch([{ op: "get", key: "nx" }], options),
    () => bucket.watch(options),
    () => clientOf(warnings).bucket("b", options),
    () => clientOf(warnings).ensure({}, options),
    () => hutchDriver({ urls: [NODE_URL], platform, bucket: "b", ttl: 5, tag: true } as never),
  ];
  for (const call of calls) {
    await call();
    expect(warnings.splice(0), String(call)).toEqual([expect.stringContaining('"tag"')]);
  }
});

test("put and add store bytes as bytes", async () => {
  const [bucket, texts] = [clientOf().bucket("b"), clientOf().bucket("b", { codec: text() })];
  const { buffer } = new TextEncoder().encode("hi");
  for (const [value, contentType] of [
    [new Blob(["hi"], { type: "image/png" }), "image/png"],
    [new File(["hi"], "name"), "application/octet-stream"],
    [buffer, "application/octet-stream"],
    [new DataView(buffer), "application/octet-stream"],
  ])
    for (const { key } of [await bucket.put("bytes", value), await bucket.add(value)])
      expect(await texts.getEntry(key)).toMatchObject({ value: "hi", contentType });
});

test("a value whose contents would be lost is refused", async () => {
  const [bucket, blob, map] = [clientOf().bucket("b"), new Blob(["hi"]), new Map([["a", 1]])];
  const values = [
    map,
    new Set([1]),
    map.keys(),
    Promise.resolve(1),
    blob.stream(),
    Readable.from(["hi"]),
  ];
  const writes = [
    ...values.map((value) => () => bucket.put("lost", value)),
    () =>
      clientOf()
        .bucket("b", { codec: text() })
        .put("lost", map as never),
    ...[blob, map].flatMap((value) => [
      () => bucket.update("lost", () => value),
      () => bucket.getOrSet("lost", () => value),
      () => bucket.batch([{ op: "put", key: "lost", value }]),
    ]),
  ];
  for (const write of writes) await expect(write()).rejects.toBeInstanceOf(ValueError);
  expect(await bucket.has("lost")).toBe(false);
});

test("so is a value that contains one, in every write", async () => {
  const [bucket, kv] = [clientOf().bucket("b"), new KvNamespace(clientOf(), "b")];
  const inner = [
    new Set(["admin"]),
    new Map([["a", 1]]),
    Promise.resolve(1),
    new Blob(["hi"]),
    Readable.from(["hi"]),
    new Error("failed"),
  ];
  for (const roles of inner) {
    const value = { users: [{ roles }] };
    for (const write of [
      () => bucket.put("lost", value),
      () => bucket.put("lost", { toJSON: () => value }),
      () => bucket.add(value),
      () => bucket.update("lost", () => value),
      () => bucket.getOrSet("lost", () => value),
      () => bucket.patch("lost", { set: value }),
      () => bucket.patch("lost", { add: { roles } } as never),
      () => bucket.batch([{ op: "put", key: "lost", value }]),
      () => bucket.batch([{ op: "patch", key: "lost", patch: { set: value } }]),
      () => kv.put("lost", "1", { metadata: value }),
    ]) {
      const error = await write().catch((thrown) => thrown);
      expect(error, String(write)).toBeInstanceOf(ValueError);
      expect(error.message).toContain('in "roles" as JSON: its contents would be lost');
    }
  }
  expect(await bucket.has("lost")).toBe(false);
});

test("a value that is written as bytes keeps its contents, or is refused", async () => {
  class User {
    name = "Ann";
  }
  const texts = clientOf().bucket("b", { codec: text() });
  const driver = hutchDriver({ client: clientOf(), bucket: "b" });
  for (const write of [texts.put.bind(texts), driver.setItem, driver.setItemRaw]) {
    for (const value of [{ a: 1 }, Object.create(null), new User(), [1], new Set([1]), "\ud800"])
      await expect(write("lost", value)).rejects.toBeInstanceOf(ValueError);
    const [bytes, blob] = [Buffer.from("[object 7]"), new Blob(["[object 7]"])];
    for (const value of ["[object 7]", bytes, blob, blob.stream(), Readable.from([bytes])]) {
      await write("kept", value as never);
      expect(await texts.get("kept")).toBe("[object 7]");
    }
  }
  await expect(new KvNamespace(clientOf(), "b").put("lost", "\ud800")).rejects.toThrow(ValueError);
  expect(await texts.has("lost")).toBe(false);
});

test("of metadata names that differ in case the later wins, and a capital gets a warning", async () => {
  const warnings = [];
  const bucket = clientOf(warnings).bucket("b");
  await bucket.put("cased", 1, { metadata: { userId: "7" } });
  expect(warnings).toEqual(['the metadata "userId" is read back in lower case']);
  const { metadata } = await bucket.getEntry("cased");
  await bucket.put("cased", 2, { metadata: { ...metadata, userId: "8" } });
  expect({ ...(await bucket.getEntry("cased")).metadata }).toEqual({ userid: "8" });
});

test("metadata that is no plain object is refused", async () => {
  for (const metadata of [new Map([["by", "ann"]]), new Headers({ by: "ann" }), "ann"])
    await expect(clientOf().bucket("b").put("lost", 1, { metadata })).rejects.toThrow(
      "as metadata: want a plain object",
    );
});

test("hidden state and numbers that JSON lacks are refused by each kind of write", async () => {
  class Money {
    readonly #cents = 5;
    get cents() {
      return this.#cents;
    }
  }
  const bucket = clientOf().bucket("b");
  const lost = [new Money(), new (class extends Money {})(), NaN, -Infinity, new Date(NaN)];
  for (const value of lost)
    for (const write of [
      () => bucket.put("unheld", value),
      () => bucket.put("unheld", { items: [value] }),
      () => bucket.patch("unheld", { set: { price: value } } as never),
      () => bucket.batch([{ op: "put", key: "unheld", value }]),
    ])
      await expect(write()).rejects.toBeInstanceOf(ValueError);
  await expect(bucket.put("unheld", { total: 0 / 0 })).rejects.toThrow('NaN in "total"');
  const endless = bucket.batch([{ op: "put", key: "unheld", value: 1, ttl: NaN }]);
  await expect(endless).rejects.toThrow('NaN in "ttl"');
  expect(await bucket.has("unheld")).toBe(false);
});

test("values that JSON can hold are stored as before", async () => {
  const bucket = clientOf().bucket("b");
  const convertible = Object.assign(new Map(), { toJSON: () => ({}) });
  for (const value of [
    {},
    Object.create(null),
    null,
    new Date(0),
    Buffer.from("hi"),
    Uint8Array.of(1),
    convertible,
    { empty: {}, text: "{}", convertible, at: new Date(0), none: undefined, nothing: null },
    new (class Unset {
      name = undefined;
      greet() {}
    })(),
    [{}, new (class Empty {})(), new URL("http://a/"), Uint8Array.of(1), Object(1)],
  ]) {
    await bucket.put("held", value);
    expect(await bucket.get("held")).toEqual(JSON.parse(JSON.stringify(value)));
  }
});

test.each(Object.entries(LISTINGS))(
  "%s obeys a cursor, and takes null for absent",
  async (_, list) => {
    const bucket = clientOf().bucket("paged");
    for (const key of ["a", "m", "z"]) await bucket.put(key, 1);
    const { cursor } = await bucket.list({ limit: 1 });
    expect(await list(bucket, { cursor })).toEqual(["m", "z"]);
    for (const name of ["start", "end", "cursor", "limit", "take", "delimiter"])
      expect(await list(bucket, { [name]: null }), name).toEqual(["a", "m", "z"]);
  },
);

test("a prefix of null is refused, but an omitted one and other nulls get no warning", async () => {
  const warnings: string[] = [];
  const bucket = clientOf(warnings).bucket("paged");
  const watch = async (_, options) => void bucket.watch(options);
  const add = (_, options) => clientOf(warnings).bucket("b").add(1, options);
  for (const [name, call] of Object.entries({ ...LISTINGS, watch, add })) {
    expect(await refusalOf(() => call(bucket, { prefix: null }))).toContain(`prefix of ${name}()`);
    await call(bucket, { prefix: undefined });
  }
  await bucket.list({ cursor: null, start: null });
  expect(warnings).toEqual([]);
});

test("null lifts no condition", async () => {
  const bucket = clientOf().bucket("b");
  const { key } = await bucket.add(1);
  await expect(bucket.put(key, 2, { ifMatch: null })).rejects.toThrow();
});

test("a bucket may be named by a number", async () => {
  const bucket = clientOf().bucket(2026);
  await bucket.put("k", 1);
  for (const list of Object.values(LISTINGS)) expect(await list(bucket)).toEqual(["k"]);
});

test("a deletion refuses a range, in the client and over REST", async () => {
  const bucket = clientOf().bucket("ranged");
  await bucket.put("a/5", 1);
  for (const name of ["start", "end", "cursor", "limit", "delimiter"]) {
    const url = `${NODE_URL}/v1/deletions/ranged?prefix=a/&${name}=4`;
    expect((await node.send(url, { method: "POST" })).status).toBe(400);
    await expect(bucket.deletePrefix("a/", { [name]: "4" })).rejects.toThrow(`"${name}"`);
  }
  for (const options of [{ take: 0 }, { prefix: "a/4" }])
    await expect(bucket.deletePrefix("a/", options)).rejects.toThrow("whole prefix");
  expect(await bucket.deletePrefix("a/", { end: null, dryRun: 1 })).toMatchObject({ count: 1 });
});

test("a method warns of the options of other methods, and of metadata without a text", async () => {
  const warnings = [];
  const bucket = clientOf(warnings).bucket("warned");
  for (const [name, call] of Object.entries({
    prefix: () => bucket.put("k", 1, { prefix: "a/" }),
    ttl: () => bucket.get("k", { ttl: 5 }),
    ex: () => bucket.delete("none", { ex: 5 }),
    since: () => bucket.list({ since: "5m" }),
    user: () => bucket.put("k", 1, { metadata: { user: { id: 1 }, at: new Date(), n: 1 } }),
    unset: () => bucket.add(1, { metadata: { unset: undefined } }),
  })) {
    await call();
    expect(warnings.splice(0)).toEqual([expect.stringContaining(`"${name}"`)]);
  }
  await bucket.put("k", 3, await bucket.getEntry("k", { resolve: () => 1, ttl: 5 }));
  await bucket.delete("k", await bucket.getEntry("k"));
  expect(warnings).toEqual([]);
});

test("the keys of add do not depend on Math.random", async () => {
  using _ = spyOn(Math, "random").mockReturnValue(0.5);
  const randomPart = async () => (await clientOf().bucket("b").add(1)).key.slice(12);
  expect(await randomPart()).not.toBe(await randomPart());
});

test("POST generates its key below a prefix, and a retry finds that key", async () => {
  const post = (prefix, headers) =>
    node.send(`${NODE_URL}/v1/kv/posts:grouped?prefix=${prefix}`, {
      method: "POST",
      body: "1",
      headers,
    });
  for (const headers of [{}, { "Idempotency-Key": "once" }, { "Idempotency-Key": "once" }])
    expect((await post("ann/", headers)).headers.get("Location")).toStartWith(
      "/v1/kv/posts:grouped/ann/",
    );
  expect((await clientOf().bucket("posts:grouped").list("ann/")).keys).toHaveLength(2);
  expect(await (await post("a".repeat(1020))).json()).toMatchObject({ code: "key-too-long" });
});
