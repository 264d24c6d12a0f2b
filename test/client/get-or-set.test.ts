/** `getOrSet` with loaders that give nothing or are aborted, and with a node that hangs. The model test has its races. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { AsyncLocalStorage } from "node:async_hooks";
import { HutchClient, type Platform, text } from "../../src/client/index.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { clientBeside } from "../support/client-beside.ts";
import { FakeWorld, never, refuse, reply } from "./fake-world.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "./local-node.ts";

const BUCKETS = {
  plain: {},
  sibling: { blindPut: "sibling" },
  strong: { strong: true },
  cache: { cache: { bytesMax: 1 << 20 } },
};
let node: LocalNode;

const clientOf = (platform: Partial<Platform> = {}): HutchClient =>
  new HutchClient({ urls: [NODE_URL], fetch: node.send, coalesce: true, platform });

beforeAll(async () => {
  node = await startVirtualNode();
  await clientOf().ensure(BUCKETS);
});
afterAll(() => node.close());

/** A loader that ends when the test says so. */
function slowLoader() {
  const [begun, result] = [Promise.withResolvers<void>(), Promise.withResolvers<number>()];
  return { ...result, begun: begun.promise, load: () => (begun.resolve(), result.promise) };
}

describe.each(Object.keys(BUCKETS))("in the bucket %s", (name) => {
  test("undefined is returned, and not stored", async () => {
    for (const bucket of [
      clientOf().bucket<string>(name),
      clientOf().bucket(name, { codec: text() }),
    ]) {
      expect(await bucket.getOrSet("nothing", () => undefined)).toBeUndefined();
      expect(await bucket.has("nothing")).toBe(false);
    }
  });

  test.each([true, false])(
    "the others compute once when the first caller aborts (signal passed: %p)",
    async (isPassed) => {
      const [bucket, key] = [clientOf().bucket<number>(name), `aborted-${isPassed}`];
      const [controller, loader] = [new AbortController(), slowLoader()];
      const first = bucket.getOrSet(
        key,
        loader.load,
        isPassed ? { signal: controller.signal } : {},
      );
      await loader.begun;
      let count = 0;
      const others = Promise.all([1, 2, 3].map(() => bucket.getOrSet(key, () => ++count)));
      await bucket.has(key);
      controller.abort(isPassed ? new Error("gone") : undefined);
      loader.reject(controller.signal.reason);
      expect(await first.catch((thrown) => thrown)).toBe(controller.signal.reason);
      expect([await others, await bucket.get(key)]).toEqual([[1, 1, 1], 1]);
    },
  );

  test("a computation that has outlived its round does not undo a delete", async () => {
    let skippedMs = 0;
    const bucket = clientOf({ nowMs: () => performance.now() + skippedMs }).bucket<number>(name);
    const loader = slowLoader();
    const first = bucket.getOrSet("slow", loader.load);
    await loader.begun;
    skippedMs = 11_000;
    expect(await bucket.getOrSet("slow", () => 2)).toBe(2);
    await bucket.delete("slow");
    loader.resolve(1);
    expect([await first, await bucket.has("slow")]).toEqual([1, false]);
  });

  test("a value that cannot be decoded is replaced, unless another client was first", async () => {
    const [bucket, other] = [
      clientOf().bucket<number>(name),
      clientOf().bucket(name, { codec: text() }),
    ];
    const errors: unknown[] = [];
    const options = { onError: (error: unknown) => void errors.push(error) };
    await other.put("broken", "{");
    await bucket.getOrSet("broken", () => 1, options);
    const { context } = await other.put("mended", "{");
    await bucket.getOrSet(
      "mended",
      () => other.put("mended", "2", { context }).then(() => 1),
      options,
    );
    expect([await bucket.get("broken"), await bucket.get("mended"), errors.length]).toEqual([
      1, 2, 2,
    ]);
  });
});

test("a node that is known to hang delays no call, and is used again when it responds", async () => {
  let isHung = true;
  const distant = () =>
    new Promise<Response>((resolve) => world.platform.alarm(200, () => resolve(reply(200, "2"))));
  const world: FakeWorld = new FakeWorld(() => (isHung ? never() : distant()));
  const bucket = new HutchClient({ urls: [NODE_URL], platform: world.platform }).bucket("b");
  const errors: unknown[] = [];
  const call = () =>
    world.run(bucket.getOrSet("k", () => 1, { onError: (error) => errors.push(error) }));
  await call();
  const knownMs = world.nowMs;
  expect([await call(), await call(), errors.length]).toEqual([1, 1, 3]);
  expect(world.nowMs - knownMs).toBeLessThanOrEqual(100);
  isHung = false;
  while ((await call()) === 1) expect(world.nowMs - knownMs).toBeLessThan(10_000);
});

test("a node that restarts is waited for", async () => {
  const world = new FakeWorld(({ atMs }) => (atMs < 1500 ? refuse() : reply(200, "2")));
  const bucket = new HutchClient({ urls: [NODE_URL], platform: world.platform }).bucket("b");
  await expect(world.run(bucket.get("k", { timeoutMs: 200 }))).rejects.toThrow();
  expect(await world.run(bucket.getOrSet("k", () => 1))).toBe(2);
});

test("with the option fetch, a refused caller does not get what another one has computed", async () => {
  let isRefusing = false;
  const fetch: typeof node.send = async (...request) =>
    isRefusing ? new Response("", { status: 403 }) : node.send(...request);
  const bucket = new HutchClient({ urls: [NODE_URL], fetch }).bucket<number>("plain");
  const loader = slowLoader();
  const allowed = bucket.getOrSet("per-user", loader.load);
  await loader.begun;
  isRefusing = true;
  const refusal = Promise.withResolvers();
  const refused = bucket.getOrSet("per-user", () => 2, { onError: refusal.resolve });
  await refusal.promise;
  isRefusing = false;
  loader.resolve(1);
  expect([await allowed, await refused]).toEqual([1, 2]);
});

test.each(Object.keys(BUCKETS))("with the option fetch, calls compute once in %s", async (name) => {
  const bucket = new HutchClient({ urls: [NODE_URL], fetch: node.send }).bucket<number>(name);
  let count = 0;
  const values = await Promise.all([1, 2, 3].map(() => bucket.getOrSet("once", () => ++count)));
  expect([values, count]).toEqual([[1, 1, 1], 1]);
});

test.each(["resolve", "reject"] as const)(
  "a tenant never sees another one's loader %s",
  async (end) => {
    const tenant = new AsyncLocalStorage<string>();
    const fetch: typeof node.send = (url, init) =>
      node.send(url.replace("/plain/", `/${tenant.getStore()}/`), init);
    const bucket = new HutchClient({ urls: [NODE_URL], fetch }).bucket<number>("plain");
    const loader = slowLoader();
    const ann = tenant.run("ann", () => bucket.getOrSet(end, loader.load));
    await loader.begun;
    const bob = tenant.run("bob", () => bucket.getOrSet(end, () => 2));
    loader[end](1);
    expect([await ann.catch((thrown) => thrown), await bob]).toEqual([1, 2]);
  },
);

test("twenty calls run a loader that aborts itself only twice", async () => {
  const bucket = clientOf().bucket<number>("plain");
  let count = 0;
  const load = async (): Promise<number> => {
    count++;
    await bucket.has("timeout");
    throw new DOMException("too slow", "AbortError");
  };
  const calls = Array.from({ length: 20 }, () =>
    bucket.getOrSet("timeout", load).catch(({ name }) => name),
  );
  expect([await Promise.all(calls), count]).toEqual([Array(20).fill("AbortError"), 2]);
});

test("at ONE, a value is stored at once without a quorum, and an earlier write still wins", () => {
  const cluster = new SimCluster(1, { nodes: 3 }).form();
  const [client, other] = [clientBeside(cluster, 0), clientBeside(cluster, 0, 0)];
  const run = <Result>(call: Promise<Result>): Result => cluster.world.runUntil(call);
  run(
    client.ensure({
      one: { consistency: "ONE" },
      sibling: { blindPut: "sibling" },
      lww: { conflicts: "lww" },
    }),
  );
  cluster.quiesce();
  for (const index of [1, 2]) cluster.crash(index);
  cluster.world.run(10_000);
  const startMs = cluster.nowMs;
  for (const name of ["plain", "one", "sibling", "lww"]) {
    const level = name === "one" ? {} : { consistency: "ONE" };
    const [bucket, rival] = [client.bucket<number>(name, level), other.bucket(name, level)];
    for (const value of [1, 2]) {
      expect([run(bucket.getOrSet("k", () => value)), run(rival.get("k"))]).toEqual([value, value]);
      run(rival.delete("k"));
    }
    expect(run(bucket.getOrSet("raced", () => rival.put("raced", 2).then(() => 1)))).toBe(2);
  }
  expect(cluster.nowMs - startMs).toBeLessThan(500);
});

test("at ONE without a quorum, two fills of a new key leave no siblings", () => {
  const cluster = new SimCluster(1, { nodes: 3 }).form();
  const buckets = [clientBeside(cluster, 0), clientBeside(cluster, 0, 0)].map((client) =>
    client.bucket<number>("b", { consistency: "ONE" }),
  );
  for (const index of [1, 2]) cluster.crash(index);
  cluster.world.run(10_000);
  const send = spyOn(cluster, "send");
  cluster.world.runUntil(Promise.all(buckets.map((bucket, at) => bucket.getOrSet("k", () => at))));
  const fills = send.mock.calls.filter(
    ([, , init]) => init!.method === "PUT" && !new Headers(init!.headers).has("If-None-Match"),
  );
  expect(fills).toHaveLength(2);
  expect(cluster.world.runUntil(buckets[0]!.siblingCount("k"))).toBe(1);
});

test.each([{}, { strong: true }])(
  "at a quorum, a write of %j keeps its condition during an outage",
  (properties) => {
    const cluster = new SimCluster(1, { nodes: 3 }).form();
    const client = clientBeside(cluster, 0);
    cluster.world.runUntil(client.ensure({ b: properties }));
    cluster.quiesce();
    const send = spyOn(cluster, "send");
    const load = () => {
      for (const index of [1, 2]) cluster.crash(index);
      return cluster.sleep(10_000).then(() => (send.mockClear(), 1));
    };
    cluster.world.runUntil(client.bucket("b").getOrSet("k", load, { onError: () => {} }));
    const conditions = send.mock.calls
      .filter(([, path]) => path === "/v1/kv/b/k")
      .map(([, , init]) => new Headers(init!.headers).get("If-None-Match"));
    expect(new Set(conditions)).toEqual(new Set(["*"]));
  },
);
