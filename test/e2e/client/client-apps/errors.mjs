/** An error says what failed and whether the call had an effect, and shows no secret. */
import assert from "node:assert/strict";
import { inspect } from "node:util";
import { json } from "hutch/client";
import { bucketOf, clientOf, closeServers, errorOf, recording, serve } from "./tools.mjs";

export const scenes = {
  async "options that no header can carry are a bad-request before anything is sent"(given) {
    const requests = [];
    const bucket = bucketOf(given, { fetch: recording(requests) });
    for (const options of [
      { metadata: { "a:b": "c" } },
      { metadata: { "a\nb": "c" } },
      { metadata: { a: "b\nc" } },
      { metadata: { a: "b\r\nc: d" } },
      { idempotencyKey: "日本" },
      { idempotencyKey: "Zoë" },
      { contentType: "text/\nplain" },
    ])
      for (const write of [
        () => bucket.put("k", 1, options),
        () => bucket.add(1, options),
        () => bucket.upload("k", new Blob(["1"]).stream(), options),
      ]) {
        const { code, retry } = await errorOf(write());
        assert.deepEqual(
          [options, code, retry, requests.length],
          [options, "bad-request", "no", 0],
        );
      }
  },

  async "a token with a line break is never shown"(given) {
    const secret = crypto.randomUUID();
    const text = `${secret}\n${secret}`;
    for (const url of [given.url, given.socketUrl])
      for (const token of [text, () => text]) {
        const put = async () => bucketOf({ ...given, url }, { token }).put("k", 1);
        const error = await errorOf(put());
        assert.ok(!inspect(error, { depth: 10, showHidden: true }).includes(secret), error);
        assert.equal(error.retry, "no");
      }
  },

  async "the error of a stored value that fails the schema names its bucket and key"(given) {
    await bucketOf(given).put("row-7", {});
    const refuse = () => ({ issues: [{ message: "want an id" }] });
    for (const validate of [refuse, async () => refuse()]) {
      const codec = json({ "~standard": { version: 1, validate } });
      const rows = clientOf(given).bucket(given.name, { codec });
      const errors = {
        get: await errorOf(rows.get("row-7")),
        getEntry: await errorOf(rows.getEntry("row-7")),
        update: await errorOf(rows.update("row-7", () => undefined)),
        batch: (await rows.batch([{ op: "get", key: "row-7" }]))[0].error,
        entries: (await rows.entries().next()).value.entry.error,
      };
      for (const [call, { name, message, issues }] of Object.entries(errors)) {
        assert.deepEqual([name, issues.length], ["ValueError", 1]);
        for (const part of [given.name, "row-7", "want an id"])
          assert.ok(message.includes(part), `${call}: ${message}`);
      }
    }
  },

  async "a failure before the request has left the process is certain"(given) {
    const closed = await serve(given, assert.fail);
    closeServers();
    const token = () => {
      throw new Error("The token has expired");
    };
    const buckets = {
      "a token function that throws": bucketOf(given, { token }),
      "a closed port": bucketOf(closed, { retries: 0 }),
      "a missing socket": bucketOf({ ...given, url: `${given.socketUrl}.absent` }, { retries: 0 }),
      "a failed TLS handshake": bucketOf(
        { ...given, url: given.url.replace("http", "https") },
        { retries: 0 },
      ),
    };
    for (const [cause, bucket] of Object.entries(buckets)) {
      const error = await errorOf(bucket.put("k", 1));
      assert.notEqual(
        error.retry,
        "safe-with-idempotency-key",
        `${cause}: ${inspect(error.cause)}`,
      );
    }
  },
};
