/** Batches of HTTP requests: each item is treated as a request of its own. */
// Needs real time.
import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { BATCH_TYPE, decodeGroup, encodeGroup } from "../../src/base/encoding/batch-groups.ts";
import { utf8 } from "../../src/base/bytes.ts";
import { Access } from "../../src/http/gate/access.ts";
import { TokenTable } from "../../src/http/tokens/token-table.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { type Fixture, fixture, problemOf } from "./fixture.ts";

const sha256 = (text: string) => createHash("sha256").update(text).digest();

/** An item is `method path`, with further members of its head. A PUT has the body "v". */
function post({ send }: Fixture, items: (string | [string, object])[], headers = {}) {
  const heads = items.map((item) => {
    const [line, more] = typeof item === "string" ? [item] : item;
    const [method, path] = line.split(" ");
    return { method, path, headers: {}, bytes: Number(method === "PUT"), ...more };
  });
  const body = encodeGroup({ heads, bodies: heads.map(({ bytes }) => utf8("v".repeat(bytes))) });
  return send("POST /v1/batch", body, { "Content-Type": BATCH_TYPE, ...headers });
}

async function statusesOf(response: Promise<Response>): Promise<number[]> {
  const { heads, rest } = decodeGroup(await (await response).bytes())!;
  expect(rest).toHaveLength(0);
  return heads.toSorted((a, b) => a.index - b.index).map(({ status }) => status);
}

async function guarded(token: object) {
  const clock = new TurnClock();
  const entry = { id: "a", sha256: sha256("secret").toString("hex"), ...token };
  return fixture({ clock, access: new Access(new TokenTable([entry]), sha256, clock) });
}
const BEARER = { Authorization: "Bearer secret" };

test("an item that fails stops only those that wait for it", async () => {
  const after = { after: "success" };
  const items = [
    "PUT /v1/kv/b/k",
    ["PUT /v1/kv/b/k", { ...after, headers: { "X-TTL": "soon" } }],
    ["PUT /v1/kv/b/k", after],
    ["DELETE /v1/kv/b/k", after],
    "GET /v1/kv/b/absent",
    "GET /v1/kv/B!/k",
  ];
  expect(await statusesOf(post(await fixture(), items))).toEqual([204, 400, 0, 0, 404, 400]);
});

test("an item that is not about one key, or sets a header of the connection, is not run", async () => {
  const made = await fixture();
  const items = [
    ...["GET /v1/cluster", "GET /v1/kv/b", "POST /v1/batch", "GET /v1/kv/b/k?explain=1"],
    ...["GET /v1/kv/b/../../cluster", "GET /v1/kv/b/%2e%2e/%2E%2e/cluster", "GET @other/v1/kv/b/k"],
    ...["Authorization", "content-LENGTH", "Host", "a b"].map((name) => [
      "PUT /v1/kv/b/k",
      { headers: { [name]: "1" } },
    ]),
    ["GET /v1/kv/b/k", { bytes: 1 }],
  ];
  expect(await statusesOf(post(made, items))).toEqual(items.map(() => 0));
  expect(made.spy.writeCount).toBe(0);
});

test("a malformed or oversized batch runs nothing", async () => {
  const made = await fixture();
  const put = '{"method":"PUT","path":"/v1/kv/b/k","headers":{},"bytes":1}';
  for (const body of [
    "",
    "{}\n",
    `[${put}]\n`,
    `[${put}]\nvv`,
    `[${put},null]\nv`,
    `[${put},{"bytes":0}]\nv`,
  ])
    await problemOf(
      await made.send("POST /v1/batch", body, { "Content-Type": BATCH_TYPE }),
      400,
      "bad-request",
    );
  await problemOf(await post(made, Array(65).fill("PUT /v1/kv/b/k")), 400, "bad-request");
  await problemOf(
    await post(made, [["PUT /v1/kv/b/k", { bytes: 300_000 }]]),
    413,
    "value-too-large",
  );
  await problemOf(
    await post(made, ["PUT /v1/kv/b/k"], { Origin: "http://other" }),
    403,
    "forbidden",
  );
  expect(made.spy.writeCount).toBe(0);
});

test("each item needs its role and its scope, and counts against the token's rate", async () => {
  const items = [
    "GET /v1/kv/b/a1",
    "GET /v1/kv/b/z",
    "GET /v1/kv/c/a1",
    "PUT /v1/kv/b/a1",
    "POST /v1/touch/b/a1",
  ];
  const reader = await guarded({ roles: ["read"], scopes: [{ bucket: "b", prefix: "a" }] });
  await problemOf(await post(reader, items), 401, "unauthenticated");
  expect(await statusesOf(post(reader, items, BEARER))).toEqual([404, 403, 403, 403, 403]);
  const limited = await guarded({ roles: ["read"], requestsPerSecond: 2 });
  expect(await statusesOf(post(limited, Array(4).fill(items[0]), BEARER))).toEqual([
    404, 404, 429, 429,
  ]);
  await problemOf(await post(limited, ["GET /v1/cluster"], BEARER), 429, "rate-limited");
});

test("a slow item holds up the others for 5 ms", async () => {
  const made = await fixture();
  const gate = Promise.withResolvers<void>();
  made.spy.writeGate = gate.promise;
  const responding = post(made, ["PUT /v1/kv/b/k", "GET /v1/kv/b/absent"]);
  await Bun.sleep(1);
  made.clock.advance(5);
  const reader = (await responding).body!.getReader();
  const next = async () => decodeGroup((await reader.read()).value)!.heads;
  expect(await next()).toMatchObject([{ index: 1, status: 404 }]);
  gate.resolve();
  expect(await next()).toMatchObject([{ index: 0, status: 204 }]);
  expect((await reader.read()).done).toBe(true);
});

test("writes that wait for each other begin for a quarter of the batch's timeout", async () => {
  const made = await fixture();
  const gate = Promise.withResolvers<void>();
  made.spy.writeGate = gate.promise;
  const items = ["PUT /v1/kv/b/k", ["PUT /v1/kv/b/k", { after: "success" }]];
  const responding = post(made, items, { "X-Timeout": "400ms" });
  await Bun.sleep(1);
  made.clock.advance(100);
  gate.resolve();
  expect(await statusesOf(responding)).toEqual([204, 0]);
});

test("an item without a level of its own has that of the batch", async () => {
  const items = ["GET /v1/kv/b/k", ["GET /v1/kv/b/k", { headers: { "X-Consistency": "ONE" } }]];
  const responding = post(await fixture(), items, { "X-Consistency": "NONSENSE" });
  expect(await statusesOf(responding)).toEqual([400, 404]);
});
