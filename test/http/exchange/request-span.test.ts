/** What a trace tells of a request, by OpenTelemetry's conventions for HTTP servers: each request has one span, and only what is the server's fault is an error. */
import { expect, test } from "bun:test";
import { HutchError } from "../../../src/base/errors.ts";
import { SpanBook } from "../../support/span-book.ts";
import { fixture } from "../fixture.ts";

const KEY = "/v1/kv/{bucket}/{key}";
const KEY64 = "/v1/kv64/{bucket}/{key}";
const BUCKET = "/v1/kv/{bucket}";

/** line, headers, span without its method, status, error, problem */
const REQUESTS = [
  ["PUT /v1/kv/b/secret", {}, KEY, 204],
  ["GET /v1/kv/b/secret", {}, KEY, 200],
  ["HEAD /v1/kv/b/secret", {}, KEY, 200],
  ["GET /v1/kv/b/secret?explain=1", {}, KEY, 200],
  ["GET /v1/kv/b/other-secret", {}, KEY, 404, "key-not-found"],
  ["PUT /v1/kv/b/secret", { "If-None-Match": "*" }, KEY, 412, "precondition-failed"],
  ["PUT /v1/kv/b/secret", { "X-TTL": "soon" }, KEY, 400, "bad-ttl"],
  ["GET /v1/kv/b", { Accept: "image/png" }, BUCKET, 406, "not-acceptable"],
  ["DELETE /v1/kv/b/secret", {}, KEY, 204],
  ["PUT /v1/kv64/b/c2VjcmV0", {}, KEY64, 204],
  ["GET /v1/kv64/b/c2VjcmV0", {}, KEY64, 200],
  ["POST /v1/kv/b", {}, BUCKET, 201],
  ["GET /v1/kv/b?prefix=secret", {}, BUCKET, 200],
  ["OPTIONS /v1/kv/b/secret", {}, "", 405, "method-not-allowed"],
  ["GET /v1/secret", {}, "", 404, "no-such-route"],
  ["PROPFIND /v1/kv/b/secret", {}, "", 405, "method-not-allowed"],
] as const;

test("each request has one span with its route and status; what the client asked wrongly is no error", async () => {
  const tracer = new SpanBook();
  const { send } = await fixture({ tracer });
  for (const [line, headers, route, status, problem] of REQUESTS) {
    tracer.spans.length = 0;
    const [method] = line.split(" ");
    const response = await send(line, method === "PUT" || method === "POST" ? "v" : null, headers);
    expect([line, response.status]).toEqual([line, status]);
    expect([line, tracer.spans.length]).toEqual([line, 1]);
    const [span] = tracer.spans;
    const known = method === "PROPFIND" ? "HTTP" : method;
    expect(span!.name).toBe(`${known} ${route}`.trim());
    expect(span!.error).toBeUndefined();
    expect(span!.attributes).toMatchObject({
      "http.request.method": method === "PROPFIND" ? "_OTHER" : method,
      "http.response.status_code": status,
      "url.scheme": "http",
    });
    expect(span!.attributes["http.route"]).toBe(route || undefined);
    const path = {
      [KEY]: "/v1/kv/b/REDACTED",
      [KEY64]: "/v1/kv64/b/REDACTED",
      [BUCKET]: "/v1/kv/b",
    };
    expect(span!.attributes["url.path"]).toBe(path[route] ?? "/REDACTED");
    expect(span!.attributes["hutch.problem.code"]).toBe(problem);
    expect(span!.attributes["error.type"]).toBeUndefined();
    expect(JSON.stringify(span)).not.toMatch(/secret|c2VjcmV0/);
  }
});

test.each([
  ["unavailable", 503],
  ["write-indeterminate", 504],
  ["data-corrupt", 500],
])("%s is an error of the server", async (code, status) => {
  const tracer = new SpanBook();
  const { send, spy } = await fixture({ tracer });
  spy.failure = new HutchError(code, "it failed");
  for (const line of ["PUT /v1/kv/b/k", "GET /v1/kv/b/k", "GET /v1/kv/b", "POST /v1/kv/b"]) {
    tracer.spans.length = 0;
    await send(line, line.startsWith("P") ? "v" : null);
    expect(tracer.spans).toMatchObject([
      { error: code, attributes: { "error.type": code, "http.response.status_code": status } },
    ]);
  }
});
