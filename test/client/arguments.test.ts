/** Arguments that only JavaScript can pass. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type Bucket, HutchClient } from "../../src/client/index.ts";
import { type LocalNode, NODE_URL, startLocalNode } from "./local-node.ts";

let node: LocalNode;

function clientOf(warnings: string[] = []): HutchClient {
  const platform = { warn: (message: string) => void warnings.push(message) };
  return new HutchClient({ urls: [NODE_URL], fetch: node.send, platform });
}

beforeAll(async () => {
  node = await startLocalNode("always");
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
  get: (bucket, key) => bucket.get(key),
  getEntry: (bucket, key) => bucket.getEntry(key, { maxStalenessMs: 100 }),
  has: (bucket, key) => bucket.has(key),
  download: (bucket, key) => bucket.download(key),
  delete: (bucket, key) => bucket.delete(key),
  batch: (bucket, key) => bucket.batch([{ op: "put", key, value: 1 }]),
};

test.each(Object.entries(WITH_KEY))(
  "%s refuses a key that is no string, and sends nothing",
  async (_, call) => {
    const sentCount = node.lines.length;
    for (const key of [["user", "ann"], ["user", 7], 7, 7n, {}, null, undefined]) {
      const error = await call(clientOf().bucket("b"), key as never).catch((thrown) => thrown);
      expect(error).toMatchObject({
        code: "bad-key",
        message: expect.stringContaining("want a string"),
      });
    }
    expect(node.lines.length).toBe(sentCount);
  },
);

test("a key may be bytes", async () => {
  const bucket = clientOf().bucket("b");
  await bucket.put(Buffer.from("hi") as never, 1);
  expect([await bucket.get("hi"), await bucket.get([104, 105] as never)]).toEqual([1, 1]);
});

const add: Call = (bucket, _, options) => bucket.add(1, options);

test.each(Object.entries({ ...WITH_TTL, add }))(
  "%s warns of a misplaced TTL",
  async (name, call) => {
    for (const [options, count] of [
      ["5m", 1],
      [300, 1],
      [{ ex: 300 }, 1],
      [{ ttl: 300 }, 0],
    ] as const) {
      const warnings: string[] = [];
      await call(clientOf(warnings).bucket("b"), name, options as never);
      expect(warnings).toEqual(Array(count).fill(expect.stringContaining("ttl")));
    }
  },
);

test("a handle and a batch warn of a TTL, and the index of map is none", async () => {
  const warnings: string[] = [];
  const bucket = clientOf(warnings).bucket("b", { ttl: "5m" } as never);
  await bucket.batch([{ op: "put", key: "k", value: 1 }], { ttl: 5 } as never);
  await Promise.all([1, 2].map(bucket.add as never, bucket));
  expect(warnings.map((message) => /"ttl" of (\w+)/.exec(message)?.[1])).toEqual([
    "bucket",
    "batch",
  ]);
});
