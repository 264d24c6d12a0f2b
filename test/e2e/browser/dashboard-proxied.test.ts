/**
 * The dashboard as a team meets it: in a real browser, with tokens, behind an nginx that ends TLS and weakens
 * ETags by compressing. Others change the keys meanwhile.
 */
// Needs real time.
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { freePort } from "../../harness/free-port.ts";
import { hutch, NodeProcess } from "../../harness/node-process.ts";
import { ROOT } from "../../harness/pages.ts";
import { required } from "../../harness/prerequisites.ts";
import { describeUnless, lacking } from "../../harness/skips.ts";
import { until } from "../../harness/until.ts";
import { sliced } from "../../support/long-run.ts";
import {
  noBrowser,
  overflowOf,
  startBrowser,
  type WatchedPage,
  watchedPage,
} from "../../ui/browser.ts";

/** Whole programs start here, on a machine that may be busy. */

const TOKENS = {
  ops: ["--role", "admin"],
  shop: ["--role", "read,write", "--bucket", "shop", "--prefix", "eu/"],
  viewer: ["--role", "read"],
  sensor: ["--role", "write"],
  leaver: ["--role", "read,write"],
} as const;
type Holder = keyof typeof TOKENS;

const KINDS = {
  ordinary: {},
  lww: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: {} },
};
const OUTDATED = "The key has changed or expired";

function startNginx(directory: string, port: number, target: string): Bun.Subprocess {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (each) => `${each}_temp_path ${directory}/${each};`,
  );
  const config = join(directory, "nginx.conf");
  writeFileSync(
    config,
    `daemon off; master_process off; pid ${directory}/pid; events {}
    http {
      access_log off; gzip on; gzip_types application/vnd.hutch.siblings+json; gzip_min_length 1;
      proxy_http_version 1.1; ${paths.join(" ")}
      server {
        listen 127.0.0.1:${port} ssl http2;
        ssl_certificate ${ROOT}/test/fixtures/tls/cert-1.pem;
        ssl_certificate_key ${ROOT}/test/fixtures/tls/key-1.pem;
        location / { proxy_pass ${target}; }
      }
    }`,
  );
  return Bun.spawn([
    required("nginx"),
    "-e",
    join(directory, "log"),
    "-p",
    directory,
    "-c",
    config,
  ]);
}

describeUnless(noBrowser ?? lacking("nginx"))("the dashboard over TLS behind a proxy", () => {
  const port = freePort();
  const origin = `https://127.0.0.1:${port}`;
  const tokens = new Map<string, string>();
  let directory: string;
  let node: NodeProcess;
  let nginx: Bun.Subprocess;
  let browser: Browser;
  let watched: WatchedPage;
  let page: Page;

  const tokenFile = (): string => join(directory, "tokens.json");
  /** Another client, which talks to the node directly. */
  const ask = (method: string, path: string, body?: string, headers = {}): Promise<Response> =>
    fetch(node.url + path, {
      method,
      body,
      headers: { Authorization: `Bearer ${tokens.get("ops")}`, ...headers },
    });
  const askJson = (method: string, path: string, body: unknown): Promise<Response> =>
    ask(method, path, JSON.stringify(body), { "Content-Type": "application/json" });
  const store = async (key: string, value: string, headers = {}): Promise<void> =>
    expect((await ask("PUT", `/v1/kv/${key}`, value, headers)).status).toBe(204);
  const stored = async (key: string): Promise<string | number> => {
    const response = await ask("GET", `/v1/kv/${key}`);
    return response.status === 200 ? response.text() : response.status;
  };

  const panel = () => page.getByRole("region", { name: "Key", exact: true });
  const click = (name: string) => panel().getByRole("button", { name, exact: true }).click();
  const editor = () => panel().getByRole("form").getByRole("textbox").first();
  const go = (hash: string) => page.goto(`${origin}/ui${hash}`);
  const submitToken = async (token: string): Promise<void> => {
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
  };
  const signIn = async (holder: Holder): Promise<void> => {
    await submitToken(tokens.get(holder)!);
    await page.getByText(`Signed in as ${holder}`).waitFor();
  };
  const open = async (hash: string, holder: Holder = "ops"): Promise<void> => {
    await go(hash);
    await signIn(holder);
  };

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "hutch-dashboard-proxied-"));
    for (const [id, flags] of Object.entries(TOKENS)) {
      const made = await hutch(["token", "create", "--file", tokenFile(), "--id", id, ...flags]);
      tokens.set(id, made.stdout.trim());
    }
    const args = ["--auth-tokens", tokenFile(), "--allowed-origins", origin];
    [node, browser] = await Promise.all([
      NodeProcess.start(join(directory, "n1"), { args }),
      startBrowser(["--ignore-certificate-errors"]),
    ]);
    nginx = startNginx(directory, port, node.url);
    for (const [name, properties] of Object.entries(KINDS))
      expect((await askJson("PUT", `/v1/buckets/${name}`, properties)).status).toBe(200);
    await until(
      "nginx is ready",
      () =>
        fetch(`${origin}/readyz`, { tls: { rejectUnauthorized: false } }).catch(() => undefined),
      (response) => response?.ok === true,
    );
  });
  afterAll(async () => {
    await browser?.close();
    nginx?.kill();
    await nginx?.exited;
    await node?.end("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });
  beforeEach(async () => {
    watched = await watchedPage(browser, [origin]);
    page = watched.page;
  });
  afterEach(async () => {
    await watched.close();
    // The browser notes every refusal in its console.
    expect(watched.troubles.filter((each) => !/status of (401|403|412)/.test(each))).toEqual([]);
  });

  test("a lock that expires under the editor does not return, and the draft stays", async () => {
    await open("#/keys/strong?key=lock");
    await panel().getByText("There is no such key.").waitFor();
    await store("strong/lock", "eve", { "X-TTL": "3" });
    await click("Read again");
    await panel().locator("pre", { hasText: "eve" }).waitFor();
    await click("Edit");
    await editor().fill("bob");
    await until("the lock has expired", async () => (await stored("strong/lock")) === 404);
    await click("Save");
    await panel().getByText(OUTDATED).waitFor();
    await panel().getByText("The value that you edited is gone.").waitFor();
    expect([await stored("strong/lock"), await editor().inputValue()]).toEqual([404, "bob"]);

    await click("Create the key again");
    await panel().getByText("Cannot keep the expiry of a key that is gone").waitFor();
    await panel().getByLabel("TTL").fill("1h");
    await click("Create the key again");
    await panel().getByText("Saved: ").waitFor();
    const again = await ask("GET", "/v1/kv/strong/lock");
    expect([await again.text(), again.headers.has("X-Expires-At")]).toEqual(["bob", true]);
  });

  test.each(sliced(Object.keys(KINDS), ["lww"]))(
    "no save or delete replaces an unseen value: %s",
    async (kind) => {
      const key = `${kind}/door`;
      const remove = async (): Promise<void> => {
        await click("Delete");
        await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
      };
      const isRefusedFor = async (value: string): Promise<void> => {
        await panel().locator("pre", { hasText: value }).waitFor();
        await panel().getByText(OUTDATED).waitFor();
        expect(await stored(key)).toBe(value);
      };
      await open(`#/keys/${kind}?key=door`);
      await click("Write a value");
      await editor().fill("mine");
      await store(key, "first");
      await click("Save");
      await isRefusedFor("first");
      await click("Cancel");

      await click("Edit");
      await editor().fill("mine");
      await store(key, "second");
      await click("Save");
      await isRefusedFor("second");
      await click("Replace that value");
      await panel().locator("pre", { hasText: "mine" }).waitFor();
      expect(await stored(key)).toBe("mine");

      await store(key, "third");
      await remove();
      await isRefusedFor("third");
      await remove();
      await panel().getByText("Deleted: ").waitFor();
      expect(await stored(key)).toBe(404);
    },
  );

  test("Keep drops no sibling that came later, and Change revives no counter", async () => {
    await askJson("PUT", "/v1/buckets/carts", { blindPut: "sibling" });
    for (const value of ["tea", "milk"]) await store("carts/ada", value);
    await open("#/keys/carts?key=ada");
    await panel().getByText("2 siblings.").waitFor();
    await store("carts/ada", "honey");
    await click("Keep A");
    await panel().getByText(OUTDATED).waitFor();
    await panel().getByText("3 siblings.").waitFor();

    await askJson("PATCH", "/v1/kv/carts/visits", { increment: 1 });
    await go("#/keys/carts?key=visits");
    await click("Change");
    await editor().fill('{"increment":1}');
    await ask("DELETE", "/v1/kv/carts/visits");
    await click("Change");
    await panel().getByText(OUTDATED).waitFor();
    expect(await stored("carts/visits")).toBe(404);
  });

  test("a number in a Redis hash is refused by the name of its field", async () => {
    const redis = async (...words: string[]) => (await askJson("POST", "/redis/app", words)).json();
    await redis("HSET", "ann", "age", "30");
    await open("#/keys/app?key=ann");
    await click("Edit");
    await editor().fill('{"age":31}');
    await click("Save");
    await panel().getByText('the field "age" is 31, want a string in quotes').waitFor();
    expect(await redis("HGET", "ann", "age")).toEqual({ result: "30" });
    await editor().fill('{"age":"31"}');
    await click("Save");
    await panel().getByText("Saved: ").waitFor();
    expect(await redis("HGET", "ann", "age")).toEqual({ result: "31" });
  });

  test("a token that cannot be used is told why, and not as an outage", async () => {
    await go("");
    for (const [token, words] of [
      [`“${tokens.get("ops")}”`, "That is not a token"],
      ["hutch_unknown", "The node does not know that token"],
      [tokens.get("sensor")!, 'That token lacks the role "read"'],
    ] as const) {
      await submitToken(token);
      await page.getByRole("alert").getByText(words).waitFor();
      expect(await page.locator("body").innerText()).not.toMatch(/not respond|Not connected/);
    }
  });

  test("Sign out asks, clears keys and drafts, and a token for one prefix sees its limits", async () => {
    await store("ordinary/salary", "secret");
    await store("shop/eu/tea", "green");
    await open("#/keys/ordinary?key=salary");
    await page.locator(".pulse.is-live").waitFor();
    expect(await page.getByRole("button", { name: "Sign in" }).count()).toBe(0);
    await click("Edit");
    await editor().fill("raised");
    const question = page.getByRole("dialog").filter({ hasText: "unsaved changes to 1 key" });
    await page.getByRole("button", { name: "Sign out" }).click();
    await question.getByRole("button", { name: "Cancel" }).click();
    expect(await editor().inputValue()).toBe("raised");
    await page.getByRole("button", { name: "Sign out" }).click();
    await question.getByRole("button", { name: "Discard and sign out" }).click();
    await page.getByText("You are signed out.").waitFor();
    expect(await page.locator("body").innerText()).not.toMatch(/salary|secret|Signed in/);

    await signIn("shop");
    await panel().getByRole("alert").first().waitFor();
    expect(await page.locator("body").innerText()).not.toMatch(/secret|raised/);
    for (const view of ["ring", "layout", "repair", "hints", ""]) {
      await go(`#/${view}`);
      await page
        .getByRole("heading", { name: "This token cannot show the whole cluster" })
        .waitFor();
      expect(await page.locator("body").innerText()).not.toMatch(/not respond|Not connected/);
    }
    await go("#/conflicts");
    await page.getByRole("heading", { name: "The scan is incomplete" }).waitFor();
    await go("#/keys");
    await page.getByRole("button", { name: /^eu\/tea/ }).click();
    await panel().getByText("green").waitFor();
    await page.setViewportSize({ width: 360, height: 700 });
    expect(await overflowOf(page)).toBe(0);

    await page.getByRole("button", { name: "Sign out" }).click();
    await open("#/keys/ordinary?key=salary");
    await click("Edit");
    expect(await editor().inputValue()).toBe("secret");
  });

  test("a token that only reads is offered no change", async () => {
    await store("ordinary/notice", "closed");
    await askJson("PUT", "/v1/buckets/forked", { blindPut: "sibling" });
    for (const value of ["tea", "honey"]) await store("forked/k", value);
    const changes = /^(New key|Edit|Delete|Keep|Write a value|Create a|Stage|Preview)/;
    await open("#/keys", "viewer");
    for (const [hash, shown] of [
      ["#/keys/ordinary?key=notice", "closed"],
      ["#/keys/ordinary?key=none&new=1", "There is no such key."],
      ["#/keys/forked?key=k", "2 siblings."],
      ["#/conflicts", "All keys were scanned"],
      ["#/layout", 'Changes need a token with the role "admin"'],
      ["#/", "Pending hints"],
    ] as const) {
      await go(hash);
      await page.getByText(shown).first().waitFor();
      expect(await page.getByRole("button", { name: changes }).allInnerTexts(), hash).toEqual([]);
      expect(await page.locator(".editor").count()).toBe(0);
    }
    expect(await page.getByRole("link", { name: /repair|hints/i }).allInnerTexts()).toEqual([]);
  });

  test("a revoked token signs the user out, and its draft is there for no other token", async () => {
    await store("ordinary/letter", "Dear");
    await open("#/keys/ordinary?key=letter", "leaver");
    await click("Edit");
    await editor().fill("Dear Ann");
    const file = JSON.parse(readFileSync(tokenFile(), "utf8")) as { tokens: { id: string }[] };
    const others = file.tokens.filter(({ id }) => id !== "leaver");
    writeFileSync(tokenFile(), JSON.stringify({ tokens: others }));
    node.child.kill("SIGHUP");
    await page.getByText("The token has expired or was revoked.").waitFor();
    writeFileSync(tokenFile(), JSON.stringify(file));
    node.child.kill("SIGHUP");
    const asLeaver = { Authorization: `Bearer ${tokens.get("leaver")}` };
    await until("it is back", async () => (await ask("GET", "/v1/token", undefined, asLeaver)).ok);
    await signIn("leaver");
    expect(await editor().inputValue()).toBe("Dear Ann");

    writeFileSync(tokenFile(), JSON.stringify({ tokens: others }));
    node.child.kill("SIGHUP");
    await page.getByText("Another token discards them.").waitFor();
    await signIn("ops");
    await click("Edit");
    expect(await editor().inputValue()).toBe("Dear");
  });

  test("a draft outlives Escape, another read level and a look at another key", async () => {
    for (const key of ["a%20b", "a%20%20b"]) await store(`spaces/${key}`, "old");
    await open("#/keys/spaces");
    const names = page.locator(".key-name");
    await names.first().click();
    expect(await names.allInnerTexts()).toEqual(["a␣␣b", "a b"]);
    await click("Edit");
    await editor().fill("draft");
    await page.keyboard.press("Escape");
    const reread = page.waitForResponse(
      (response) => response.url().endsWith("a%20%20b") && response.request().method() === "GET",
    );
    await page.getByLabel("Read").selectOption("ALL");
    await reread;
    await page.keyboard.press("Escape");
    expect(await editor().inputValue()).toBe("draft");
    await names.last().click();
    await panel().getByRole("button", { name: "Edit" }).waitFor();
    await names.first().click();
    await click("Save");
    await panel().getByText("Saved: ").waitFor();
    expect([await stored("spaces/a%20%20b"), await stored("spaces/a%20b")]).toEqual([
      "draft",
      "old",
    ]);
  });

  test.each(sliced([1280, 390], [1280]))(
    "Next shows the first key of its page, on %p pixels",
    async (width) => {
      const ops = Array.from({ length: 200 }, (_, i) => ({
        op: "put",
        bucket: "many",
        key: `k${1000 + i}`,
        value: "x",
      }));
      expect((await askJson("POST", "/v1/batch", { ops })).status).toBe(200);
      await page.setViewportSize({ width, height: 700 });
      await open("#/keys/many");
      await page.getByRole("button", { name: /^k1099/ }).scrollIntoViewIfNeeded();
      await page.getByRole("button", { name: "Next" }).click();
      const first = page.getByRole("button", { name: /^k1100/ });
      const { x, y, height } = (await first.boundingBox())!;
      const seen = `document.elementFromPoint(${x + 20}, ${y + height / 2})?.textContent`;
      expect(await page.evaluate<string>(seen)).toStartWith("k1100");
    },
  );
});
