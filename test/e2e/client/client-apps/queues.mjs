/** The client's own queues fail no call that the node would have served. */
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { bytes } from "hutch/client";
import {
  allGive,
  allSucceed,
  bucketOf,
  clientOf,
  errorOf,
  recording,
  serve,
  sleep,
  until,
} from "./tools.mjs";

async function filesOf(given) {
  const client = clientOf(given);
  await client.ensure({ [given.name]: { valueBytesMax: "32MiB" } });
  return client.bucket(given.name, { codec: bytes() });
}

export const scenes = {
  async "a burst on one key succeeds although its round trips add up to more than the chosen timeout"(
    given,
  ) {
    const delayed = (url, init) => sleep(20).then(() => fetch(url, init));
    const bucket = bucketOf(given, { timeoutMs: 2000, fetch: delayed, coalesce: true });
    await allSucceed(110, (i) => bucket.put("k", i));
    assert.equal(await bucket.get("k"), 109);
  },

  async "one source feeds 20 uploads in turn"(given) {
    // A bucket for large values would not do, because a node takes only 16 streams for those at once.
    const files = clientOf(given).bucket(given.name, { codec: bytes() });
    const pipes = Array.from({ length: 20 }, () => new TransformStream());
    const uploads = allSucceed(20, (i) => files.upload(`k${i}`, pipes[i].readable));
    const writers = pipes.map(({ writable }) => writable.getWriter());
    for (let round = 0; round < 10; round++)
      for (const [i, writer] of writers.entries())
        await writer.write(new Uint8Array(20_000).fill(i));
    await Promise.all([uploads, ...writers.map((writer) => writer.close())]);
    await allGive(
      200_000,
      20,
      async (i) => (await files.get(`k${i}`)).filter((byte) => byte === i).length,
    );
  },

  async "3 bytes do not wait behind 16 slow uploads"(given) {
    const files = await filesOf(given);
    const sources = [];
    const open = () =>
      new ReadableStream({
        start(controller) {
          controller.enqueue(Uint8Array.of(1));
          sources.push(controller);
        },
      });
    const slow = allSucceed(16, (i) => files.upload(`slow${i}`, open));
    await until("the slow uploads have begun", () => sources.length === 16);
    for (const small of [Uint8Array.of(1, 2, 3), new Blob(["abc"])])
      await files.upload("small", small);
    for (const source of sources) source.close();
    await slow;
    assert.equal(sources.length, 16, "The small values waited until slow uploads were retried");
  },

  async "40 one-shot streams of 2 MB are uploaded at once"(given) {
    const files = await filesOf(given);
    const blob = new Blob([new Uint8Array(2_000_000)]);
    await allSucceed(40, (i) => files.upload(`k${i}`, blob.stream()));
    assert.equal((await files.get("k39")).length, blob.size);
  },

  async "the calls of a session send X-Timeout"(given) {
    const requests = [];
    for (const session of [true, "new"]) {
      const bucket = bucketOf(given, { session, fetch: recording(requests) });
      await bucket.put("k", 1);
      await bucket.get("k");
    }
    assert.deepEqual(
      requests.map(({ headers }) => headers.has("X-Timeout")),
      [true, true, true, true],
    );
  },

  // Adding a listener costs time in proportion to the listeners that the signal has.
  async "20,000 calls share one listener of their AbortSignal"(given) {
    const controller = new AbortController();
    const { signal } = controller;
    const real = bucketOf(given);
    await allSucceed(200, (i) => real.put(`k${i % 50}`, i, { signal }));
    let isAsked = false;
    const silent = bucketOf(await serve(given, () => (isAsked = true)), { timeoutMs: 0 });
    const call = (i) =>
      i % 2 ? silent.get(`k${i}`, { signal }) : silent.delete(`k${i % 1000}`, { signal });
    const calls = allGive(true, 20_000, async (i) => (await errorOf(call(i))) === signal.reason);
    await until("a request has arrived", () => isAsked);
    assert.equal(getEventListeners(signal, "abort").length, 1);
    controller.abort(new Error("enough"));
    await calls;
  },
};
