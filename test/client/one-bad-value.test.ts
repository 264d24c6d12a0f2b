/** One value that cannot be read takes no others along: in a list and in a batch it fails alone. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { HutchClient, ValueError, json, text } from "../../src/client/index.ts";
import { type LocalNode, NODE_URL, makeSiblingBucket, startVirtualNode } from "./local-node.ts";

let node: LocalNode;
let client: HutchClient;
beforeAll(async () => {
  node = await startVirtualNode();
  client = new HutchClient({ urls: [NODE_URL], fetch: node.send });
});
afterAll(() => node.close());

const KEYS = ["a", "b", "c"];

/** What no `json()` reads, as somebody else has stored it. */
const BAD = {
  "no JSON": (bucket: string, key: string) =>
    client.bucket(bucket, { codec: text() }).put(key, "{"),
  "no UTF-8": (bucket: string, key: string) =>
    node.send(`${NODE_URL}/v1/kv/${bucket}/${key}`, { method: "PUT", body: Uint8Array.of(0xff) }),
  "one sibling of two": async (bucket: string, key: string) => {
    await client.bucket(bucket).put(key, 1, { context: "" });
    await client.bucket(bucket, { codec: text() }).put(key, "{", { context: "" });
  },
};

describe.each(Object.entries(BAD))("%s", (name, store) => {
  test.each(KEYS)("at %s", async (bad) => {
    const bucket = `${name.replaceAll(" ", "-").toLowerCase()}-${bad}`;
    await makeSiblingBucket(node.send, bucket);
    for (const key of KEYS)
      await (key === bad ? store(bucket, key) : client.bucket(bucket).put(key, key));
    const numbers = client.bucket<string>(bucket);

    const listed: unknown[] = [];
    for await (const { key, entry } of numbers.entries({ limit: 2 })) {
      listed.push([key, entry.kind]);
      if (entry.kind !== "failed") continue;
      expect(entry.error).toBeInstanceOf(ValueError);
      expect([entry.key, entry.context, entry.etag]).toEqual([
        bad,
        expect.stringMatching(/.{8}/),
        expect.stringMatching(/^"\w+"$/),
      ]);
      // A program that knows of no failed entries is told where it looks at the value, as before.
      expect(() => entry.value).toThrow(ValueError);
      expect(() => entry.siblings).toThrow(ValueError);
    }
    expect(listed).toEqual(KEYS.map((key) => [key, key === bad ? "failed" : "value"]));

    const results = await numbers.batch([
      { op: "put", key: "d", value: "done" },
      ...KEYS.map((key) => ({ op: "get" as const, key })),
    ]);
    expect(results.map(({ kind }) => kind)).toEqual([
      "written",
      ...KEYS.map((key) => (key === bad ? "failed" : "value")),
    ]);
    expect(results.find(({ kind }) => kind === "failed")).toMatchObject({
      key: bad,
      error: { code: "bad-value" },
    });
  });
});

test("a codec that throws anything fails its value with that as the cause", async () => {
  const cause = new RangeError("too far");
  const codec = {
    ...json<number>(),
    decode: () => {
      throw cause;
    },
  };
  const bucket = client.bucket("own-codec", { codec });
  await bucket.put("a", 1);
  const [result] = await bucket.batch([{ op: "get", key: "a" }]);
  expect(result).toMatchObject({ kind: "failed", error: { code: "bad-value", cause } });
});
