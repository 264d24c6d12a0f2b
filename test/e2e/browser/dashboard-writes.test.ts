/** What the dashboard writes of what it has read, in a real browser on a node alone: nothing of a value is lost on the way. */
// Needs real time.
import { afterAll, afterEach, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page, Route } from "playwright-core";
import { noBrowser, startBrowser, type WatchedPage, watchedPage } from "../../ui/browser.ts";
import { describeUnless } from "../../harness/skips.ts";
import { NodeProcess } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

/** Whole programs start here, on a machine that may be busy. */

interface Stored {
  readonly value: string;
  readonly type?: string;
  readonly isGzip?: boolean;
  readonly expiresAt?: string;
  readonly meta?: Readonly<Record<string, string>>;
}

const inHours = (hours: number): string => new Date(Date.now() + hours * 3_600_000).toISOString();

describeUnless(noBrowser)("what the dashboard writes", () => {
  const directory = mkdtempSync(join(tmpdir(), "hutch-dashboard-writes-"));
  let node: NodeProcess;
  let browser: Browser;
  let watched: WatchedPage;
  let page: Page;
  const idempotencyKeys: (string | undefined)[] = [];
  beforeAll(async () => {
    [node, browser] = await Promise.all([NodeProcess.start(join(directory, "n1")), startBrowser()]);
    // Writes without a context stay beside each other, and what does not say when it ends, ends in a day.
    const answer = await fetch(`${node.url}/v1/buckets/notes`, {
      method: "PUT",
      headers: { "Content-Type": "application/json" },
      body: '{"blindPut":"sibling","ttl":86400}',
    });
    expect(answer.status).toBe(200);
    watched = await watchedPage(browser, [node.url]);
    page = watched.page;
    page.on("request", (request) => {
      if (/^(PUT|PATCH)$/.test(request.method()))
        idempotencyKeys.push(request.headers()["idempotency-key"]);
    });
  });
  afterAll(async () => {
    await browser?.close();
    await node?.end("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });

  async function store(key: string, stored: Stored): Promise<void> {
    const { value, type = "text/plain", isGzip = false, expiresAt, meta = {} } = stored;
    const headers = new Headers({ "Content-Type": type });
    if (isGzip) headers.set("Content-Encoding", "gzip");
    if (expiresAt !== undefined) headers.set("X-Expires-At", expiresAt);
    for (const [name, text] of Object.entries(meta)) headers.set(`X-Meta-${name}`, text);
    const body = isGzip ? Bun.gzipSync(value) : value;
    const answer = await fetch(node.key("notes", key), { method: "PUT", headers, body });
    expect(answer.status).toBe(204);
  }

  /** The one value of a key with all its fields, as the node tells it. */
  async function read(key: string): Promise<Stored> {
    const answer = await fetch(node.key("notes", key), {
      headers: { Accept: "application/vnd.hutch.siblings+json" },
    });
    const { siblings } = (await answer.json()) as { siblings: Record<string, string>[] };
    expect(siblings).toHaveLength(1);
    const { contentType, contentEncoding, expiresAt, meta, value, valueB64 } = siblings[0]!;
    const isGzip = contentEncoding === "gzip";
    return {
      value: isGzip
        ? new TextDecoder().decode(Bun.gunzipSync(Buffer.from(valueB64!, "base64url")))
        : value!,
      type: contentType!,
      isGzip,
      ...(expiresAt !== undefined && { expiresAt }),
      meta: meta as never,
    };
  }

  /** Returns the cart afterwards. */
  async function addTea(key: string, bucket = "notes"): Promise<string> {
    const body = '{"increment":{"tea":1}}';
    return (await fetch(node.key(bucket, key), { method: "PATCH", body })).text();
  }

  /** As the write of another node, the CRDT is concurrent with the key's value. */
  async function addCrdtSibling(key: string): Promise<void> {
    await addTea(key, "elsewhere");
    const line = await (await fetch(`${node.url}/v1/export/elsewhere?prefix=${key}`)).text();
    const exported = line.replace(/"[\da-f]{24}"/g, `"${"ab".repeat(12)}"`);
    await fetch(`${node.url}/v1/import/notes`, { method: "POST", body: exported });
  }

  const panel = () => page.getByRole("region", { name: "Key", exact: true });
  const open = (key: string) => page.goto(`${node.url}/ui#/keys/notes?key=${key}`);
  const click = (name: string) => panel().getByRole("button", { name, exact: true }).click();
  const editor = () => panel().getByLabel("Value", { exact: true }).last();

  describe.each([false, true])("of a value with every field, stored as gzip: %p", (isGzip) => {
    const newest = {
      value: "tea\nhoney",
      type: "text/x-list",
      isGzip,
      expiresAt: inHours(2),
      meta: { owner: "ann" },
    };

    test("the editor changes the text and keeps the rest", async () => {
      const key = `edited-${isGzip}`;
      await store(key, newest);
      await open(key);
      await click("Edit");
      expect(await editor().inputValue()).toBe("tea\nhoney");
      await editor().fill("tea");
      await click("Save");
      await panel().getByText("Saved: ").waitFor();
      expect(await read(key)).toEqual({ ...newest, value: "tea" });
    });

    test("Keep all keeps type and encoding of the newest, the latest end, and the metadata of all", async () => {
      const key = `merged-${isGzip}`;
      const expiresAt = inHours(5);
      await store(key, { value: "tea\nsugar", expiresAt, meta: { owner: "bob", from: "phone" } });
      await store(key, newest);
      await open(key);
      await click("Keep all, merged in an editor");
      expect(await panel().getByLabel("TTL").inputValue()).toBe(expiresAt);
      await click("Save");
      await panel().getByText("Saved: ").waitFor();
      const { value, ...rest } = await read(key);
      expect(value.split("\n").sort()).toEqual(["honey", "sugar", "tea"]);
      expect(rest).toEqual({
        ...newest,
        value: undefined,
        expiresAt,
        meta: { owner: "ann", from: "phone" },
      } as never);
    });

    test("Keep B keeps B as it is", async () => {
      const key = `chosen-${isGzip}`;
      await store(key, newest);
      await store(key, { value: "sugar", expiresAt: inHours(1) });
      await open(key);
      await click("Keep B");
      await panel().getByText("Resolved: ").waitFor();
      expect(await read(key)).toEqual(newest);
    });
  });

  test.each([
    [1, { items: ["tea"] }],
    [2, { items: ["tea", "honey"], by: "ann" }],
    [3, { items: ["tea", "honey", "sugar"], by: "ann" }],
  ])("%p JSON values come into the editor as one, and only JSON leaves it", async (count, all) => {
    const type = "application/json";
    const key = `json-${count}`;
    const values = [
      '{"items":["tea"]}',
      '{"items":["tea","honey"],"by":"ann"}',
      '{"items":["sugar"]}',
    ];
    for (const value of values.slice(0, count).toReversed()) await store(key, { value, type });
    await open(key);
    await click(count === 1 ? "Edit" : "Keep all, merged in an editor");
    const proposed = await editor().inputValue();
    expect(JSON.parse(proposed)).toEqual(all);

    await editor().fill(`${proposed}\n${proposed}`);
    await click("Save");
    await panel().getByText('Cannot save the text as "application/json": it is not JSON').waitFor();
    const before = await fetch(node.key("notes", key));
    expect(before.status).toBe(count === 1 ? 200 : 300);

    await editor().fill(proposed);
    await click("Save");
    await panel().getByText("Saved: ").waitFor();
    const saved = await read(key);
    expect([saved.type, JSON.parse(saved.value)]).toEqual([type, all]);
  });

  test.each(["Keep B", "Keep all, merged in an editor"])(
    "%s keeps a permanent sibling so",
    async (button) => {
      const key = `permanent-${button.length}`;
      await fetch(node.key("notes", key), {
        method: "PUT",
        headers: { "X-TTL": "never" },
        body: "tea",
      });
      await store(key, { value: "sugar" });
      await open(key);
      await click(button);
      if (button.includes("editor")) {
        await panel().getByText("the latest of theirs: never").waitFor();
        await click("Save");
      }
      await panel()
        .getByText(/^(Resolved|Saved): /)
        .waitFor();
      const { value, expiresAt } = await read(key);
      expect([value.includes("tea"), expiresAt]).toEqual([true, undefined]);
    },
  );

  test("a value that many change is changed by a part at a time", async () => {
    const change = (body: string) =>
      fetch(node.key("notes", "cart"), { method: "PATCH", body }).then(({ status }) => status);
    expect(await change('{"increment":{"tea":1}}')).toBe(200);
    await open("cart");
    await click("Change");
    // Somebody else was quicker.
    expect(await change('{"increment":{"milk":1}}')).toBe(200);
    await panel().getByLabel("Change", { exact: true }).fill('{"increment":{"tea":2}}');
    await panel().getByRole("form").getByRole("button", { name: "Change", exact: true }).click();
    await panel().getByText("Changed: ").waitFor();
    expect((await read("cart")).value).toBe('{"milk":1,"tea":3}');
  });

  test.each([
    ["Keep A", '{"tea":2}'],
    ["Keep all, merged in an editor", '{"milk":1,"tea":2}'],
  ])("%s resolves a CRDT and a plain value into a CRDT", async (button, patched) => {
    const key = `mixed-${button.length}${button.at(-1)}`;
    await store(key, { value: '{"milk":1}', type: "application/json" });
    await addCrdtSibling(key);
    await open(key);
    await panel().getByRole("heading", { name: "A newest (CRDT)" }).waitFor();
    await click(button);
    if (button.includes("editor")) await click("Save");
    await panel()
      .getByText(/^(Resolved|Saved): /)
      .waitFor();
    expect(await addTea(key)).toBe(patched);
  });

  test.each([
    { value: "[]", type: "application/json" },
    { value: "{}", type: "application/json" },
    { value: "plain text", type: "text/x-note", isGzip: true, expiresAt: inHours(2) },
  ])("Keep stores the plain sibling $value of a CRDT as it is", async (plain) => {
    const key = `kept-${Bun.hash(plain.value)}`;
    await store(key, { ...plain, meta: { owner: "ann" } });
    const before = await read(key);
    await addCrdtSibling(key);
    await open(key);
    await click("Keep B");
    await panel().getByText("Resolved: ").waitFor();
    expect(await read(key)).toEqual(before);
  });

  test.each([
    ["Edit", "Value", "Save", "{}"],
    ["Change", "Change", "Change", '{"replace":[]}'],
    ["Change", "Change", "Change", '{"delete":["tea"]}'],
  ])("%s asks before it leaves no value (%s, %s): %s", async (opener, label, submit, text) => {
    const key = `emptied-${text.length}`;
    const status = async () => (await fetch(node.key("notes", key))).status;
    const question = page.getByRole("dialog").filter({ hasText: "leaves no value" });
    const answer = async (name: string) => {
      await panel().getByRole("form").getByRole("button", { name: submit, exact: true }).click();
      await question.getByRole("button", { name }).click();
    };
    await addTea(key);
    await open(key);
    await click(opener);
    await panel().getByLabel(label, { exact: true }).last().fill(text);
    await answer("Cancel");
    expect(await status()).toBe(200);
    await answer("Save");
    await panel().getByText("This key is deleted").waitFor();
    expect(await status()).toBe(404);
  });

  describe("beside other writers and on a slow network", () => {
    // A refused write is an error in the console, so these tests have a page of their own.
    let shared: Page;
    let own: WatchedPage;
    beforeAll(async () => {
      shared = page;
      own = await watchedPage(browser, [node.url]);
      page = own.page;
    });
    afterEach(() => page.unrouteAll({ behavior: "ignoreErrors" }));
    afterAll(async () => {
      page = shared;
      await own.close();
      expect(own.troubles.filter((each) => !/status of (400|409|412)/.test(each))).toEqual([]);
    });

    const asCrdt = () => panel().getByLabel("Store as a CRDT");
    const shows = (text: string) => panel().locator("pre", { hasText: text }).waitFor();

    /** Holds back the matching requests. The result waits for the next one, which the test then lets pass. */
    async function hold(on: Page, method: string, url: RegExp): Promise<() => Promise<Route>> {
      const held: Route[] = [];
      await on.route(url, (route) =>
        route.request().method() === method ? void held.push(route) : route.continue(),
      );
      return async () => {
        await until(`the page has sent a ${method}`, () => held.length > 0);
        return held.shift()!;
      };
    }

    test("the list loads although its keys change faster than it arrives", async () => {
      const rows = Array.from({ length: 150 }, (_, at) => `{"key":"k${100 + at}","value":"1"}`);
      await fetch(`${node.url}/v1/import/busy`, { method: "POST", body: rows.join("\n") });
      await using slow = await browser.newPage();
      slow.setDefaultTimeout(15_000);
      await slow.clock.install();
      const nextListing = await hold(slow, "GET", /\/v1\/kv\/busy\?/);
      const row = (key: string) => slow.getByRole("button", { name: key }).waitFor();
      // The list also reloads when its tab is seen again, at a moment that a test can choose.
      const refresh = async (): Promise<void> => {
        for (const isHidden of [true, false])
          await slow.evaluate(`
            Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
            document.dispatchEvent(new Event("visibilitychange"));`);
        await slow.clock.runFor(200);
      };
      await slow.goto(`${node.url}/ui#/keys/busy`);
      const first = await nextListing();
      await refresh();
      await refresh();
      await first.continue();
      await row("k100");

      // One request follows for both refreshes.
      await fetch(node.key("busy", "added"), { method: "PUT", body: "1" });
      await (await nextListing()).continue();
      await row("added");

      await slow.getByRole("button", { name: "Next" }).click();
      await slow.getByText("Loading page 2…").waitFor();
      while (!/cursor=/.test((await nextListing()).request().url()));
      // That request never ends, so a refresh gives it up after a minute.
      await refresh();
      await slow.clock.fastForward(60_000);
      await (await nextListing()).continue();
      await row("k249");
      await slow.getByText("Page 2", { exact: true }).waitFor();
    });

    test.each([
      ["stays", ["typed-on"]],
      ["looks at another key", ["other", "typed-on"]],
    ])("text that is typed during a save is kept, if the user %s", async (_, visited) => {
      await fetch(node.key("letters", "typed-on"), { method: "PUT", body: "Dear" });
      const go = async (key: string): Promise<void> => {
        await page.goto(`${node.url}/ui#/keys/letters?key=${key}`);
        await panel().getByRole("heading", { name: key }).waitFor();
      };
      await go("other");
      await go("typed-on");
      await click("Edit");
      await editor().fill("Dear Ann");
      const nextSave = await hold(page, "PUT", /\/v1\/kv\//);
      await click("Save");
      const save = await nextSave();
      for (const key of visited) await go(key);
      await editor().fill("Dear Ann and Bob");
      await save.continue();
      await (await save.request().response())!.finished();
      if (visited.length === 1) await panel().getByText("are not saved yet").waitFor();
      await go("other");
      await go("typed-on");
      await shows("Dear Ann");
      expect(await editor().inputValue()).toBe("Dear Ann and Bob");

      await click("Save");
      await (await nextSave()).continue();
      await shows("Dear Ann and Bob");
      expect(await panel().getByRole("form").count()).toBe(0);
    });

    test("the browser asks before it drops a draft with the page", async () => {
      await open("unsaved&new=1");
      await editor().fill("tea");
      const asked = page.waitForEvent("dialog");
      await page.evaluate("setTimeout(() => location.reload())");
      expect((await asked).type()).toBe("beforeunload");
      expect(own.troubles.pop()).toStartWith("dialog");
      expect(await editor().inputValue()).toBe("tea");
      await click("Cancel");
    });

    test("a new value is stored as a CRDT, and edited as a whole, also after it has changed", async () => {
      const expiresAt = inHours(2);
      await open("new-cart&new=1");
      await asCrdt().check();
      await panel().getByLabel("TTL").fill(expiresAt);
      await editor().fill('1, "increment": 2');
      await click("Save");
      await panel().getByText("Cannot save the text as a CRDT: it is not JSON").waitFor();
      await editor().fill('{"tea":1}');
      await click("Save");
      await shows("tea");

      await click("Edit");
      await editor().fill('{"tea":7}');
      expect(await addTea("new-cart")).toBe('{"tea":2}');
      await click("Save");
      await click("Replace that value");
      await shows("7");
      expect(await addTea("new-cart")).toBe('{"tea":8}');
      expect((await read("new-cart")).expiresAt).toBe(expiresAt);
    });

    test("a replace that is typed as a change can be sent over a changed value", async () => {
      await addTea("stale-cart");
      await open("stale-cart");
      await click("Change");
      await panel().getByLabel("Change", { exact: true }).fill('{"replace":{"milk":1}}');
      await addTea("stale-cart");
      await click("Change");
      await click("Replace that value");
      await shows("milk");
      expect(await addTea("stale-cart")).toBe('{"milk":1,"tea":1}');
    });

    test("a plain draft whose key has become a CRDT is told the way on", async () => {
      await open("raced-cart&new=1");
      await editor().fill('{"milk":1}');
      await addTea("raced-cart");
      await click("Save");
      await click("Replace that value");
      await panel().getByText('Select "Store as a CRDT"').waitFor();
      await asCrdt().check();
      await click("Replace that value");
      await shows("milk");
      expect(await addTea("raced-cart")).toBe('{"milk":1,"tea":1}');
    });

    test.each(["a plain value", "a CRDT"])(
      "Keep says that a sibling beside %s has expired, and the page asks before it deletes",
      async (other) => {
        const key = `expired-${other.length}`;
        const url = node.key("notes", key);
        const headers = { Accept: "application/vnd.hutch.siblings+json" };
        const envelope = async () => (await fetch(url, { headers })).text();
        if (other === "a plain value") await store(key, { value: "tea" });
        await fetch(url, { method: "PUT", headers: { "X-TTL": "1" }, body: '{"milk":1}' });
        await until("the value has expired", envelope, (text) => !text.includes("milk"));
        if (other === "a CRDT") await addCrdtSibling(key);
        const before = await envelope();
        // The page gets the reading of a moment before the expiry, however slow this machine is.
        await page.route(url, async (route) => {
          if (route.request().method() !== "GET") return route.continue();
          const live = JSON.stringify({ value: '{"milk":1}', expiresAt: inHours(0) }).slice(1, -1);
          const body = before.replace('"deleted":true', live);
          await route.fulfill({ response: await route.fetch(), body });
        });
        await open(key);
        await panel().getByText("2 siblings.").waitFor();
        await page.unroute(url);
        const expired = panel().getByRole("article").filter({ hasText: "milk" });
        await expired.getByRole("button", { name: "Keep" }).click();
        await panel().getByText("That sibling has expired").waitFor();
        await click("Delete the key");
        const question = page.getByRole("dialog").filter({ hasText: "with all its siblings" });
        await question.waitFor();
        expect(await envelope()).toBe(before);
        await question.getByRole("button", { name: "Delete" }).click();
        await panel().getByText("Deleted: ").waitFor();
        expect((await fetch(url)).status).toBe(404);
      },
    );
  });

  describe("after a lost response", () => {
    let own: WatchedPage;
    let sent: Record<string, string>[];
    const ownPanel = () => own.page.getByRole("region", { name: "Key", exact: true });
    const press = (name: string) => ownPanel().getByRole("button", { name, exact: true }).click();
    const unknown = () => ownPanel().getByText("The outcome is unknown");

    /** Increments a new counter from 1 to 2, and loses the response. */
    async function changeUnheard(key: string): Promise<void> {
      await fetch(node.key("notes", key), { method: "PATCH", body: '{"increment":1}' });
      own = await watchedPage(browser, [node.url]);
      sent = [];
      await own.page.route(/\/v1\/kv\//, async (route) => {
        if (route.request().method() !== "PATCH" || sent.push(route.request().headers()) > 1)
          return route.continue();
        await route.fetch();
        await route.abort();
      });
      await own.page.goto(`${node.url}/ui#/keys/notes?key=${key}`);
      await press("Change");
      await ownPanel().getByLabel("Change", { exact: true }).fill('{"increment":1}');
      await press("Change");
      await unknown().waitFor();
    }
    async function changeAgain(key: string): Promise<string> {
      await press("Change");
      await ownPanel().getByText("Changed: ").waitFor();
      return (await read(key)).value;
    }
    afterEach(() => own.close());

    test("the unchanged draft counts once, also after a look at another key", async () => {
      await changeUnheard("once");
      expect(await unknown().innerText()).toContain("Send the unchanged draft again before");
      for (const key of ["other", "once"]) {
        await own.page.goto(`${node.url}/ui#/keys/notes?key=${key}`);
        await ownPanel().getByRole("heading", { name: key }).waitFor();
      }
      expect(await changeAgain("once")).toBe("2");
      expect(sent.map((headers) => headers["x-attempt"])).toEqual(["first", undefined]);
    });

    test("a changed draft is a new write", async () => {
      await changeUnheard("other-draft");
      await ownPanel().getByLabel("Change", { exact: true }).fill('{"increment":5}');
      expect(await changeAgain("other-draft")).toBe("7");
    });

    test("the draft is a new write after nine minutes", async () => {
      await changeUnheard("late");
      await own.page.clock.setSystemTime(Date.now() + 9 * 60_000);
      expect(await changeAgain("late")).toBe("3");
    });
  });

  test("New key asks for a name, and opens the editor of that key", async () => {
    await page.goto(`${node.url}/ui#/keys/notes`);
    await page.getByRole("button", { name: "New key" }).click();
    const dialog = page.getByRole("dialog", { name: "New key" });
    expect(await dialog.getByRole("button", { name: "Continue" }).isDisabled()).toBe(true);
    await page.keyboard.type("fresh/one");
    await page.keyboard.press("Enter");
    await editor().fill("tea");
    await click("Save");
    await panel().getByText("Saved: ").waitFor();
    expect((await read("fresh/one")).value).toBe("tea");
    expect(await panel().getByText("exists already").count()).toBe(0);
  });

  test("New key says that the key exists, also if it is open", async () => {
    await store("taken", { value: "tea" });
    await open("taken");
    await page.getByRole("button", { name: "New key" }).click();
    await page.getByLabel("Name of the key").fill("taken");
    await page.keyboard.press("Enter");
    await panel().getByText("This key exists already").waitFor();
  });

  test.each([
    ["Metadata", "created by: me", 'Cannot send the metadata name "created by"'],
    ["TTL", "7 дней", 'Cannot read the TTL "7 дней"'],
    ["Type", "текст", "Cannot send the Content-Type"],
  ])("the field %s is named if it cannot be sent", async (field, text, words) => {
    await store(field, { value: "tea" });
    await open(field);
    await click("Edit");
    await panel()
      .getByLabel(new RegExp(`^${field}`))
      .fill(text);
    await click("Save");
    await panel().getByRole("alert").getByText(words).waitFor();
    await click("Cancel");
  });

  test.each([
    ["long", "a".repeat(300_000), {}, "it is larger than 256 KiB"],
    ["binary", new Uint8Array([255]), {}, "it is not text in UTF-8"],
    ["lines", "a\r\nb", {}, "it has carriage returns"],
    ["packed", "a", { "Content-Encoding": "gzip" }, 'cannot undo its encoding "gzip"'],
  ])("the value %p says why it has no Edit button", async (key, body, headers, words) => {
    await fetch(node.key("notes", key), { method: "PUT", body, headers });
    await open(key);
    await panel().getByText(words).waitFor();
    expect(await panel().getByRole("button", { name: "Edit", exact: true }).count()).toBe(0);
  });

  test("a read-only bucket is offered no edit", async () => {
    await fetch(node.key("frozen", "k"), { method: "PUT", body: "tea" });
    await fetch(`${node.url}/v1/buckets/frozen`, { method: "PUT", body: '{"readOnly":true}' });
    await page.goto(`${node.url}/ui#/keys/frozen?key=k`);
    await panel().getByText("This bucket is read-only.").waitFor();
    expect(
      await panel()
        .getByRole("button", { name: /^(Edit|Delete)$/ })
        .count(),
    ).toBe(0);
  });

  test("the overview does not count 0 conflicts after a scan that has stopped early", async () => {
    const rows = Array.from({ length: 6100 }, (_, at) => `{"key":"k${at}","value":"1"}`);
    await fetch(`${node.url}/v1/import/many`, { method: "POST", body: rows.join("\n") });
    const own = await watchedPage(browser, [node.url]);
    await own.page.goto(`${node.url}/ui`);
    const fact = own.page.locator(".fact", { hasText: "Conflicts" });
    await fact.getByText("keys").waitFor();
    expect(await fact.innerText()).toMatch(/\?\s+none in [\d,]+ keys, the rest not scanned/);
    await own.close();
  });

  test("the overview shows the estimate of the keys during its scan, and names a full bucket", async () => {
    await fetch(node.key("full", "key"), { method: "PUT", body: "value" });
    const headers = { "Content-Type": "application/json" };
    await fetch(`${node.url}/v1/buckets/full`, {
      method: "PUT",
      headers,
      body: '{"quotaBytes":1}',
    });
    const own = await watchedPage(browser, [node.url]);
    await own.page.route(/\/v1\/kv\//, () => {});
    await own.page.goto(`${node.url}/ui`);
    await own.page.locator(".fact", { hasText: "Keys" }).getByText(/[1-9]/).waitFor();
    await own.page.locator(".fact", { hasText: "Conflicts" }).getByText("scanning").waitFor();
    await own.page.getByRole("region", { name: "Findings" }).getByText("in bucket full").waitFor();
    await own.close();
  });

  test("Keys says nothing of the buckets until it has them", async () => {
    const own = await watchedPage(browser, [node.url]);
    const loaded = Promise.withResolvers<void>();
    await own.page.route(/\/v1\/buckets$/, (route) => loaded.promise.then(() => route.continue()));
    await own.page.goto(`${node.url}/ui#/keys`);
    const list = own.page.getByRole("region", { name: "List of keys" });
    expect(await list.innerText()).not.toContain("no buckets");
    loaded.resolve();
    await own.page.waitForURL(/#\/keys\/\w/);
    await own.close();
  });

  test("every write had an idempotency key of its own, for a browser may repeat it", () => {
    expect(idempotencyKeys.length).toBeGreaterThan(5);
    expect(idempotencyKeys).not.toContain(undefined);
    expect(new Set(idempotencyKeys).size).toBe(idempotencyKeys.length);
  });

  test("nothing went wrong on the way", () => {
    expect(watched.troubles).toEqual([]);
  });
});
