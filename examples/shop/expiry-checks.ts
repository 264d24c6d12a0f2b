import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { HutchClient } from "hutch/client";
import { start } from "hutch/dev";
import { buckets } from "./buckets.ts";
import { limit } from "./limit.ts";
import { session } from "./session.ts";

test("a session lives while it is used, and ends after two idle hours", async () => {
  await using node = await start({ buckets });
  const hutch = new HutchClient({ urls: [node.url] });
  const app = new Hono().use(session(hutch)).get("/", (c) => c.text(c.var.id));
  const visit = async (id = "") =>
    (await app.request("/", { headers: { cookie: `session=${id}` } })).text();

  const id = await visit();
  for (let visits = 0; visits < 3; visits++) {
    await node.advanceClock("100m");
    assert.equal(await visit(id), id);
  }
  await node.advanceClock("121m");
  assert.notEqual(await visit(id), id);
});

test("the rate limit ends a minute after the first request", async () => {
  await using node = await start({ buckets });
  const hutch = new HutchClient({ urls: [node.url] });
  const app = new Hono().use(limit(hutch, 2)).get("/", (c) => c.text("open"));
  const incoming = { socket: { remoteAddress: "192.0.2.1" } };
  const visit = async () => (await app.request("/", {}, { incoming })).status;

  assert.deepEqual([await visit(), await visit(), await visit()], [200, 200, 429]);
  await node.advanceClock("40s");
  assert.equal(await visit(), 429);
  await node.advanceClock("21s");
  assert.equal(await visit(), 200);
});
