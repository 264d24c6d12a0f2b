/**
 * Each recipe that reads and then writes, as its page has it: two callers, of which neither writes before both have read,
 * on a new, a deleted, an expired and a live key.
 */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Hono } from "hono";
import { add } from "../../examples/compare-and-swap.ts";
import { cartsApp } from "../../examples/hono-carts.ts";
import { buckets } from "../../examples/shop/buckets.ts";
import { cart } from "../../examples/shop/cart.ts";
import { findUser, setEmail } from "../../examples/shop/email.ts";
import { name } from "../../examples/shop/name.ts";
import { orders } from "../../examples/shop/orders.ts";
import { session } from "../../examples/shop/session.ts";
import { HutchClient, SiblingsError } from "../../src/client/index.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ClusterProcess, hutch } from "../harness/node-process.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { required } from "../harness/prerequisites.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";

const KINDS = { ordinary: {}, strong: { strong: true }, cache: { cache: { bytesMax: "1MiB" } } };
const STATES = ["new", "deleted", "expired", "live"];
const CALLERS = ["ann", "bob"];

const directory = mkdtempSync(join(tmpdir(), "hutch-concurrent-recipes-"));
let cluster: ClusterProcess;
let client: HutchClient;

beforeAll(async () => {
  cluster = await ClusterProcess.start(3, directory, { args: ["--partitions", "16"] });
  await untilAllUp(cluster);
  client = new HutchClient({ urls: cluster.urls });
  await client.ensure({ ...buckets, ...KINDS });
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** Runs a caller through each of two nodes. No write passes until each caller has sent one, or has ended. */
async function race(call) {
  const gates = CALLERS.map(() => Promise.withResolvers());
  const callers = CALLERS.map(async (who, index) => {
    await using proxy = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const { method, headers } = request;
        const { pathname, search } = new URL(request.url);
        const body = method === "GET" ? undefined : await request.bytes();
        if (method !== "GET" && !pathname.startsWith("/v1/touch")) {
          gates[index].resolve();
          await Promise.all(gates.map(({ promise }) => promise));
        }
        headers.delete("Host");
        return fetch(cluster.url(index) + pathname + search, { method, headers, body });
      },
    });
    const url = proxy.url.origin;
    const own = new HutchClient({ urls: [url], routing: "any", coalesce: false });
    return await call({ who, index, url, own }).finally(gates[index].resolve);
  });
  return Promise.all(callers);
}

/** Brings a key into each state, and checks it. A live key has `value`, and an hour to live. */
async function inEachState(bucket, value, check, keyOf = newKey) {
  const inState = async (state) => {
    const [handle, key] = [client.bucket(bucket), keyOf()];
    const ttl = state === "expired" ? 1 : "1h";
    if (state !== "new") await handle.put(key, value, { ttl });
    if (state === "deleted") await handle.delete(key);
    if (state === "expired")
      await until(
        "the key expires",
        () => handle.has(key),
        (has) => !has,
      );
    const isLive = state === "live";
    const { expiresAt } = await client.bucket(bucket).getEntry(key);
    expect(expiresAt !== undefined).toBe(isLive);
    return { key, state, isLive, expiresAt, old: isLive ? [value].flat() : [] };
  };
  // One at a time, because eight programs that start together starve the nodes of a small machine.
  for (const prepared of await Promise.all(STATES.map(inState)))
    await check(prepared).catch((error) => {
      error.message = `On the ${prepared.state} key: ${error.message}`;
      throw error;
    });
}

const newKey = () =>
  String.fromCharCode(
    ...crypto.getRandomValues(new Uint8Array(16)).map((byte) => 97 + (byte % 26)),
  );

/** The live values of a key, and their different expiries. */
async function stored(bucket, key) {
  const entry = await client.bucket(bucket).getEntry(key);
  const live = (entry.siblings ?? [entry]).filter(({ value }) => value !== undefined);
  return {
    values: live.map(({ value }) => value),
    expiries: [...new Set(live.map(({ expiresAt }) => expiresAt))],
  };
}
const unionOf = (lists) => [...new Set(lists.flat())].sort();

/** Runs the block of a page that has `mark`, with some texts replaced, and returns the expression `result`. */
function runBlock(page, mark, { own, replacing = {}, result = "undefined", upTo }) {
  const blocks = blocksOf(pageText(`docs/${page}`)).map(({ lines }) => lines.join("\n"));
  let code = blocks.find((block) => block.includes(mark));
  for (const text of [...Object.keys(replacing), upTo ?? ""]) expect(code).toContain(text);
  if (upTo !== undefined) code = code.slice(0, code.indexOf(upTo));
  for (const [text, other] of Object.entries(replacing)) code = code.replaceAll(text, other);
  code = code.replaceAll(/^(import|const client =) .*$/gm, "");
  const source = `async function block(client, SiblingsError, console) {${code}\nreturn ${result};}`;
  const block = new Function(
    `${new Bun.Transpiler({ loader: "ts" }).transformSync(source)}; return block;`,
  )();
  return block(own, SiblingsError, { log() {} });
}

test("examples/compare-and-swap.ts", () =>
  inEachState("strong", 10, async ({ key, isLive, expiresAt }) => {
    await race(({ url }) => add(`${url}/v1/kv/strong/${key}`, 1));
    expect(await stored("strong", key)).toEqual({
      values: [isLive ? 12 : 2],
      expiries: [expiresAt],
    });
  }));

test("consistency.md: compare-and-swap with update", () =>
  inEachState("names", 10, async ({ key, isLive, expiresAt }) => {
    const replacing = { 'await stock.put("tickets", 2);': "", tickets: key };
    const block = { replacing, upTo: "await Promise.all", result: "buy()" };
    const bought = await race(({ own }) =>
      runBlock("consistency.md", "const buy", { own, ...block }),
    );
    expect(bought.map(({ value }) => value).sort()).toEqual(isLive ? [8, 9] : [0, 0]);
    expect(await stored("names", key)).toEqual({ values: [isLive ? 8 : 0], expiries: [expiresAt] });
  }));

/** `claim` returns whether its caller has got the name. */
const claimsOneName = (claim) =>
  inEachState("names", "old", async ({ key, isLive }) => {
    const results = await race((caller) => claim(caller, key));
    const winners = CALLERS.filter((_, index) => results[index]);
    expect(winners).toHaveLength(isLive ? 0 : 1);
    expect((await stored("names", key)).values).toEqual(isLive ? ["old"] : winners);
  });

test("consistency.md: a lock", () =>
  inEachState("names", "old", async ({ key, isLive }) => {
    const block = { replacing: { "nightly-report": key }, upTo: "if (lease ===", result: "lease" };
    const bothHaveTried = CALLERS.map(() => Promise.withResolvers());
    const held = await race(async ({ own, index }) => {
      await using lease = await runBlock("consistency.md", ".lease(", { own, ...block }).finally(
        bothHaveTried[index].resolve,
      );
      await Promise.all(bothHaveTried.map(({ promise }) => promise));
      return lease !== undefined;
    });
    expect(held.sort()).toEqual([false, !isLive]);
    expect((await stored("names", key)).values).toEqual(isLive ? ["old"] : []);
  }));

/** It loads the recipe anew for each line of its input. Importing `requests` takes far longer than a call. */
const PYTHON_CALLER = `
import importlib, os, sys, carts
for line in sys.stdin:
    os.environ["HUTCH_URL"], *arguments = line.split()
    importlib.reload(carts).add_to_cart(*arguments)
    print(end=".", flush=True)`;

function startPython() {
  const child = Bun.spawn([required("python3-requests"), "-B", "-c", PYTHON_CALLER], {
    cwd: join(ROOT, "examples/python"),
    stdio: ["pipe", "pipe", "pipe"],
    env: { ...process.env, no_proxy: "127.0.0.1" },
  });
  const printed = child.stdout.getReader();
  return {
    async add(url, bucket, key, item) {
      await child.stdin.write(`${url} ${bucket} ${key} ${item}\n`);
      await child.stdin.flush();
      if ((await printed.read()).done) throw new Error("Python has ended");
    },
    async [Symbol.asyncDispose]() {
      await child.stdin.end();
      expect([await child.stderr.text(), await child.exited]).toEqual(["", 0]);
    },
  };
}

for (const kind of Object.keys(KINDS))
  testUnless(lacking("python3-requests"))(`carts.py: read, merge and write, ${kind}`, async () => {
    await using ann = startPython();
    await using bob = startPython();
    await inEachState(kind, ["old"], async ({ key, old, isLive, expiresAt }) => {
      await race(({ url, who }) => ({ ann, bob })[who].add(url, kind, key, who));
      const raced = await stored(kind, key);
      expect(unionOf(raced.values)).toEqual([...CALLERS, ...old]);
      expect(raced.expiries).not.toContain(undefined);
      if (isLive) expect(raced.expiries).toEqual([expiresAt]);
      await ann.add(cluster.url(2), kind, key, "cy");
      expect(await stored(kind, key)).toEqual({
        values: [[...CALLERS, "cy", ...old]],
        expiries: [raced.expiries.sort().at(-1)],
      });
    });
  });

testUnless(lacking("python3-requests"))(
  "carts.py: a cart that expires between the read and the write",
  async () => {
    const [carts, key] = [client.bucket("ordinary"), newKey()];
    const statuses = [];
    let isFirst = true;
    await using slow = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const { method, headers } = request;
        if (isFirst) await carts.put(key, ["old"], { ttl: 2 });
        isFirst = false;
        const body = method === "GET" ? undefined : await request.bytes();
        if (body)
          await until(
            "the cart expires",
            () => carts.has(key),
            (has) => !has,
          );
        headers.delete("Host");
        const response = await fetch(cluster.key(0, "ordinary", key), { method, headers, body });
        statuses.push(response.status);
        return response;
      },
    });
    await using python = startPython();
    await python.add(slow.url.origin, "ordinary", key, "ann");
    expect(statuses).toEqual([200, 400, 404, 204]);
    expect(await stored("ordinary", key)).toEqual({
      values: [["ann"]],
      expiries: [expect.any(String)],
    });
  },
);

test.each(Object.keys(KINDS))("clients.md: update, %s", (kind) =>
  inEachState(kind, ["old"], async ({ key, old, expiresAt }) => {
    await race(({ own, who }) => {
      const replacing = { '"tags"': `"${kind}"`, '"home"': `"${key}"`, '"new"': `"${who}"` };
      return runBlock("clients.md", "tags.update", { own, replacing });
    });
    const { values, expiries } = await stored(kind, key);
    expect([unionOf(values), expiries]).toEqual([[...CALLERS, ...old], [expiresAt]]);
  }),
);

test("reference/client.md: siblings", () =>
  inEachState("notes", "old", async ({ key, state, isLive, expiresAt }) => {
    const notes = client.bucket("notes");
    // A new key has no context with which to make siblings.
    if (state === "new") await notes.put(key, "first");
    const { context } = await notes.getEntry(key);
    for (const who of CALLERS) await notes.put(key, who, { context, ttl: "keep" });
    const replacing = { '"2"': `"${key}"` };
    await race(({ own }) => runBlock("reference/client.md", "error.siblings", { own, replacing }));
    expect(await stored("notes", key)).toEqual({
      values: ["bob\nann"],
      expiries: [isLive ? expiresAt : undefined],
    });
  }));

test("reference/client.md: a web form", () =>
  inEachState("notes", "old", async ({ key, expiresAt }) => {
    const block = { upTo: "const form", result: "{ openForm, saveForm }" };
    const formsOf = (own) =>
      runBlock("reference/client.md", "function openForm", { own, ...block });
    await race(async ({ own, who }) => {
      const form = await (await formsOf(own)).openForm(key);
      await (await formsOf(own)).saveForm(key, { ...form, text: who });
    });
    const { text } = await (await formsOf(client)).openForm(key);
    expect(text.split("\n").sort()).toEqual(CALLERS);
    expect((await stored("notes", key)).expiries).toEqual([expiresAt]);
  }));

test.each(Object.keys(KINDS))("clients.md: getOrSet, %s", (kind) =>
  inEachState(kind, "old", async ({ key, isLive }) => {
    const shown = await race(({ own, who }) => {
      const replacing = {
        '"pages"': `"${kind}"`,
        "/about": key,
        "<h1>About</h1>": who,
        "console.log": "return ",
      };
      return runBlock("clients.md", "pages.getOrSet", { own, replacing });
    });
    const { values, expiries } = await stored(kind, key);
    expect(shown).toEqual([...values, ...values]);
    expect(isLive ? ["old"] : CALLERS).toContain(values[0]);
    expect(expiries).toEqual([expect.any(String)]);
  }),
);

test("examples/hono-carts.ts", () =>
  inEachState("cart", { items: ["old"] }, async ({ key, isLive, expiresAt }) => {
    const add = async ({ own, who }) =>
      (await cartsApp(own).request(`/carts/${key}/items`, { method: "POST", body: who })).status;
    expect(await race(add)).toEqual([201, 201]);
    const { items } = await (await cartsApp(client).request(`/carts/${key}`)).json();
    expect(items).toEqual(isLive ? [...CALLERS, "old"] : CALLERS);
    expect((await stored("cart", key)).expiries).toEqual([expiresAt]);
  }));

/** Routes of the shop for the visitor `id`. */
const visiting = (id, routes) =>
  new Hono().use((c, next) => (c.set("id", id), c.set("session", {}), next())).route("/", routes);

test("the shop: a unique name", () =>
  claimsOneName(async ({ own, who }, body) => {
    const { status } = await visiting(who, name(own)).request("/", { method: "PUT", body });
    expect([204, 409]).toContain(status);
    return status === 204;
  }));

test("the shop: a session keeps the last write, and an absent one does not return", () =>
  inEachState(
    "sessions",
    { name: "old" },
    async ({ key, isLive }) => {
      const ids = await race(async ({ own, who }) => {
        const app = new Hono()
          .use(session(own))
          .get("/", (c) => ((c.var.session.name = who), c.text(c.var.id)));
        return (await app.request("/", { headers: { cookie: `session=${key}` } })).text();
      });
      const names = await Promise.all(
        ids.map(async (id) => (await client.bucket("sessions").get(id)).name),
      );
      expect(ids.map((id) => id === key)).toEqual([isLive, isLive]);
      if (isLive) expect(CALLERS).toContain(names[0]);
      else expect(names).toEqual(CALLERS);
      expect((await stored("sessions", key)).expiries).toEqual(isLive ? [expect.any(String)] : []);
    },
    () => crypto.randomUUID(),
  ));

test("the shop: an item that is added during an order stays in the cart", async () => {
  const carts = client.bucket("carts");
  const inState = async (state) => {
    const id = newKey();
    if (state !== "new")
      await carts.patch(id, { increment: { tea: 1 } }, { ttl: state === "expired" ? 1 : "1h" });
    if (state === "deleted") await carts.delete(id);
    if (state === "expired")
      await until(
        "the cart expires",
        () => carts.has(id),
        (has) => !has,
      );
    const statuses = await race(async ({ own, index }) => {
      const [routes, path] = index === 0 ? [orders(own), "/"] : [cart(own), "/milk"];
      return (await visiting(id, routes).request(path, { method: "POST" })).status;
    });
    const shown = async (routes) => (await visiting(id, routes).request("/")).json();
    const ordered = (await shown(orders(client))).map(({ items }) => items);
    return [statuses, ordered, await shown(cart(client))];
  };
  const empty = [[409, 204], [], { milk: 1 }];
  expect(await Promise.all(STATES.map(inState))).toEqual([
    empty,
    empty,
    empty,
    [[204, 204], [{ tea: 1 }], { milk: 1 }],
  ]);
});

test("the shop: a checkout subtracts what it has ordered, and a second click orders nothing", async () => {
  const id = newKey();
  await client.bucket("carts").patch(id, { increment: { tea: 3 } });
  const ask = (routes, path, method) => visiting(id, routes).request(path, { method });
  const slow = new HutchClient({
    urls: [cluster.url(0)],
    coalesce: false,
    async fetch(url, init) {
      if (init.method === "PUT" && url.includes("orders")) await ask(cart(client), "/tea", "POST");
      return fetch(url, init);
    },
  });
  expect((await ask(orders(slow), "/", "POST")).status).toBe(204);
  expect(await (await ask(cart(client), "/", "GET")).json()).toEqual({ tea: 1 });
  for (const status of [204, 409])
    expect((await ask(orders(client), "/", "POST")).status).toBe(status);
  const ordered = await (await ask(orders(client), "/", "GET")).json();
  expect(ordered.map(({ items }) => items)).toEqual([{ tea: 1 }, { tea: 3 }]);
  expect(await (await ask(cart(client), "/", "GET")).json()).toEqual({});
});

test("the shop: two simultaneous checkouts both order, and both subtract", async () => {
  const id = newKey();
  await client.bucket("carts").patch(id, { increment: { tea: 3 } });
  const order = async ({ own }) =>
    (await visiting(id, orders(own)).request("/", { method: "POST" })).status;
  expect(await race(order)).toEqual([204, 204]);
  expect(await client.bucket("carts").get(id)).toEqual({ tea: -3 });
});

test("the shop: the index gives an address to one user", () =>
  inEachState("emails", "former", async ({ key }) => {
    const results = await race(({ own, who }) => setEmail(own, `${who} ${key}`, key));
    const winners = CALLERS.filter((_, index) => results[index]).map((who) => `${who} ${key}`);
    expect(winners).toEqual([(await findUser(client, key)).id]);
  }));

test("start.md: two writes with the context of a read", () =>
  inEachState("cart", "old", async ({ key }) => {
    expect(pageText("docs/start.md")).toContain("$ C=$(hutch get cart/7 --context-only)");
    const results = await race(async ({ url, who }) => {
      const run = (...words) => hutch(words, { environment: { HUTCH_URL: url } });
      const read = await run("get", `cart/${key}`, "--context-only");
      const context = read.stdout.split(/\s/).filter(Boolean);
      return [read, await run("put", `cart/${key}`, `"${who}"`, "--context", ...context)];
    });
    const written = CALLERS.filter((_, index) => results[index][1].exitCode === 0);
    expect(written).toEqual(CALLERS);
    expect((await stored("cart", key)).values.sort()).toEqual(written);
  }));
