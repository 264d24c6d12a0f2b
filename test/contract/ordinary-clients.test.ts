/** What a plain HTTP library sends by default, or copies from a response, works. */
// Needs real time.
import { expect, test } from "bun:test";
import { contractNode } from "./client.ts";

const { call, json } = contractNode();

test.each([
  ["text/plain;charset=UTF-8", "application/json", 200],
  ["application/octet-stream", "application/json", 200],
  ["text/plain", "image/png", 200],
  ["application/json", "text/*", 200],
  ["application/ld+json", "text/*", 200],
  ["application/json", "text/*, application/json;q=0", 406],
  ["application/json", "image/png", 406],
  ["image/png", "text/*", 406],
])("a value of %s with Accept: %s is %d", async (type, accept, status) => {
  await call("PUT", "/v1/kv/types/a", { headers: { "Content-Type": type }, body: "{}" });
  const answer = await call("GET", "/v1/kv/types/a", { headers: { Accept: accept } });
  expect(answer.status).toBe(status);
  if (status === 200)
    expect([answer.headers.get("Content-Type"), answer.text]).toEqual([type, "{}"]);
});

test.each([{}, { strong: true }, { cache: { bytesMax: "4MiB" } }])(
  "If-Match takes the `etag` of HTTP 412 in a bucket with %j",
  async (properties) => {
    const bucket = `etag-${Object.keys(properties).join()}a`;
    expect((await json("PUT", `/v1/buckets/${bucket}`, properties)).status).toBe(200);
    const put = (headers) => call("PUT", `/v1/kv/${bucket}/a`, { headers, body: "1" });
    const first = await put({});
    const { etag } = (await put({ "If-None-Match": "*" })).json;
    expect(`"${etag}"`).toBe(first.headers.get("ETag"));
    expect((await put({ "If-Match": etag })).status).toBe(204);
    const stale = await put({ "If-Match": etag });
    expect(stale.status).toBe(412);
    const ops = [{ op: "delete", bucket, key: "a", ifMatch: stale.json.etag }];
    expect((await json("POST", "/v1/batch", { ops })).json.results[0].status).toBe(204);
  },
);
