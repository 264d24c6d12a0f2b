/** examples/shop as its reader runs it: its files in an empty folder, and the shop in a real browser. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Hono } from "hono";
import type { Browser, Page } from "playwright-core";
import { buckets } from "../../examples/shop/buckets.ts";
import { findUser, setEmail } from "../../examples/shop/email.ts";
import { limit } from "../../examples/shop/limit.ts";
import { type DevNode, start } from "../../src/cli/dev/start.ts";
import { HutchClient, SiblingsError } from "../../src/client/index.ts";
import { pageText, ROOT } from "../harness/pages.ts";
import { hutch } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { noBrowser, startBrowser, watchedPage } from "../ui/browser.ts";
import { describeUnless } from "../harness/skips.ts";

const text = pageText("examples/shop/README.md");
const files = readdirSync(join(ROOT, "examples/shop")).map(
  (name) => [name, pageText(`examples/shop/${name}`)] as const,
);
const PIXEL =
  "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNkYPhfDwAChwGA60e6kgAAAABJRU5ErkJggg==";
const IMAGE = Buffer.concat([Buffer.from(PIXEL, "base64"), Buffer.alloc(3_000_000)]);

const directory = mkdtempSync(join(tmpdir(), "hutch-recipes-"));
let node: DevNode;
let client: HutchClient;

beforeAll(async () => {
  node = await start();
  client = new HutchClient({ urls: [node.url] });
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(ROOT, join(directory, "node_modules", "hutch"));
  for (const name of ["hono", "@hono"])
    symlinkSync(join(ROOT, "node_modules", name), join(directory, "node_modules", name));
  for (const [name, content] of files) writeFileSync(join(directory, name), content);
  // Node 20 runs no TypeScript by itself.
  const { outputs } = await Bun.build({
    entrypoints: [join(directory, "main.ts"), join(directory, "expiry-checks.ts")],
    target: "node",
    packages: "external",
  });
  for (const output of outputs)
    await Bun.write(join(directory, output.path.replace(/js$/, "mjs")), output);
});
afterAll(async () => {
  await node.stop();
  rmSync(directory, { recursive: true, force: true });
});

const COMMANDS = { Bun: [process.execPath, "main.ts"], Node: ["node", "main.mjs"] };

async function startShop(more: object, command = COMMANDS.Bun) {
  const env = { ...process.env, HUTCH_URL: undefined, BUN_BE_BUN: "1", PORT: "0", ...more };
  const child = Bun.spawn(command, {
    cwd: directory,
    env,
    stderr: "inherit",
  });
  const { value } = await child.stdout.getReader().read();
  const printed = new TextDecoder().decode(value);
  const url = new URL(/http\S+/.exec(printed)![0]).origin;
  const stop = async () => {
    child.kill();
    await child.exited;
  };
  return { url, printed, [Symbol.asyncDispose]: stop };
}

test("the shop starts its own node, and refuses request 301 of a minute", async () => {
  await using shop = await startShop({});
  const cookie = (await fetch(shop.url)).headers.get("Set-Cookie")!.split(";")[0]!;
  const statuses: number[] = [];
  for (let count = 2; count <= 301; count++)
    statuses.push((await fetch(`${shop.url}/name`, { headers: { cookie } })).status);
  expect(statuses).toEqual([...Array(299).fill(200), 429]);
});

test("a feature flag closes the shop within its bound, and its deletion opens it", async () => {
  await using shop = await startShop({});
  const environment = { HUTCH_URL: /HUTCH_URL=(\S+)/.exec(shop.printed)![1]! };
  const [close, open] = text.match(/(?<=`npx hutch )[^`]+/g)!;
  const statusAfter = async (command: string) => {
    expect((await hutch(command.split(" "), { environment })).exitCode).toBe(0);
    await Bun.sleep(1010);
    return (await fetch(shop.url)).status;
  };
  expect((await fetch(shop.url)).status).toBe(200);
  expect(await statusAfter(close)).toBe(503);
  expect(await statusAfter(open!)).toBe(200);
});

describe.each(Object.entries(COMMANDS))("on %s", (_, command) => {
  async function visitor(url: string) {
    const cookie = (await fetch(url)).headers.get("Set-Cookie")!.split(";")[0]!;
    const ask = (method: string, path: string, body?: BodyInit) =>
      fetch(url + path, { method, body, headers: { cookie } });
    return { id: cookie.split("=")[1]!, ask };
  }

  test("a session and a cart live on after each use, and a slow request does not undo a logout", async () => {
    await using shop = await startShop({ HUTCH_URL: node.url }, command);
    const { id, ask } = await visitor(shop.url);
    const leftMs = async (bucket: string) =>
      Date.parse((await client.bucket(bucket).getEntry(id)).expiresAt) - Date.now();
    await client.bucket("sessions").put(id, {}, { ttl: 60 });
    await client.bucket("carts").patch(id, { increment: { tea: 1 } }, { ttl: 60 });
    expect(await (await ask("GET", "/cart")).json()).toEqual({ tea: 1 });
    expect([(await leftMs("sessions")) > 7e6, (await leftMs("carts")) > 6e8]).toEqual([true, true]);

    await client.bucket("sessions").put(id, {}, { ttl: 60 });
    const { readable, writable } = new TransformStream();
    const [renaming, writer] = [ask("PUT", "/name", readable), writable.getWriter()];
    await writer.write(Buffer.from("slow"));
    await until("the request has loaded its session", async () => (await leftMs("sessions")) > 7e6);
    expect((await ask("POST", "/logout")).status).toBe(204);
    await writer.write(Buffer.from(command[1]!.slice(-2)));
    await writer.close();
    expect([(await renaming).status, await client.bucket("sessions").has(id)]).toEqual([
      204,
      false,
    ]);
  });

  test("the order history has a visitor's own newest 20 orders, the newest first", async () => {
    await using shop = await startShop({ HUTCH_URL: node.url }, command);
    const [ann, bob] = [await visitor(shop.url), await visitor(shop.url)];
    for (let tea = 1; tea <= 22; tea++) {
      await client.bucket("carts").patch(ann.id, { increment: { tea } });
      expect((await ann.ask("POST", "/orders")).status).toBe(204);
    }
    expect((await ann.ask("POST", "/orders")).status).toBe(409);
    const orders = await (await ann.ask("GET", "/orders")).json();
    expect(orders.map(({ items }) => items.tea)).toEqual(
      Array.from({ length: 20 }, (_, index) => 22 - index),
    );
    expect(await (await bob.ask("GET", "/orders")).json()).toEqual([]);
  });

  test("the shop caches a page, and keeps its flag without its node", async () => {
    const own = await start();
    await using shop = await startShop({ HUTCH_URL: own.url }, command);
    const other = new HutchClient({ urls: [own.url] });
    await other.bucket("names").put("<ann>", "1");
    expect(await (await fetch(`${shop.url}/members`)).text()).toContain("&lt;ann&gt;");
    expect(await other.bucket("pages").has("/members")).toBe(true);
    await other.bucket("flags").put("closed", true);
    await Bun.sleep(1010);
    expect((await fetch(shop.url)).status).toBe(503);
    await own.stop();
    await Bun.sleep(1010);
    expect(await (await fetch(shop.url)).text()).toBe("The shop is closed for a moment.");
  });
});

test.each([
  ["Bun", [process.execPath, "test", "--timeout=60000", "./expiry-checks.ts"], " 2 pass"],
  ["Node", ["node", "--test-reporter=tap", "expiry-checks.mjs"], "# pass 2"],
])("the shop's own tests pass on %s", async (_, command, summary) => {
  const env = { ...process.env, BUN_BE_BUN: "1" };
  const child = Bun.spawn(command, { cwd: directory, env, stderr: "pipe" });
  const output = (await Promise.all([child.stdout.text(), child.stderr.text()])).join("");
  expect(output).toContain(summary);
  expect(await child.exited).toBe(0);
});

test("the rate limit lets a request pass that it cannot count", async () => {
  const away = new HutchClient({ urls: [`unix:${directory}/absent.sock`] });
  const app = new Hono().use(limit(away, 0)).get("/", (c) => c.text("open"));
  const incoming = { socket: { remoteAddress: "127.0.0.1" } };
  expect(await (await app.request("/", {}, { incoming })).text()).toBe("open");
});

describe("the four mistakes happen, and their remedies work", () => {
  beforeAll(() => client.ensure(buckets));

  test("overlapping writes of a session", async () => {
    const overlap = async (bucket: string) => {
      await client.bucket(bucket).put("s", "first");
      const requests = [client.bucket(bucket), client.bucket(bucket)];
      for (const request of requests) await request.get("s");
      for (const [index, request] of requests.entries()) await request.put("s", index);
      return client.bucket(bucket).get("s");
    };
    expect(await overlap("plain").catch((error) => error)).toBeInstanceOf(SiblingsError);
    expect(await overlap("sessions")).toBe(1);
  });

  test("a TTL on each increment", async () => {
    const extensionMs = async (key: string, options: object) => {
      const limits = client.bucket("limits");
      const hit = async () => {
        await limits.patch(key, { increment: 1 }, options);
        return Date.parse(((await limits.getEntry(key)) as any).expiresAt);
      };
      const firstMs = await hit();
      await Bun.sleep(1100);
      return (await hit()) - firstMs;
    };
    const [wrong, right] = await Promise.all([extensionMs("a", { ttl: 60 }), extensionMs("b", {})]);
    expect(wrong).toBeGreaterThan(0);
    expect(right).toBe(0);
  });

  test("an upload of 3 MB", async () => {
    const refusal = await client
      .bucket("plain")
      .upload("a", IMAGE)
      .catch((error) => error);
    expect(refusal.status).toBe(413);
    await client.bucket("avatars").upload("a", IMAGE);
  });

  test("a cart that is emptied with put", async () => {
    const carts = client.bucket("carts");
    const add = () => carts.patch("c", { increment: { tea: 1 } });
    await add();
    expect((await carts.put("c", {}).catch((error) => error)).status).toBe(409);
    await carts.delete("c");
    expect(await add()).toEqual({ tea: 1 });
  });
});

describe("the index", () => {
  beforeAll(() => client.ensure(buckets));

  const ownerOf = async (email: string) => (await findUser(client, email))?.id;
  /** A process of the shop that runs `before` ahead of its request number `at`, and crashes if that throws. */
  function interrupted(at: number, before: () => Promise<unknown>) {
    let count = 0;
    const bucket = (name: string) =>
      new Proxy(client.bucket(name), {
        get:
          (real, method) =>
          async (...args) => {
            if (++count === at) await before();
            return real[method](...args);
          },
      });
    return { bucket } as never;
  }
  async function expectOneOwner(email: string, ids: string[]) {
    const users = await Promise.all(ids.map((id) => client.bucket("users").get(id)));
    expect(ids.filter((_, index) => users[index]?.email === email)).toEqual([await ownerOf(email)]);
  }
  /** With a former owner, `setEmail` takes six requests. */
  const STEPS = [1, 2, 3, 4, 5, 6];
  async function leftBehind(email: string) {
    await setEmail(client, `former ${email}`, email);
    await setEmail(client, `former ${email}`, `new.${email}`);
    return email;
  }

  test.each(STEPS)("a crash before request %d blocks no address and loses no user", async (at) => {
    const email = await leftBehind(`crash${at}@a`);
    await setEmail(client, `ann ${email}`, `old.${email}`);
    const crashing = interrupted(at, () => Promise.reject(new Error("crash")));
    await expect(setEmail(crashing, `ann ${email}`, email)).rejects.toThrow("crash");
    expect([await ownerOf(email), await ownerOf(`old.${email}`)]).toEqual([
      undefined,
      `ann ${email}`,
    ]);
    expect(await setEmail(client, `bob ${email}`, email)).toBe(true);
    expect(await setEmail(client, `ann ${email}`, email)).toBe(false);
    await expectOneOwner(email, [`ann ${email}`, `bob ${email}`]);
  });

  test.each(STEPS)("a rival that overtakes before request %d is the only owner", async (at) => {
    for (const isKnown of [false, true]) {
      const email = await leftBehind(`race${at}${isKnown}@a`);
      const [ann, bob] = [`ann ${email}`, `bob ${email}`];
      if (isKnown) await setEmail(client, ann, `old.${email}`);
      const overtaken = interrupted(at, () => setEmail(client, bob, email));
      expect(await setEmail(overtaken, ann, email)).toBe(false);
      await expectOneOwner(email, [ann, bob]);
    }
  });

  test("of concurrent sign-ups in the shop, one gets the address", async () => {
    await using shop = await startShop({ HUTCH_URL: node.url });
    const signUp = async (body: string) =>
      (await fetch(`${shop.url}/email`, { method: "PUT", body })).status;
    const statuses = await Promise.all(Array.from({ length: 4 }, () => signUp("Ann@example.org")));
    expect(statuses.sort()).toEqual([204, 409, 409, 409]);
    expect(await ownerOf("ann@example.org")).toBeString();
    expect(await signUp("ann")).toBe(400);
  });
});

describeUnless(noBrowser)("in a browser", () => {
  let browser: Browser;
  beforeAll(async () => void (browser = await startBrowser()));
  afterAll(() => browser?.close());

  const shows = (page: Page, words: string) => page.getByText(words, { exact: true }).waitFor();
  const press = (page: Page, name: string) => page.getByRole("button", { name }).click();
  async function claim(page: Page, name: string): Promise<void> {
    await page.getByLabel("Name").fill(name);
    await press(page, "Claim");
  }

  test("two visitors use two processes of the shop", async () => {
    await using one = await startShop({ HUTCH_URL: node.url });
    await using two = await startShop({ HUTCH_URL: node.url });
    const ann = await watchedPage(browser, [one.url, two.url]);
    const { page: bob } = await watchedPage(browser, [two.url]);
    await ann.page.goto(one.url);
    const tab = await ann.page.context().newPage();
    await Promise.all([tab.goto(two.url), bob.goto(two.url)]);

    await Promise.all([press(ann.page, "Add tea"), press(tab, "Add tea")]);
    await Promise.all([shows(ann.page, "2 tea"), shows(tab, "2 tea"), shows(bob, "Nothing yet")]);
    await press(ann.page, "Empty");
    await shows(tab, "Nothing yet");
    await press(tab, "Add honey");
    await shows(ann.page, "1 honey");
    await press(ann.page, "Order");
    await tab.getByRole("listitem").getByText("1 honey").waitFor();
    await shows(tab, "Nothing yet");

    // Overlapping requests change the session, and it stays readable.
    const rename = (page: Page, name: string) =>
      page.evaluate(`fetch("/name", { method: "PUT", body: "${name}" }).then((r) => r.status)`);
    expect(await Promise.all([rename(ann.page, "one"), rename(tab, "two")])).toEqual([204, 204]);
    await claim(ann.page, "Ann");
    await shows(ann.page, "Hello, ann");
    await claim(bob, "ann");
    await shows(bob, "ann is taken.");

    const upload = (page: Page, mimeType: string) =>
      page.locator("#file").setInputFiles({ name: "me", mimeType, buffer: IMAGE });
    await upload(ann.page, "image/png");
    await ann.page.getByRole("img").waitFor();
    await upload(bob, "text/html");
    await shows(bob, "Choose a PNG, JPEG or WebP image.");

    await tab.reload();
    await Promise.all([shows(tab, "Hello, ann"), tab.getByRole("img").waitFor()]);
    expect(ann.troubles).toEqual([]);

    await client.bucket("limits").patch("127.0.0.1", { increment: 300 });
    await press(bob, "Add tea");
    await shows(bob, "Too many requests. Try again in a minute.");
  });
});
