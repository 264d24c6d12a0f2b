/** The examples of applications, on a whole node in this process. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Hono } from "hono";
import worker from "../../examples/edge-worker.ts";
import { filmsApp } from "../../examples/films.ts";
import { cartsApp } from "../../examples/hono-carts.ts";
import { avatar } from "../../examples/shop/avatar.ts";
import { hutchDriver } from "../../examples/unstorage-driver.ts";
import { env, KvNamespace } from "../../examples/workers-kv.ts";
import { HutchClient, text } from "../../src/client/index.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "./local-node.ts";

let node: LocalNode;
let client: HutchClient;
beforeAll(async () => {
  node = await startVirtualNode();
  client = new HutchClient({ urls: [NODE_URL], fetch: node.send });
});
afterAll(() => node.close());

test("hono-carts: items are added, and the session travels in a cookie", async () => {
  const app = cartsApp(client);
  const added = await app.request("/carts/7/items", { method: "POST", body: "apple" });
  expect([added.status, await added.json()]).toEqual([201, { items: ["apple"] }]);
  const cookie = added.headers.get("set-cookie")!.split(";")[0]!;
  expect(cookie.length).toBeGreaterThan("hutch=new".length);
  const more = { method: "POST", body: "pear", headers: { cookie } };
  expect(await (await app.request("/carts/7/items", more)).json()).toEqual({
    items: ["apple", "pear"],
  });
  expect(await (await app.request("/carts/8")).json()).toEqual({ items: [] });
  const foreign = await app.request("/carts/7", { headers: { cookie: "hutch=garbage" } });
  expect([foreign.status, await foreign.json()]).toEqual([200, { items: ["apple", "pear"] }]);
  expect(foreign.headers.get("set-cookie")).not.toContain("garbage");
});

test("edge-worker: visits are counted", async () => {
  const environment = { HUTCH_URL: NODE_URL, nodes: { fetch: node.send } };
  const visit = () => worker.fetch(new Request("https://example.org/about"), environment);
  await Promise.all(Array.from({ length: 100 }, visit));
  expect(await (await visit()).text()).toBe("/about was visited 101 times\n");
});

test("films: there and back, whole and in parts", async () => {
  const app = filmsApp(client);
  const film = "0123456789";
  const type = { "Content-Type": "video/webm" };
  const put = await app.request("/films/zoo", { method: "PUT", body: film, headers: type });
  expect(put.status).toBe(204);
  const whole = await app.request("/films/zoo");
  expect([whole.status, whole.headers.get("content-type"), await whole.text()]).toEqual([
    200,
    "video/webm",
    film,
  ]);
  for (const [range, text, place] of [
    ["bytes=0-", film, "bytes 0-9/10"],
    ["bytes=7-99", "789", "bytes 7-9/10"],
    ["bytes=2-3", "23", "bytes 2-3/10"],
  ] as const) {
    const part = await app.request("/films/zoo", { headers: { range } });
    expect([part.status, part.headers.get("content-range")]).toEqual([206, place]);
    expect(await part.text()).toBe(text);
  }
  expect((await app.request("/films/zoo", { headers: { range: "bytes=10-" } })).status).toBe(416);
  expect((await app.request("/films/none")).status).toBe(404);
});

test("films and avatars: a HEAD leaves no download open", async () => {
  let openCount = 0;
  const fetch = async () => {
    openCount++;
    const headers = { "X-Node": "n1", "Content-Type": "image/png", "Content-Range": "bytes 0-8/9" };
    const body = new ReadableStream({ cancel: () => void openCount-- });
    return new Response(body, { status: 206, headers });
  };
  const hutch = new HutchClient({ urls: [NODE_URL], fetch });
  const app = new Hono<{ Variables: { id: string } }>()
    .use((c, next) => (c.set("id", "ann"), next()))
    .route("/avatar", avatar(hutch))
    .route("/", filmsApp(hutch));
  for (const path of ["/films/zoo", "/avatar"]) {
    const { status, headers } = await app.request(path, { method: "HEAD" });
    expect([status, headers.get("Content-Type"), openCount]).toEqual([200, "image/png", 0]);
  }
});

test("workers-kv: a namespace for `env.KV`", async () => {
  expect(env.KV).toBeInstanceOf(KvNamespace);
  const kv = new KvNamespace(client, "kv");
  await kv.put("a", "1");
  expect(await kv.get("a")).toBe("1");
});

test("unstorage-driver: the calls of a driver", async () => {
  const driver = hutchDriver({ client, bucket: "storage" });
  await driver.setItem("users:1", "Ada");
  await driver.setItem("users:2", "Grace", { ttl: 60 });
  await driver.setItem("other", "x");
  expect([await driver.getItem("users:1"), await driver.getItem("none")]).toEqual(["Ada", null]);
  expect([await driver.hasItem("other"), await driver.hasItem("none")]).toEqual([true, false]);
  expect(await driver.getKeys("users:")).toEqual(["users:1", "users:2"]);
  // As this example has stored them from the beginning.
  expect(await client.bucket("storage", { codec: text() }).get("users:1")).toBe("Ada");
  await driver.removeItem("other");
  await driver.clear("users:");
  expect(await driver.getKeys()).toEqual([]);
});
