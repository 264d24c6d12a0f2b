/** Requests that name their node: what is passed on, for whom, and how events come back. */
import { createHash } from "node:crypto";
import { expect, test } from "bun:test";
import type { OtherNodesApi } from "../../../src/http/api/admin-api.ts";
import { Access } from "../../../src/http/gate/access.ts";
import { TokenTable } from "../../../src/http/tokens/token-table.ts";
import type { PassedAnswer, PassedRequest } from "../../../src/administration/reports.ts";
import { TurnClock } from "../../support/fakes/turn-clock.ts";
import { fixture, jsonOf, problemOf } from "../fixture.ts";

/** A node that passes everything on to another one, whose requests are kept. */
async function pair(options: Parameters<typeof fixture>[0] = {}) {
  let answer: (request: PassedRequest) => Promise<PassedAnswer>;
  const passed: PassedRequest[] = [];
  const far = await fixture({
    others: { pass: () => Promise.reject(), onPassed: (given) => void (answer = given) },
  });
  const others: OtherNodesApi = {
    onPassed: () => undefined,
    pass(_, request) {
      passed.push(request);
      return answer(request);
    },
  };
  return { near: await fixture({ others, ...options }), far, passed };
}

test("method, body and answer travel as they are; what is about no single node stays", async () => {
  const { near, passed } = await pair();
  const taken = await near.send("POST /v1/admin/snapshot?node=n2", '{"name":"monday"}');
  expect(taken.headers.get("location")).toStartWith("/v1/admin/jobs/");
  expect(await jsonOf(taken)).toMatchObject({ name: "monday" });
  await problemOf(
    await near.send("DELETE /v1/admin/snapshots/tuesday", null, { "X-Node": "n2" }),
    404,
    "no-such-snapshot",
  );
  const head = await near.send("HEAD /v1/admin/storage?node=n2");
  expect([head.status, await head.text()]).toEqual([200, ""]);
  expect(Number(head.headers.get("content-length"))).toBeGreaterThan(2);
  const live = await near.send("HEAD /v1/admin/live?node=n2");
  expect([live.status, live.headers.get("content-type"), await live.text()]).toEqual([
    200,
    "text/event-stream",
    "",
  ]);
  expect(passed.map(({ method }) => method)).toEqual(["POST", "DELETE", "HEAD", "HEAD"]);
  expect(await jsonOf(await near.send("GET /v1/admin/storage?node=n1"))).toBeObject();
  expect((await near.send("PUT /v1/kv/demo/a?node=n2", "1")).status).toBe(204);
  expect(passed).toHaveLength(4);
});

test("a node alone has nobody to pass a request on to", async () => {
  await problemOf(
    await (await fixture()).send("GET /v1/admin/storage?node=n2"),
    400,
    "bad-request",
  );
});

test("nothing else can be asked of another node, whatever it is sent", async () => {
  let answer: ((request: PassedRequest) => Promise<PassedAnswer>) | undefined;
  const { spy } = await fixture({
    others: { pass: () => Promise.reject(), onPassed: (given) => void (answer = given) },
  });
  const body = new TextEncoder().encode("1");
  for (const target of ["/v1/kv/demo/a", "/v1/nothing", ""])
    expect(await answer!({ method: "PUT", target, headers: [], body })).toMatchObject({
      status: 501,
    });
  expect(spy.writeCount).toBe(0);
});

test("a token counts where the client comes in; one for some places only is not passed on", async () => {
  const sha256 = (text: string) => createHash("sha256").update(text).digest();
  const entry = (id: string, more: object) => ({ id, sha256: sha256(id).toString("hex"), ...more });
  const table = new TokenTable([
    entry("boss", { roles: ["admin"] }),
    entry("reader", { roles: ["read"] }),
    entry("guest", { roles: ["read"], scopes: [{ bucket: "demo" }] }),
  ] as never);
  const { near, passed } = await pair({
    access: new Access(table, sha256, new TurnClock()),
  });
  const get = (path: string, token: string) =>
    near.send(`GET ${path}?node=n2`, null, { Authorization: `Bearer ${token}` });
  await problemOf(await get("/v1/admin/storage", "nobody"), 401, "unauthenticated");
  await problemOf(await get("/v1/admin/storage", "reader"), 403, "forbidden");
  await problemOf(await get("/v1/buckets", "guest"), 403, "forbidden");
  expect(passed).toHaveLength(0);
  expect((await get("/v1/admin/storage", "boss")).status).toBe(200);
  expect((await get("/v1/buckets", "reader")).status).toBe(200);
});

test("events are asked for one by one while somebody listens, each of a whole second, and end with their node", async () => {
  const { near, far, passed } = await pair();
  /** Seconds pass there until the answer is here. */
  const later = async <Value>(answer: Promise<Value>): Promise<Value> => {
    let isHere = false;
    void answer.finally(() => (isHere = true));
    for (let seconds = 0; !isHere && seconds < 10; seconds++) {
      far.clock.advance(1000);
      for (let turn = 0; turn < 50; turn++) await Promise.resolve();
    }
    return answer;
  };
  const response = await later(near.send("GET /v1/admin/live?node=n2"));
  expect(response.headers.get("content-type")).toBe("text/event-stream");
  const reader = response.body!.getReader();
  for (let count = 0; count < 3; count++) {
    const { value } = await later(reader.read());
    expect(new TextDecoder().decode(value)).toMatch(/^event: sample\ndata: .*\n\n$/);
  }
  far.admin.readiness = () => ({ isReady: false, checks: { lifecycle: "draining" } });
  // One may be on its way.
  while (!(await later(reader.read())).done);
  const before = passed.length;
  await later(Promise.resolve());
  expect(passed).toHaveLength(before);
});
