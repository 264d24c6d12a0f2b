/** The error of an uncertain write has the key with which a repeat of its call is the same write. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { hutchDriver } from "../../src/adapters/unstorage.ts";
import { type Bucket, HutchClient, RequestError, type Send } from "../../src/client/index.ts";
import { REPEAT_ADVICE } from "../../src/base/text/repeat-advice.ts";
import { type Answer, FakeWorld, cut, never, problem, reply } from "./fake-world.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "./local-node.ts";

type Call = (bucket: Bucket<unknown>, options?: { idempotencyKey: string }) => Promise<unknown>;

const ONE = { increment: 1 };
const CALLS: Record<string, Call> = {
  put: (bucket, options) => bucket.put("k", 1, { ...options, ifNoneMatch: "*" }),
  patch: (bucket, options) => bucket.patch("k", ONE, options),
  add: (bucket, options) => bucket.add(1, { ...options, prefix: "ann/" }),
  "add with its own key": (bucket) => bucket.add(1, { idempotencyKey: "own" }),
  upload: (bucket, options) => bucket.upload("k", new Blob(["1"]).stream(), options),
  batch: (bucket, options) => bucket.batch([{ op: "patch", key: "k", patch: ONE }], options),
};

const errorOf = (call: Promise<unknown>): Promise<RequestError> =>
  call.then(
    () => expect.unreachable(),
    (error) => error,
  );

let node: LocalNode;
let nameCount = 0;
beforeAll(async () => void (node = await startVirtualNode()));
afterAll(() => node.close());

/** While `line.isCut`, the node applies writes, and their responses are lost. */
async function onNode(properties: object, retries: number = 0) {
  const line = { isCut: false, batchCount: 0 };
  // All requests fail with one object, as the calls of a batch do.
  const lost = new RequestError("node-unreachable", "lost", { retry: "safe-with-idempotency-key" });
  const fetch: Send = async (url, init) => {
    const response = await node.send(url, init);
    if (!line.isCut || init.method === "GET") return response;
    if (url.endsWith("/v1/batch")) line.batchCount++;
    await response.arrayBuffer();
    throw lost;
  };
  const platform = { random: () => 0 };
  const client = new HutchClient({ urls: [NODE_URL], fetch, coalesce: true, retries, platform });
  const name = `b${nameCount++}`;
  await client.ensure({ [name]: properties });
  return { line, bucket: client.bucket<number>(name) };
}

describe.each([{ blindPut: "sibling" }, { strong: true }])("in a bucket with %j", (properties) => {
  test.each(Object.keys(CALLS))("a repeated %s writes once", async (name) => {
    const { line, bucket } = await onNode(properties);
    line.isCut = true;
    const { idempotencyKey, message } = await errorOf(CALLS[name](bucket));
    expect(message).toContain(REPEAT_ADVICE);
    line.isCut = false;
    const before = await Array.fromAsync(bucket.entries());
    await CALLS[name](bucket, { idempotencyKey });
    expect(before.map(({ entry }) => entry.value)).toEqual([1]);
    expect(await Array.fromAsync(bucket.entries())).toEqual(before);
  });

  test("a repeated update learns that the first was applied", async () => {
    const { line, bucket } = await onNode(properties);
    line.isCut = true;
    const { idempotencyKey } = await errorOf(bucket.update("k", (now = 0) => now + 1));
    line.isCut = false;
    const { code } = await errorOf(bucket.update("k", (now = 0) => now + 1, { idempotencyKey }));
    expect([code, await bucket.get("k")]).toEqual(["idempotency-mismatch", 1]);
  });
});

test.each<[string, Call, number]>([
  ["coalesced increments", CALLS.patch, 12],
  ["chained puts", (bucket, options) => bucket.put("k", 1, options), 1],
])("%s each have their own key", async (_, call, value) => {
  const { line, bucket } = await onNode({}, 1);
  await bucket.put("first", 1);
  line.isCut = true;
  const errors = await Promise.all(Array.from({ length: 12 }, () => errorOf(call(bucket))));
  line.isCut = false;
  const keys = new Set(errors.map(({ idempotencyKey }) => idempotencyKey));
  expect([keys.size, line.batchCount > 0]).toEqual([12, true]);
  const { etag } = await bucket.getEntry("k");
  for (const idempotencyKey of keys) await call(bucket, { idempotencyKey });
  expect(await bucket.getEntry("k")).toMatchObject({ value, etag });
});

test("an update with a key of its own starts over after a refusal", async () => {
  for (const properties of [{}, { strong: true }]) {
    const { bucket } = await onNode(properties);
    const other = new HutchClient({ urls: [NODE_URL], fetch: node.send }).bucket(bucket.name);
    const change = async (now) => (now === undefined && (await other.put("k", 10)), (now ?? 0) + 1);
    expect((await bucket.update("k", change, { idempotencyKey: "own" })).value).toBe(11);
  }
});

test("getOrSet advises no option that it lacks", async () => {
  const { world, bucket } = inWorld((_, count) =>
    count === 1 ? problem(404, "key-not-found", "no") : cut(),
  );
  const errors = [];
  await world.run(bucket.getOrSet("k", () => 1, { onError: (error) => errors.push(error) }));
  expect(errors).toMatchObject([{ retry: "safe-with-idempotency-key" }]);
  expect(errors[0].message).not.toContain(REPEAT_ADVICE);
});

test("the write-back of siblings does not use up the key of an update", async () => {
  const { bucket } = await onNode({ blindPut: "sibling" });
  for (const value of [1, 2]) await bucket.put("k", value, { context: "" });
  await bucket.update("k", (now) => now + 1, { idempotencyKey: "own", resolve: () => 3 });
  expect(await bucket.get("k")).toBe(4);
});

test.each(["a b/", "https://a/7", "a/../b"])("add returns the key for %s", async (own) => {
  const { bucket } = await onNode({});
  expect((await bucket.add(1, { idempotencyKey: own })).key).toBe(`idem-0-${own}`);
});

function inWorld(answer: Answer) {
  const world = new FakeWorld(answer);
  const client = new HutchClient({ urls: ["http://a"], retries: 1, platform: world.platform });
  return { world, client, bucket: client.bucket("demo") };
}

const refused = (): Response => problem(503, "unavailable", "safe");

test.each<[string, Answer, boolean]>([
  ["a timeout", never, true],
  ["a broken connection", cut, true],
  ["a node's 504", () => problem(504, "write-indeterminate", "safe-with-idempotency-key"), true],
  ["a proxy's 502", () => new Response("", { status: 502 }), true],
  ["a refusal after a lost response", (_, count) => (count === 1 ? cut() : refused()), true],
  ["a temporary refusal", refused, false],
])("the error after %s has the key that was sent", async (_, answer, isUncertain) => {
  for (const call of [CALLS.patch, CALLS.add, CALLS.batch, (bucket) => bucket.delete("k")]) {
    const { world, bucket } = inWorld(answer);
    const { idempotencyKey, message } = await errorOf(world.run(call(bucket)));
    expect(idempotencyKey).toBe(world.sent[0].headers.get("Idempotency-Key"));
    expect(message.endsWith(REPEAT_ADVICE)).toBe(isUncertain);
  }
});

test("a write that is too late for a retry has its key, and no advice", async () => {
  const { world, bucket } = inWorld(never);
  const error = await errorOf(world.run(bucket.patch("k", ONE, { timeoutMs: 3_600_000 })));
  expect(error).toMatchObject({ retry: "no", idempotencyKey: "key-1" });
  expect(error.message).not.toContain(REPEAT_ADVICE);
});

test("an uncertain operation has the key of its batch, and a refused one has none", async () => {
  const results = [
    ["write-indeterminate", "safe-with-idempotency-key"],
    ["precondition-failed", "no"],
  ].map(([code, retry]) => ({ problem: { code, retry, detail: code } }));
  const { bucket } = inWorld(() => reply(200, JSON.stringify({ results })));
  const failed = await bucket.batch(["a", "b"].map((key) => ({ op: "delete", key })));
  expect(failed.map(({ error }) => error.idempotencyKey)).toEqual(["key-1", ""]);
});

test("aborted writes share the reason of their signal, so it gets no key", async () => {
  const [controller, reason] = [new AbortController(), new RequestError("internal", "stop")];
  const { bucket } = inWorld(() => (controller.abort(reason), never()));
  const calls = ["a", "b"].map((key) => bucket.patch(key, ONE, { signal: controller.signal }));
  for (const error of await Promise.all(calls.map(errorOf))) expect(error).toBe(reason);
  expect(reason.idempotencyKey).toBe("");
});

test("a call that takes no idempotencyKey is not told to pass one", async () => {
  const { world, client, bucket } = inWorld(cut);
  const calls = [bucket.get("a"), bucket.lease("b"), hutchDriver({ client }).setItem("c", "1")];
  for (const { message } of await world.run(Promise.all(calls.map(errorOf))))
    expect(message).toEndWith("(connection reset)");
});

describe("after a lost response", () => {
  const CACHE = { cache: { bytesMax: 1 << 20 } };
  const CHANGES: Record<string, Call> = {
    patch: CALLS.patch,
    batch: CALLS.batch,
    "conditional put": CALLS.put,
    update: (bucket) => bucket.update("k", (now = 0) => Number(now) + 1),
    "put with a context": (bucket) => bucket.get("k").then(() => bucket.put("k", 1)),
  };

  /** The responses to the next `line.lossCount` writes are lost. */
  async function losing(properties: object, options: object = {}) {
    const line = { lossCount: 1, writeCount: 0, questionCount: 0, skippedMs: 0 };
    const name = `b${nameCount++}`;
    const direct = new HutchClient({ urls: [NODE_URL], fetch: node.send });
    await direct.ensure({ [name]: properties });
    const fetch: Send = async (url, init) => {
      const response = await node.send(url, init);
      const isQuestion = url.includes("/v1/import/");
      if (isQuestion) line.questionCount++;
      if (isQuestion || init.method === "GET") return response;
      line.writeCount++;
      return line.lossCount-- > 0 ? cut() : response;
    };
    const platform = { random: () => 0, nowMs: () => performance.now() + line.skippedMs };
    const client = new HutchClient({ urls: [NODE_URL], fetch, platform, ...options });
    return { line, name, direct, bucket: client.bucket<number>(name) };
  }

  test.each(Object.keys(CHANGES))("a %s is not repeated in a cache", async (name) => {
    const { line, bucket } = await losing(CACHE);
    const { code, retry, message } = await errorOf(CHANGES[name](bucket));
    expect([code, retry]).toEqual(["write-indeterminate", "no"]);
    expect(message).not.toContain(REPEAT_ADVICE);
    expect([line.writeCount, await bucket.get("k")]).toEqual([1, 1]);
  });

  test("a plain put is repeated in a cache, without a question", async () => {
    const { line, bucket } = await losing(CACHE);
    await bucket.put("k", 1);
    expect([line.writeCount, line.questionCount]).toEqual([2, 0]);
  });

  describe.each([{}, { strong: true }])("in a bucket with %j", (properties) => {
    test.each(Object.keys(CHANGES))("a %s is repeated, and applied once", async (name) => {
      const { line, bucket } = await losing(properties, { concurrency: 1 });
      await CHANGES[name](bucket);
      expect([line.writeCount, await bucket.get("k")]).toEqual([2, 1]);
    });
  });

  test("a write on a disk spares the question, until its bucket may have become a cache", async () => {
    const { line, name, direct, bucket } = await losing({});
    await bucket.delete("k");
    line.lossCount = 1;
    expect([await bucket.patch("k", ONE), line.questionCount]).toEqual([1, 0]);
    await bucket.delete("k");
    await node.send(`${NODE_URL}/v1/buckets/${name}`, {
      method: "PUT",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(CACHE),
    });
    Object.assign(line, { lossCount: 1, skippedMs: 10_000 });
    expect((await errorOf(bucket.patch("k", ONE))).retry).toBe("no");
    expect(await direct.bucket(name).get("k")).toBe(1);
  });
});
