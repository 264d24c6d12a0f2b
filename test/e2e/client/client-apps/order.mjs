/** One client's writes to one key take effect in the order of the calls. */
import assert from "node:assert/strict";
import { json } from "hutch/client";
import { hutchDriver } from "hutch/unstorage";
import { KvNamespace } from "hutch/workers";
import {
  allGive,
  allSucceed,
  bucketOf,
  clientOf,
  recording,
  sleep,
  times,
  until,
} from "./tools.mjs";

const increment = (count = 0) => count + 1;

export const scenes = {
  async "a delete follows the put before it"(given) {
    for (const concurrency of [undefined, 1]) {
      const bucket = bucketOf(given, { concurrency });
      await allGive(undefined, 20, async (i) => {
        await Promise.all([bucket.put(`k${i}`, 1), bucket.delete(`k${i}`)]);
        return bucket.get(`k${i}`);
      });
    }
  },

  async "each of 100 keys keeps the last of ten puts, and of two that follow a get"(given) {
    const bucket = bucketOf(given);
    await allGive("9,11", 100, async (key) => {
      await times(10, (i) => bucket.put(`k${key}`, i));
      const first = await bucket.get(`k${key}`);
      await times(2, (i) => bucket.put(`k${key}`, 10 + i));
      return [first, await bucket.get(`k${key}`)];
    });
  },

  async "any two kinds of write keep their order, also through the adapters"(given) {
    const { name } = given;
    const client = clientOf(given);
    const handle = (options) => client.bucket(name, options);
    const kv = new KvNamespace(client, name);
    const driver = hutchDriver({ client, bucket: name });
    const codec = json({ "~standard": { version: 1, validate: (value) => sleep(5, { value }) } });
    const writes = Object.entries({
      put: (key, value) => handle().put(key, value),
      gzip: (key, value) => handle().put(key, value, { contentEncoding: "gzip" }),
      schema: (key, value) => handle({ codec }).put(key, value),
      session: (key, value) => client.withSession().bucket(name).put(key, value),
      upload: (key, value) => handle().upload(key, new Blob([`${value}`])),
      batch: (key, value) => handle().batch([{ op: "put", key, value }]),
      delete: (key) => handle().delete(key),
      "workers put": (key, value) => kv.put(key, `${value}`),
      "workers stream": (key, value) => kv.put(key, new Blob([`${value}`]).stream()),
      "workers delete": (key) => kv.delete(key),
      "unstorage set": (key, value) => driver.setItem(key, `${value}`),
      "unstorage stream": (key, value) => driver.setItemRaw(key, new Blob([`${value}`]).stream()),
      "unstorage delete": (key) => driver.removeItem(key),
    });
    const wrong = [];
    for (const [first, write] of writes)
      await Promise.all(
        writes.map(async ([second, overwrite]) => {
          const key = `${first}, then ${second}`;
          await Promise.all([write(key, 1), overwrite(key, 2)]);
          if ((await handle().get(key)) !== (second.endsWith("delete") ? undefined : 2))
            wrong.push(key);
        }),
      );
    assert.deepEqual(wrong, []);
  },

  async "an update keeps its place among puts and deletes"(given) {
    const bucket = bucketOf(given);
    await Promise.all([
      bucket.put("a", 10),
      bucket.update("a", increment),
      bucket.update("b", increment),
      bucket.put("b", 10),
      bucket.update("c", increment),
      bucket.delete("c"),
    ]);
    assert.deepEqual(await times(3, (i) => bucket.get("abc"[i])), [11, 10, undefined]);
  },

  async "100 concurrent updates of one key succeed, also with an asynchronous callback"(given) {
    const bucket = bucketOf(given);
    await allSucceed(100, () => bucket.update("k", increment));
    await allSucceed(100, () => bucket.update("k", (count) => sleep(1, count + 1)));
    assert.equal(await bucket.get("k"), 200);
  },

  async "writes from inside the callback of update do not deadlock"(given) {
    const bucket = bucketOf(given);
    const updateAround = async (key, write) => {
      let written;
      await bucket.update(key, async (count) => {
        await (written ??= write(key));
        return increment(count);
      });
      return bucket.get(key);
    };
    const results = await Promise.all([
      updateAround("put", (key) => bucket.put(key, 10)),
      updateAround("later", (key) => sleep(5).then(() => bucket.put(key, 10))),
      updateAround("delete", (key) => bucket.delete(key)),
      updateAround("update", (key) => sleep(5).then(() => bucket.update(key, () => 10))),
      updateAround("a", () => bucket.update("b", increment)),
      updateAround("b", () => bucket.update("a", increment)),
    ]);
    assert.deepEqual(results.slice(0, 4), [11, 11, 1, 11]);
    assert.deepEqual([await bucket.get("a"), await bucket.get("b")], [2, 2]);
  },

  async "a write that fails or is aborted neither blocks nor reorders the others"(given) {
    const bucket = bucketOf(given);
    const controller = new AbortController();
    const options = [
      { contentEncoding: "gzip" },
      { signal: controller.signal },
      {},
      { ttl: "soon" },
    ];
    const writes = Promise.allSettled(options.map((each, i) => bucket.put("k", i, each)));
    controller.abort();
    assert.deepEqual(
      (await writes).map(({ status }) => status),
      ["fulfilled", "rejected", "fulfilled", "rejected"],
    );
    assert.equal(await bucket.get("k"), 2);
  },

  async "increments do not wait for each other, and other patches keep their order"(given) {
    let sentCount = 0;
    const together = async (url, init) => {
      // Several may travel in one request.
      sentCount += Buffer.from(init.body).toString().split('"increment"').length - 1;
      await until("ten increments are in flight", () => sentCount >= 10);
      return fetch(url, init);
    };
    // Without a timeout, only a response causes a retry, so no retry is among the first ten.
    const held = bucketOf(given, { fetch: together, timeoutMs: 0 });
    await allSucceed(10, () => held.patch("count", { increment: 1 }));
    const bucket = bucketOf(given);
    await times(30, (id) => bucket.patch("map", { set: { id } }));
    assert.deepEqual([await bucket.get("count"), await bucket.get("map")], [10, { id: 29 }]);
  },

  async "a delete covers all increments before it, in whatever order their responses came"(given) {
    let [sentCount, isFirstDone] = [0, false];
    const overtaken = async (url, init) => {
      const isFirst = sentCount++ === 0;
      const response = await fetch(url, init);
      isFirstDone = true;
      if (isFirst) await until("the second increment has ended", () => second !== undefined);
      return response;
    };
    let second;
    const bucket = bucketOf(given, { fetch: overtaken });
    const first = bucket.patch("k", { increment: 1 });
    await until("the first increment is stored", () => isFirstDone);
    second = await bucket.patch("k", { increment: 1 });
    await first;
    await bucket.delete("k");
    assert.equal(await bucket.get("k"), undefined);
  },

  async "a put after a cached read replaces another client's write"(given) {
    const requests = [];
    const [own, other] = [bucketOf(given, { fetch: recording(requests) }), bucketOf(given)];
    // A client without a token keeps no result before a node has said that tokens are off.
    await own.has("any");
    for (const read of ["get", "getEntry"]) {
      await other.put(read, "first");
      await own[read](read, { maxStalenessMs: 60_000 });
      await other.put(read, "second");
      requests.length = 0;
      await own[read](read, { maxStalenessMs: 60_000 });
      assert.deepEqual(requests, []);
      await own.put(read, "third");
      assert.equal(await other.get(read), "third");
    }
  },
};
