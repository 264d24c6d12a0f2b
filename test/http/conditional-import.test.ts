/** Records with `ifMatch`, imported into a whole node in this process. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { HutchClient, text } from "../../src/client/index.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "../client/local-node.ts";

const KINDS = {
  ordinary: {},
  lww: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: "1MiB" } },
} as const;

let node: LocalNode;
let client: HutchClient;
beforeAll(async () => {
  node = await startVirtualNode();
  client = new HutchClient({ urls: [NODE_URL], fetch: node.send });
  await client.ensure(KINDS);
});
afterAll(() => node.close());

/** Returns the key and the code of each failure. */
async function failuresOf(bucket: string, records: string | readonly object[]): Promise<string[]> {
  const body = typeof records === "string" ? records : JSON.stringify(records);
  const response = await node.send(`${NODE_URL}/v1/import/${bucket}`, { method: "POST", body });
  return (await response.json()).errors.map(({ key, code }) => `${key} ${code}`);
}

test.each(Object.keys(KINDS))("a record replaces only the version it names: %s", async (name) => {
  const bucket = client.bucket(name, { codec: text() });
  const keys = ["same", "changed", "deleted"];
  const records = [];
  for (const key of keys)
    records.push({ key, value: "imported", ifMatch: (await bucket.put(key, "old")).etag });
  await bucket.put("changed", "newer");
  await bucket.delete("deleted");
  expect(await failuresOf(name, records)).toEqual([
    "changed precondition-failed",
    "deleted precondition-failed",
  ]);
  const values = await Promise.all(keys.map((key) => bucket.get(key)));
  expect(values).toEqual(["imported", "newer", undefined]);
});

test("a patch and a row of a table obey it too", async () => {
  const patch = { key: "none", patch: { increment: 1 }, ifMatch: "*" };
  expect(await failuresOf("b", [patch])).toEqual(["none precondition-failed"]);
  expect(await failuresOf("b", "key,value,ifMatch\nnone,1,*\nfree,1,\n")).toEqual([
    "none precondition-failed",
  ]);
});

test("a condition that cannot be obeyed fails its record", async () => {
  const records = [
    ...[null, "", 7].map((ifMatch) => ({ key: "k", value: "1", ifMatch })),
    { key: "k", record: { v: 1, entries: [] }, ifMatch: "*" },
  ];
  expect(await failuresOf("b", records)).toEqual(records.map(() => "k bad-request"));
  expect(await client.bucket("b").has("k")).toBe(false);
});

test("of metadata names that differ in case, the later wins", async () => {
  const record = { key: "cased", value: "1", meta: { userid: "7", userId: "8" } };
  expect(await failuresOf("b", [record])).toEqual([]);
  const { keys } = await client.json("/v1/kv/b?prefix=cased&values=1");
  expect([keys[0].meta, keys[0].value]).toEqual([{ userid: "8" }, "1"]);
  const response = await node.send(`${NODE_URL}/v1/export/b?prefix=cased`, { method: "GET" });
  expect((await response.text()).match(/userid/g)).toHaveLength(1);
});
