/** Tasks that share a handle: their read-modify-writes conflict, and the writes after one read do not. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type Bucket, HutchClient, type Send, text } from "../../src/client/index.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "./local-node.ts";

let node: LocalNode;
let keyCount = 0;

const clientOf = (fetch: Send = node.send): HutchClient =>
  new HutchClient({ urls: [NODE_URL], fetch });

beforeAll(async () => {
  node = await startVirtualNode();
  await clientOf().ensure({ strong: { strong: true }, cache: { cache: { bytesMax: 1 << 20 } } });
});
afterAll(() => node.close());

type Call = (bucket: Bucket<string>, key: string) => Promise<unknown>;

const READS: Readonly<Record<string, Call>> = {
  get: (bucket, key) => bucket.get(key),
  getEntry: (bucket, key) => bucket.getEntry(key),
  download: async (bucket, key) => new Response((await bucket.download(key))!.stream).text(),
};

const MISSES: Readonly<Record<string, Call>> = {
  ...READS,
  download: (bucket, key) => bucket.download(key),
  touch: (bucket, key) => bucket.get(key, { touch: "1h" }),
};

/** Each write, with the value that it leaves. */
const WRITES: readonly (readonly [name: string, write: Call, value: string | undefined])[] = [
  ["put", (bucket, key) => bucket.put(key, "b"), "b"],
  ["upload", (bucket, key) => bucket.upload(key, new Blob(["b"])), "b"],
  ["delete", (bucket, key) => bucket.delete(key), undefined],
];

describe.each(["ordinary", "strong", "cache"])("in the bucket %s", (name) => {
  const handle = (fetch?: Send): Bucket<string> => clientOf(fetch).bucket(name, { codec: text() });

  async function newKey(): Promise<string> {
    const key = `k${keyCount++}`;
    await handle().put(key, "0");
    return key;
  }

  /** Returns "done" or the error's code for each call, and then the key's values in order. */
  async function outcomeOf(key: string, calls: readonly Promise<unknown>[]): Promise<unknown> {
    const results = await Promise.allSettled(calls);
    const entry = await handle().getEntry(key);
    const values = (entry.kind === "siblings" ? entry.siblings : [entry]).map(({ value }) => value);
    const ends = results.map((end) => (end.status === "fulfilled" ? "done" : end.reason.code));
    return [ends, values.sort()];
  }

  /** An ordinary bucket keeps both writes, and the others refuse the second. Only a strong one refuses a delete. */
  function conflict(first: string, second: string | undefined): unknown {
    if (name !== "strong" && second === undefined) return [Array(2).fill("done"), [undefined]];
    if (name === "ordinary") return [Array(2).fill("done"), [first, second]];
    return [["done", "precondition-failed"], [first]];
  }

  test.each(Object.keys(READS))("two tasks that %s and put lose no update", async (read) => {
    const [bucket, key] = [handle(), await newKey()];
    await Promise.all([READS[read]!(bucket, key), READS[read]!(bucket, key)]);
    const calls = [bucket.put(key, "a"), bucket.put(key, "b")];
    expect(await outcomeOf(key, calls)).toEqual(conflict("a", "b"));
  });

  const afterMisses = name === "cache" ? "take both puts" : "keep the first put";
  test.each(Object.keys(MISSES))(`two servers that miss by %s ${afterMisses}`, async (read) => {
    const [servers, key] = [[handle(), handle()], `k${keyCount++}`];
    for (const server of servers) await MISSES[read]!(server, key);
    const first = await servers[0]!.put(key, "a");
    const calls = [Promise.resolve(first), servers[1]!.put(key, "b")];
    const outcome = name === "cache" ? [["done", "done"], ["b"]] : conflict("a", "b");
    expect(await outcomeOf(key, calls)).toEqual(outcome);
  });

  test("two updates of a new key keep both writes", async () => {
    const [key, haveRead] = [`k${keyCount++}`, Promise.withResolvers<void>()];
    let readCount = 0;
    const append = async (now = "") => {
      if (++readCount === 2) haveRead.resolve();
      await haveRead.promise;
      return `${now}a`;
    };
    const calls = [handle().update(key, append), handle().update(key, append)];
    expect(await outcomeOf(key, calls)).toEqual([["done", "done"], ["aa"]]);
  });

  test("every read of a new key has the same context", async () => {
    const key = `k${keyCount++}`;
    const contextOf = async (init: RequestInit) =>
      (await node.send(`${NODE_URL}/v1/kv/${name}/${key}`, init)).headers.get("X-Causal-Context");
    const stale = { headers: { "X-Max-Staleness": "1s" } };
    const { context } = await handle().getEntry(key);
    expect(context).not.toBe("");
    // A response that is requested this often comes from the node's cache.
    for (const init of [{ method: "HEAD" }, ...Array(5).fill({}), ...Array(5).fill(stale)])
      expect(await contextOf(init)).toBe(context);
    expect(await handle().getEntry(key, { maxStalenessMs: 1000 })).toMatchObject({ context });
    expect(await handle().batch([{ op: "get", key }])).toMatchObject([{ context }]);
  });

  test("an update of a new key replaces a tombstone that has come since its read", async () => {
    const key = `k${keyCount++}`;
    const updating = handle().update(key, async () => {
      await handle().put(key, "brief");
      await handle().delete(key);
      return "a";
    });
    await updating;
    expect(await handle().getEntry(key)).toMatchObject({ kind: "value", value: "a" });
  });

  describe.each(WRITES)("%s", (_, write, value) => {
    test("conflicts with the put of a task that has read at the same time", async () => {
      const [bucket, key] = [handle(), await newKey()];
      const add = async () => bucket.put(key, `${await bucket.get(key)}a`);
      const calls = [add(), bucket.get(key).then(() => write(bucket, key))];
      expect(await outcomeOf(key, calls)).toEqual(conflict("0a", value));
    });

    test("conflicts with a put that was under way during its read", async () => {
      const gate = Promise.withResolvers<void>();
      const bucket = handle(async (url, init) => {
        if (init.method !== "GET") await gate.promise;
        return node.send(url, init);
      });
      const key = await newKey();
      await bucket.get(key);
      const first = bucket.put(key, "a");
      await bucket.get(key);
      const second = write(bucket, key);
      gate.resolve();
      expect(await outcomeOf(key, [first, second])).toEqual(conflict("a", value));
    });

    test("conflicts with a put that has overtaken the response to its read", async () => {
      const [served, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      let isSlow = false;
      const bucket = handle(async (url, init) => {
        const response = await node.send(url, init);
        if (isSlow && init.method === "GET") await (served.resolve(), gate.promise);
        return response;
      });
      const key = await newKey();
      await bucket.get(key);
      isSlow = true;
      const second = bucket.get(key).then(() => write(bucket, key));
      await served.promise;
      const first = bucket.put(key, "a").finally(gate.resolve);
      expect(await outcomeOf(key, [first, second])).toEqual(conflict("a", value));
    });

    test("conflicts with an update that was called after its read", async () => {
      const [bucket, key] = [handle(), await newKey()];
      await bucket.get(key);
      const calls = [bucket.update(key, (now) => `${now}a`), write(bucket, key)];
      expect(await outcomeOf(key, calls)).toEqual(conflict("0a", value));
    });

    test("replaces the earlier writes that follow the same read, in each round", async () => {
      const [bucket, key] = [handle(), await newKey()];
      for (let round = 0; round < 2; round++) {
        await bucket.get(key);
        const calls = [
          bucket.put(key, "a"),
          bucket.update(key, (now) => `${now}a`),
          bucket.batch([{ op: "put", key, value: "c" }]),
          write(bucket, key),
          bucket.get(key),
        ];
        expect(await outcomeOf(key, calls)).toEqual([Array(5).fill("done"), [value]]);
        await bucket.put(key, "0");
      }
    });

    test("replaces a put that had ended, however many reads came before", async () => {
      const [bucket, key] = [handle(), await newKey()];
      await Promise.all([bucket.get(key), bucket.get(key), bucket.get(key)]);
      await bucket.put(key, "a");
      const calls = [bucket.put(key, "c"), write(bucket, key)];
      expect(await outcomeOf(key, calls)).toEqual([["done", "done"], [value]]);
    });
  });
});

describe.each(Object.keys(READS))("after %s has found a strong key absent", (read) => {
  const handle = (): Bucket<string> => clientOf().bucket("strong", { codec: text() });
  const miss = (bucket: Bucket<string>, key: string) =>
    read === "download" ? bucket.download(key) : READS[read]!(bucket, key);

  test.each(WRITES)("%s is refused if another client has created it", async (_, write) => {
    const [bucket, key] = [handle(), `k${keyCount++}`];
    await miss(bucket, key);
    await handle().put(key, "a");
    await expect(write(bucket, key)).rejects.toMatchObject({ code: "precondition-failed" });
    expect(await handle().get(key)).toBe("a");
  });

  test.each(WRITES)("%s follows the handle's own put", async (_, write, value) => {
    const [bucket, key] = [handle(), `k${keyCount++}`];
    await miss(bucket, key);
    await Promise.all([bucket.put(key, "a"), write(bucket, key)]);
    expect(await handle().get(key)).toBe(value);
  });

  test("only one of two tasks creates it", async () => {
    const [bucket, key] = [handle(), `k${keyCount++}`];
    await Promise.all([miss(bucket, key), miss(bucket, key)]);
    const ends = await Promise.allSettled([bucket.put(key, "a"), bucket.put(key, "b")]);
    expect(ends.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
    expect(await handle().get(key)).toBe("a");
  });
});

describe("after a miss in a cache", () => {
  const handle = (): Bucket<number> => clientOf().bucket("cache");

  test("ten requests fill the key with the context of their HTTP 404", async () => {
    const url = `${NODE_URL}/v1/kv/cache/k${keyCount++}`;
    const misses = await Promise.all(Array.from({ length: 10 }, () => node.send(url, {})));
    const put = async (miss: Response, more = {}): Promise<number> => {
      const headers = { "X-Causal-Context": miss.headers.get("X-Causal-Context")!, ...more };
      return (await node.send(url, { method: "PUT", headers, body: "1" })).status;
    };
    expect(await Promise.all(misses.map((miss) => put(miss)))).toEqual(Array(10).fill(204));
    expect(await put(misses[0]!, { "If-None-Match": "*" })).toBe(412);
  });

  test("two servers fill the key in turns, each through one handle", async () => {
    const [servers, key] = [[handle(), handle()], `k${keyCount++}`];
    const requests = Array.from({ length: 10 }, (_, at) => servers[at % 2]!);
    await Promise.all(requests.map((server) => server.get(key)));
    for (const [at, server] of requests.entries()) await server.put(key, at);
    expect(await handle().get(key)).toBe(9);
  });

  test("a later hit makes the handle's put conditional again", async () => {
    const [bucket, key] = [handle(), `k${keyCount++}`];
    await bucket.get(key);
    await bucket.put(key, 1);
    await bucket.get(key);
    await handle().put(key, 2);
    await expect(bucket.put(key, 3)).rejects.toMatchObject({ code: "precondition-failed" });
  });
});

test("the write-back of a read does not hide it from the count", async () => {
  const other = clientOf().bucket("ordinary", { codec: text() });
  const { context } = await other.put("resolved", "0");
  for (const value of ["1", "2"]) await other.put("resolved", value, { context });
  const bucket = clientOf().bucket("ordinary", { codec: text() });
  expect(await bucket.get("resolved", { resolve: () => "3" })).toBe("3");
  await bucket.get("resolved");
  const [, second] = await Promise.all([bucket.put("resolved", "a"), bucket.put("resolved", "b")]);
  expect(second.siblingCount).toBe(2);
});

test("under last write wins, the second put after a miss wins, and is told of the first", async () => {
  await clientOf().ensure({ lww: { conflicts: "lww" } });
  const [url, bucket] = [`${NODE_URL}/v1/kv/lww/k`, clientOf().bucket<number>("lww")];
  const headers = { "X-Causal-Context": (await bucket.getEntry("k")).context };
  await bucket.put("k", 1);
  const second = await node.send(url, { method: "PUT", headers, body: "2" });
  expect([second.headers.get("X-Conflict-Dropped"), await bucket.get("k")]).toEqual(["1", 2]);
});
