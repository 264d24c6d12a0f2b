/** `patch` of a handle: values that merge by themselves, with the codec of the handle, in one request and in batches. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { HutchClient, SiblingsError, text } from "../../src/client/index.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "./local-node.ts";

let node: LocalNode;
let client: HutchClient;
beforeAll(async () => {
  node = await startVirtualNode();
  client = new HutchClient({ urls: [NODE_URL], fetch: (url, init) => node.send(url, init) });
});
afterAll(() => node.close());

test("answers with the value after the change, and `undefined` where nothing is left", async () => {
  const carts = client.bucket<Record<string, number>>("carts");
  expect(await carts.patch("7", { increment: { tea: 2, milk: 1 } })).toEqual({ tea: 2, milk: 1 });
  expect(await carts.patch("7", { increment: { tea: 1 }, delete: ["milk"] })).toEqual({ tea: 3 });
  expect(await carts.get("7")).toEqual({ tea: 3 });
  expect(await carts.patch("7", { delete: ["tea"] })).toBeUndefined();
  expect(await carts.get("7")).toBeUndefined();
  const hits = client.bucket("hits", { codec: text() });
  expect(await hits.patch("home", { increment: 1 })).toBe("1");
});

test("a call counts once, however often the network repeats it, and the next one counts again", async () => {
  let lost = 0;
  const shaky = new HutchClient({
    urls: [NODE_URL],
    fetch: async (url, init) => {
      const answer = await node.send(url, init);
      if (init.method !== "PATCH" || ++lost > 2) return answer;
      throw new Error("the answer is lost");
    },
  });
  const counts = shaky.bucket<number>("counts");
  expect(await counts.patch("a", { increment: 1 })).toBe(1);
  expect(lost).toBe(3);
  expect(await counts.patch("a", { increment: 1 })).toBe(2);
});

test("options go with it: a time to live, a condition, a context that names what may go", async () => {
  const tags = client.bucket<string[]>("tags");
  await tags.patch("a", { add: ["old"] }, { ttl: "1h" });
  const { context, etag, expiresAt } = (await tags.getEntry("a")) as any;
  expect(Date.parse(expiresAt)).toBeGreaterThan(Date.now());
  expect(await tags.patch("a", { add: ["new"] }, { ifMatch: etag })).toEqual(["new", "old"]);
  await expect(tags.patch("a", { add: ["x"] }, { ifMatch: etag })).rejects.toMatchObject({
    code: "precondition-failed",
  });
  expect(await tags.patch("a", { remove: ["old", "new"] }, { context })).toEqual(["new"]);
});

test("a PUT of the same handle replaces the value that the change has shown", async () => {
  const bucket = client.bucket<unknown>("both");
  await bucket.patch("k", { increment: 1 });
  await bucket.put("k", "whole", { replaceCrdt: true });
  expect(await bucket.get("k")).toBe("whole");
  await expect(bucket.patch("k", { increment: 1 })).rejects.toMatchObject({ code: "wrong-type" });
  await expect(bucket.patch("k", { increment: 1 })).rejects.not.toBeInstanceOf(SiblingsError);
});

test("a batch takes changes", async () => {
  const hits = client.bucket<number>("batched");
  const results = await hits.batch([
    { op: "patch", key: "a", patch: { increment: 2 } },
    { op: "patch", key: "a", patch: { increment: 3 }, ttl: 60 },
    { op: "patch", key: "b", patch: { remove: ["x"] } },
    { op: "patch", key: "a", patch: { add: ["x"] } },
  ]);
  expect(results).toMatchObject([
    { kind: "value", key: "a", value: 2 },
    { kind: "value", key: "a", value: 5 },
    { kind: "written", key: "b" },
    { kind: "failed", key: "a", error: { code: "wrong-type" } },
  ]);
});

test.each([
  [{ set: { visits: 0 } }, { increment: { visits: 1 } }, { visits: 1 }],
  [{ set: { tags: [] } }, { add: { tags: ["new"] } }, { tags: ["new"] }],
  [{ increment: { 'a "b"': 1 } }, { set: { 'a "b"': "x" } }, { 'a "b"': "x" }],
  [{ add: { tags: ["a", "b"] } }, { increment: { tags: 2 } }, { tags: 2 }],
])("after %j, the refusal of %j names a change that works", async (first, second, value) => {
  const [typed, key] = [client.bucket("typed"), JSON.stringify(first)];
  await typed.patch(key, first);
  const { code, message } = await typed.patch(key, second).catch((error) => error);
  expect(code).toBe("wrong-type");
  const [, advice] = /drop its value.* add (.*) to this change/.exec(message)!;
  expect(await typed.patch(key, { ...second, ...JSON.parse(`{${advice}}`) })).toEqual(value);
});

test("a refusal does not advise `delete` as an operation where that would not help", async () => {
  const typed = client.bucket("typed");
  await expect(typed.patch("both", { set: { a: 0 }, increment: { a: 1 } })).rejects.toThrow(
    "leave one operation out",
  );
  await typed.patch("whole", { increment: 1 });
  await expect(typed.patch("whole", { add: ["a"] })).rejects.toThrow('with "replace"');
  await typed.patch("whole", { replace: [] });
  expect(await typed.patch("whole", { add: ["a"] })).toEqual(["a"]);
});
