/**
 * The dashboard of real nodes in a real browser: it shows a node that dies, resolves siblings, and does nothing that a key tells
 * it to. One cluster and one browser for the file; what kills a node comes last.
 *
 * With `HUTCH_SCREENSHOTS=DIR` it also takes the pictures of the README: `HUTCH_SCREENSHOTS=docs/images bun test test/e2e/browser/dashboard.test.ts`.
 */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page, Request } from "playwright-core";
import { put, untilAllUp } from "../../harness/cluster-eyes.ts";
import { until } from "../../harness/until.ts";
import { describeUnless, testUnless } from "../../harness/skips.ts";
import {
  noBrowser,
  overflowOf,
  startBrowser,
  type WatchedPage,
  watchedPage,
} from "../../ui/browser.ts";
import { takeScreenshots } from "../../ui/screenshots.ts";
import { seedDashboard } from "../../ui/seed.ts";
import { ClusterProcess, hutch, NodeProcess } from "../../harness/node-process.ts";
import { EXCUSES } from "../../harness/excuses.ts";

/** Whole programs start here, on a machine that may be busy. */

const SCREENSHOTS = process.env["HUTCH_SCREENSHOTS"] ?? "";
/** The pictures show a finer ring than the tests need. */
const PARTITIONS = SCREENSHOTS === "" ? "16" : "64";
const LARGE = randomBytes(1536 * 1024);

describeUnless(noBrowser)("the dashboard in a browser", () => {
  let directory: string;
  let cluster: ClusterProcess;
  let browser: Browser;
  let watched: WatchedPage;
  let page: Page;

  /** To a view; a change of the address without a new page. */
  const go = async (hash: string): Promise<void> => {
    await page.goto(`${cluster.url(0)}/ui${hash}`);
  };
  const keyOf = (bucket: string, key: string): string =>
    `#/keys/${bucket}?key=${encodeURIComponent(key)}`;
  const panel = () => page.getByRole("region", { name: "Key", exact: true });
  const contextOf = (answer: Response): string => answer.headers.get("x-causal-context")!;

  async function setBucket(name: string, properties: object): Promise<void> {
    const answer = await patchJson(`${cluster.url(0)}/v1/buckets/${name}`, properties);
    expect([answer.status, await answer.text()]).toEqual([200, expect.any(String)]);
  }

  /** Two writers that know the same and not each other. */
  async function makeConflict(key: string, left: string, right: string): Promise<void> {
    const url = cluster.key(0, "demo", key);
    const first = { "X-Causal-Context": contextOf(await put(url, "before")) };
    expect((await put(url, left, first)).status).toBe(204);
    expect((await put(url, right, first)).status).toBe(204);
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "hutch-dashboard-"));
    [cluster, browser] = await Promise.all([
      ClusterProcess.start(3, directory, {
        args: ["--partitions", PARTITIONS],
      }),
      startBrowser(),
    ]);
    await untilAllUp(cluster);
    watched = await watchedPage(browser, [cluster.url(0)]);
    page = watched.page;
  });

  afterAll(async () => {
    await browser?.close();
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  test("it opens at /ui and shows every node up", async () => {
    await go("");
    for (const id of ["n1", "n2", "n3"])
      await page.getByText(id, { exact: true }).first().waitFor();
    expect(await page.title()).toContain("hutch");
  });

  test("an overview without requests says how to send one, and shows no failures", async () => {
    await go("#/");
    const command = await page.getByText("curl -X PUT").innerText();
    expect(command).toBe(`curl -X PUT ${cluster.url(0)}/v1/kv/demo/hello -d hi`);
    expect(await page.getByText("failed").count()).toBe(0);
    // The nodes' own entries are nobody's keys.
    await page.locator(".fact", { hasText: "Keys" }).getByText("0", { exact: true }).waitFor();
    expect(await page.locator(".brand").innerText()).toMatch(/^hutch\s*overview$/);
  });

  test("the layout says whether there are enough nodes", async () => {
    await go("#/layout");
    await page.getByText("The cluster has the recommended number of nodes").waitFor();
  });

  test("two carts clash, are merged, and go away again, each with one click, beside keys of the user, too", async () => {
    const cart = cluster.key(0, "sample-carts", "ada");
    const click = (name: string) => page.getByRole("button", { name }).click();
    await go("#/conflicts");
    await page.getByText("The store has no keys.").waitFor();
    await put(cluster.key(0, "demo", "own"), "mine");
    await page.getByRole("button", { name: "Scan again" }).click();
    await page.getByText("All keys were scanned: 1 key in 1 bucket.").waitFor();
    expect((await fetch(cart)).status).toBe(404);

    await click("Create a sample conflict");
    for (const [device, item] of [
      ["phone", "honey"],
      ["laptop", "sugar"],
    ] as const)
      await page.getByRole("article", { name: device }).getByText(item).waitFor();
    await page.getByRole("link", { name: "sample-carts/ada 2 values" }).waitFor();
    expect((await fetch(cart)).status).toBe(300);

    await click("Merge the carts");
    await page.getByRole("heading", { name: "No conflicts" }).waitFor();
    const { items } = (await (await fetch(cart)).json()) as { items: string[] };
    expect(items.sort()).toEqual(["honey", "sugar", "tea"]);

    await click("Remove the sample bucket");
    await page.getByRole("button", { name: "Create a sample conflict" }).waitFor();
    const { buckets } = (await (await fetch(`${cluster.url(0)}/v1/buckets`)).json()) as {
      buckets: unknown[];
    };
    expect(buckets).toHaveLength(1);
  });

  test("what a PUT without a context replaced is counted beside the conflicts, with the way to keep both", async () => {
    await put(cluster.key(0, "demo", "own"), "yours");
    const nodes = [0, 1, 2].map((index) => fetch(`${cluster.url(index)}/metrics`));
    const counts = await Promise.all(nodes.map(async (answer) => (await answer).text()));
    const minter = counts.findIndex((text) => text.includes("hutch_replaced_unread_total 1"));
    const its = await watchedPage(browser, [cluster.url(minter)]);
    await its.page.goto(`${cluster.url(minter)}/ui#/conflicts`);
    await its.page.getByText("1 PUT without a context replaced a value").waitFor();
    await its.page.getByText("X-Causal-Context").waitFor();
    await its.close();
    expect(its.troubles).toEqual([]);
  });

  test("conflicts are counted on the overview, and each is a link to where it is merged", async () => {
    await makeConflict("met", "one", "other");
    await go("#/ring");
    await go("#/");
    await page.locator(".fact", { hasText: "Conflicts" }).getByText("1", { exact: true }).waitFor();
    await page.getByRole("link", { name: "Conflicts" }).last().click();
    await page.getByRole("link", { name: "demo/met 2 values" }).click();
    await panel().getByRole("button", { name: "Keep A", exact: true }).click();
    await panel().getByText("Resolved: ").waitFor();
  });

  test("a conflict is shown side by side and resolved with a click", async () => {
    await makeConflict("cart", "apples\nbread", "apples\nmilk");
    await go(keyOf("demo", "cart"));
    await panel().getByText("2 siblings.").waitFor();
    const left = panel().getByRole("article", { name: "Sibling A" });
    expect(await left.getByLabel("Value of sibling A", { exact: true }).innerText()).toBe(
      "apples\nmilk",
    );
    expect(await panel().getByLabel("Lines that differ").innerText()).toContain("+ bread");

    await panel().getByRole("button", { name: "Keep A", exact: true }).click();
    await panel().getByText("Resolved: ").waitFor();
    expect(await panel().getByLabel("Value", { exact: true }).innerText()).toBe("apples\nmilk");
    const read = await fetch(cluster.key(1, "demo", "cart"));
    expect([read.status, await read.text()]).toEqual([200, "apples\nmilk"]);
  });

  test("siblings are merged in an editor, and a value that came meanwhile is not replaced", async () => {
    await makeConflict("list", "a\nb", "a\nc");
    await go(keyOf("demo", "list"));
    await panel().getByRole("button", { name: "Keep all, merged in an editor" }).click();
    const value = panel().getByLabel("Value", { exact: true }).last();
    expect(await value.inputValue()).toBe("a\nc\nb");

    const before = contextOf(await fetch(cluster.key(0, "demo", "list")));
    const other = { "X-Causal-Context": before };
    expect((await put(cluster.key(0, "demo", "list"), "elsewhere", other)).status).toBe(204);
    await panel().getByRole("button", { name: "Save" }).click();
    await panel().getByText("The key has changed or expired").waitFor();
    await panel().locator("pre", { hasText: "elsewhere" }).waitFor();
    expect(await value.inputValue()).toBe("a\nc\nb");
    const read = await fetch(cluster.key(2, "demo", "list"));
    expect([read.status, await read.text()]).toEqual([200, "elsewhere"]);
    expect(watched.troubles.splice(0)).toEqual([expect.stringContaining("status of 412")]);
  });

  test("a value is edited with its type and metadata kept, and deleted after a question", async () => {
    const url = cluster.key(0, "demo", "note");
    await put(url, '{"n":1}', {
      "Content-Type": "application/json",
      "X-Meta-Owner": Buffer.from("Zoë").toString("latin1"),
    });
    await go(keyOf("demo", "note"));
    await panel().getByRole("button", { name: "Edit" }).click();
    await panel().getByLabel("Value", { exact: true }).last().fill('{"n":2}');
    await panel().getByRole("button", { name: "Save" }).click();
    await panel().getByText("Saved: ").waitFor();
    const read = await fetch(url);
    expect([await read.text(), read.headers.get("content-type")]).toEqual([
      '{"n":2}',
      "application/json",
    ]);
    await panel().getByText("Zoë").waitFor();

    await panel().getByRole("button", { name: "Delete" }).click();
    const question = page.getByRole("dialog");
    await question.getByText("Delete demo/note?").waitFor();
    await page.keyboard.press("Escape");
    await question.waitFor({ state: "detached" });
    expect((await fetch(url)).status).toBe(200);
    await panel().getByRole("button", { name: "Delete" }).click();
    await question.getByRole("button", { name: "Delete" }).click();
    await panel().getByText("This key is deleted or has expired.").waitFor();
    expect((await fetch(url)).status).toBe(404);
  });

  test("on a phone the word about a write is in sight, wherever the button was", async () => {
    const lines = "line\n".repeat(40);
    await put(cluster.key(0, "demo", "long"), lines, { "Content-Type": "text/plain" });
    const phone = await watchedPage(browser, [cluster.url(0)], { width: 390, height: 700 });
    await phone.page.goto(`${cluster.url(0)}/ui${keyOf("demo", "long")}`);
    await phone.page.getByRole("button", { name: "Edit" }).click();
    await phone.page.getByRole("button", { name: "Save" }).click();
    const word = phone.page.getByText("Saved: ");
    await word.waitFor();
    await phone.page.getByRole("button", { name: "Edit" }).waitFor();
    const { y, height } = (await word.boundingBox())!;
    expect([y > 0, y + height < 700]).toEqual([true, true]);
    await phone.close();
  });

  test("a key, value and metadata that are markup are text and do nothing", async () => {
    const markup =
      "<img src=x onerror=\"window.wasRun=1;alert('x')\"><script>window.wasRun=2</script>";
    const url = cluster.key(0, "evil", encodeURIComponent(markup));
    const headers = { "Content-Type": "text/html", "X-Meta-Note": markup };
    expect((await put(url, markup, headers)).status).toBe(204);
    await go("#/keys/evil?by=");
    await page.getByRole("list", { name: "Keys" }).getByText(markup).click();
    await panel().getByRole("heading", { name: markup }).waitFor();
    expect(await panel().getByLabel("Value", { exact: true }).innerText()).toBe(markup);
    expect(await panel().getByText(markup).count()).toBe(3);
    await go("#/keys/<img src=x onerror=window.wasRun=3>?prefix=<b>");
    await page.getByRole("alert").first().waitFor();
    expect(await page.evaluate<unknown>("window.wasRun")).toBeUndefined();
    expect(await page.locator("#app img[src=x], #app script").count()).toBe(0);
  });

  test("keys that are not UTF-8, or that a URL cannot carry, open like any other", async () => {
    const bytes = Buffer.from([0xff, 0x00, 0x61]).toString("base64url");
    await put(`${cluster.url(0)}/v1/kv64/odd/${bytes}`, "from bytes");
    await put(
      `${cluster.url(0)}/v1/kv64/odd/${Buffer.from("a/../b").toString("base64url")}`,
      "dots",
    );
    await go("#/keys/odd?by=");
    for (const [name, value] of [
      ["\\xff\\x00a", "from bytes"],
      ["a/../b", "dots"],
    ] as const) {
      await page.getByRole("list", { name: "Keys" }).getByText(name).click();
      await panel().getByLabel("Value", { exact: true }).getByText(value).waitFor();
    }
  });

  test("the list shows at once what others write and delete", async () => {
    await put(cluster.key(0, "lively", "first"), "1");
    await go("#/keys/lively");
    const list = page.getByRole("list", { name: "Keys" });
    await list.getByText("first").waitFor();
    await put(cluster.key(1, "lively", "second"), "2");
    await list.getByText("second").waitFor();
    await fetch(cluster.key(2, "lively", "first"), { method: "DELETE" });
    await list.getByText("first").waitFor({ state: "detached" });
  });

  test("the keyboard alone: / searches, arrows walk, Enter opens, Esc goes back", async () => {
    await Promise.all(
      ["ka", "kb", "kc"].map((key) => put(cluster.key(0, "walk", key), `of ${key}`)),
    );
    await go("#/keys/walk");
    await page.getByRole("list", { name: "Keys" }).waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("k");
    await page.waitForURL(/prefix=k/);
    await page.getByRole("button", { name: /^kc/ }).waitFor();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await panel().getByText("of kb").waitFor();
    expect(await focused(page)).toBe("walk/kb");
    await page.keyboard.press("Escape");
    await panel().waitFor({ state: "detached" });
    expect(await focused(page)).toContain("kb");
  });

  describe("what is typed into the search stays, however fast or slow it comes", () => {
    const bucket = () => page.getByRole("combobox", { name: "Bucket", exact: true });
    const prefix = () => page.getByLabel("Keys that start with");
    const isShown = (...fields: string[]) =>
      until(
        `the fields say ${fields.join(", ")}`,
        () => Promise.all([bucket().inputValue(), prefix().inputValue()]),
        (texts) => Bun.deepEquals(texts, fields),
      );

    test("a bucket with a pause in its name, while the page is drawn anew", async () => {
      await put(cluster.key(0, "typed", "k1"), "of typed");
      await go("#/keys/demo");
      await bucket().selectText();
      await page.keyboard.type("ty");
      await page.evaluate(`location.replace("#/keys/demo?prefix=x")`);
      await page.getByText("No keys here with this prefix").waitFor();
      await page.keyboard.type("ped");
      expect(await bucket().inputValue()).toBe("typed");
      await page.keyboard.press("Enter");
      await page.waitForURL(/keys\/typed$/);
    });

    test("a bucket, Enter and away again before anything is drawn: the field says where we are", async () => {
      await go("#/keys/demo?prefix=x");
      await page.getByText("No keys here with this prefix").waitFor();
      await page.evaluate(`(() => {
        const field = document.querySelector("[list=bucket-names]");
        field.focus();
        field.select();
        document.execCommand("insertText", false, "typed");
        field.dispatchEvent(new Event("change", { bubbles: true }));
        location.hash = "#/keys/demo";
      })()`);
      await isShown("demo", "");
    });

    test.each(["k1", "k"])("a bucket, Tab and %p in one go", async (text) => {
      await go("#/keys/demo?prefix=old");
      await isShown("demo", "old");
      // In one task of the page nothing is drawn between the letters.
      await page.evaluate(typeAtOnce("typed", text));
      await page.waitForURL(new RegExp(`keys/typed\\?prefix=${text}$`));
      expect(await prefix().inputValue()).toBe(text);
    });

    test("bucket/key and Enter opens the key, unless the open bucket has one of that name", async () => {
      await go("#/keys/demo");
      await prefix().fill("typed/k1");
      await page.keyboard.press("Enter");
      await panel().getByText("of typed").waitFor();
      expect(page.url()).toEndWith("#/keys/typed?key=k1");
      expect(await prefix().inputValue()).toBe("");

      await put(cluster.key(0, "demo", "typed/k1"), "of demo");
      await go("#/keys/demo");
      await prefix().fill("typed/k1");
      await page.keyboard.press("Enter");
      await panel().getByText("of demo").waitFor();
    });
  });

  test("a long list is a page after the other, never more than 100 rows", async () => {
    const ops = Array.from({ length: 250 }, (_, i) => ({
      op: "put",
      bucket: "many",
      key: `key-${String(i).padStart(4, "0")}`,
      value: "x",
    }));
    // On a busy machine an operation may run out of time.
    await until(
      "250 keys are written",
      async () => {
        const answer = await fetch(`${cluster.url(0)}/v1/batch`, {
          method: "POST",
          body: JSON.stringify({ ops }),
        });
        return ((await answer.json()) as { results: { status: number }[] }).results;
      },
      (results) => results.every(({ status }) => status === 204),
    );
    await go("#/keys/many?by=");
    const rows = page.getByRole("list", { name: "Keys" }).getByRole("listitem");
    await page.getByRole("button", { name: /^key-0099/ }).waitFor();
    expect(await rows.count()).toBe(100);
    await page.getByRole("button", { name: "Next" }).click();
    await page.getByRole("button", { name: /^key-0100/ }).waitFor();
    await page.getByRole("button", { name: "Next" }).click();
    await page.getByRole("button", { name: /^key-0249/ }).waitFor();
    expect(await rows.count()).toBe(50);
    await page.getByRole("button", { name: "Previous" }).click();
    await page.getByRole("button", { name: /^key-0100/ }).waitFor();
  });

  test.each([
    ["locks", { strong: true }],
    ["pages", { cache: {} }],
  ])(
    "a key of the bucket %s with %j is edited and deleted at the default level",
    async (bucket, properties) => {
      await setBucket(bucket, properties);
      const url = cluster.key(0, bucket, "door");
      await until(
        "the bucket takes writes",
        () => put(url, "open"),
        ({ ok }) => ok,
      );
      await go(keyOf(bucket, "door"));
      await panel().getByRole("button", { name: "Edit" }).click();
      await panel().getByLabel("Value", { exact: true }).last().fill("shut");
      await panel().getByRole("button", { name: "Save" }).click();
      await panel().locator("pre", { hasText: "shut" }).waitFor();
      expect(await (await fetch(url)).text()).toBe("shut");
      await panel().getByRole("button", { name: "Delete" }).click();
      await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
      await panel().getByRole("button", { name: "Write a value" }).waitFor();
      expect((await fetch(url)).status).toBe(404);
    },
  );

  test("the list of buckets shows kind and properties, and links to the keys", async () => {
    await setBucket("sessions", { conflicts: "lww", ttl: 5400, quotaBytes: "1GiB" });
    await go("#/buckets");
    const row = (name: string) => page.getByRole("row", { name });
    expect(await row("sessions").innerText()).toMatch(
      /last write wins.*n = 3.*TTL 90m.*quota 1.0 GiB/s,
    );
    expect(await row("locks").innerText()).toContain("strong");
    expect(await row("pages").innerText()).toMatch(/cache.*64.0 MiB per node, lru/s);
    expect(await row("many").innerText()).toMatch(/ordinary\s+[\d,]+\s+[\d.]+ (B|KiB)/);
    await page.getByRole("link", { name: "many" }).click();
    await page.getByRole("button", { name: /^key-0000/ }).waitFor();
  });

  test("1,000 buckets are paged, sorted and filtered", async () => {
    const buckets = Array.from({ length: 1000 }, (_, i) => ({
      name: `tenant-${i}`,
      n: 3,
      size: { keys: i, bytes: 1024 * i, ageMs: i === 775 ? 200_000 : 3000 },
    }));
    const response = { json: { buckets }, headers: { "X-Node": "n1" } };
    await page.route("**/v1/buckets", (route) => route.fulfill(response));
    await go("#/buckets");
    await page.getByText("Page 1 of 20").waitFor();
    const rows = page.locator("tbody tr");
    expect(await rows.count()).toBe(50);
    await page.getByLabel("Sort by").selectOption("Size");
    await page.getByRole("button", { name: "Next" }).click();
    await rows.first().getByText("949.0 KiB").waitFor();
    await page.getByLabel("Filter").fill("tenant-77");
    await page.getByText("11 of 1,000 buckets").waitFor();
    expect(await rows.count()).toBe(11);
    const marked = rows.filter({ has: page.locator(".is-warn") });
    expect(await marked.allInnerTexts()).toEqual([expect.stringMatching(/tenant-775.*3 min ago/s)]);
    await page.unrouteAll();
  });

  test.each(["png", "jpeg", "webp"])("a %s image is shown", async (format) => {
    const dataUrl = await page.evaluate<string>(
      `document.createElement("canvas").toDataURL("image/${format}")`,
    );
    expect(dataUrl).toStartWith(`data:image/${format};`);
    const body = Buffer.from(dataUrl.split(",")[1]!, "base64");
    await fetch(cluster.key(0, "media", format), { method: "PUT", body });
    await go(keyOf("media", format));
    await panel().getByRole("heading", { name: format }).waitFor();
    const width = `document.querySelector(".value-image img")?.naturalWidth`;
    await until(
      "the image is decoded",
      () => page.evaluate(width),
      (pixels) => pixels === 300,
    );
  });

  test("HTML and SVG stay text whatever their content type claims", async () => {
    const svg = '<svg xmlns="http://www.w3.org/2000/svg" onload="window.wasRun=1"></svg>';
    const html = "<!doctype html><script>window.wasRun=2</script>";
    for (const [markup, type] of [
      [svg, "image/svg+xml"],
      [svg, "image/png"],
      [html, "text/html"],
      [html, "image/jpeg"],
    ] as const) {
      const key = `markup-${type}`;
      await put(cluster.key(0, "media", key), markup, { "Content-Type": type });
      await go(keyOf("media", key));
      await panel().getByText(type, { exact: true }).waitFor();
      expect(await panel().getByLabel("Value", { exact: true }).innerText()).toBe(markup);
      expect(await page.locator(".value *, main img, iframe, object, embed").count()).toBe(0);
    }
    expect(await page.evaluate<unknown>("window.wasRun")).toBeUndefined();
  });

  test.each([
    ["whole", "16MiB"],
    ["chunked", "1GiB"],
  ])(
    "a large value that is stored %s is transferred only for its download",
    async (bucket, valueBytesMax) => {
      await setBucket(bucket, { valueBytesMax, blindPut: "sibling" });
      // Beside the browser and other tests, a write of this size may miss the default timeout.
      const headers = { "X-Timeout": "20s" };
      const store = (body: Buffer) =>
        fetch(cluster.key(0, bucket, "films/a.bin"), { method: "PUT", body, headers });
      expect((await store(LARGE)).status).toBe(204);
      const reads: string[] = [];
      const note = (request: Request): void => {
        if (request.url().endsWith("a.bin")) reads.push(request.method());
      };
      page.on("request", note);
      await go(keyOf(bucket, "films/a.bin"));
      await panel().getByText("Large value: 1.5 MiB").waitFor();
      page.off("request", note);
      expect(reads).toEqual(["HEAD"]);
      expect(await downloadOf(page)).toEqual(["a.bin", Bun.hash(LARGE)]);

      const newer = LARGE.subarray(1);
      expect((await store(newer)).status).toBe(204);
      await panel().getByRole("button", { name: "Read again" }).click();
      await panel().getByText("2 siblings.").waitFor();
      expect(await downloadOf(page)).toEqual(["a.bin", Bun.hash(newer)]);
      const keep = panel().getByRole("button", { name: "Keep A", exact: true });
      expect(await keep.isDisabled()).toBe(bucket === "chunked");
    },
  );

  test("a form on a page of another site changes nothing", async () => {
    const target = `${cluster.url(0)}/v1/kv/forged`;
    const foreign = Bun.serve({
      port: 0,
      hostname: "127.0.0.1",
      fetch: () =>
        new Response(
          `<form method="post" enctype="text/plain" action="${target}"><input name="a" value="b"><button>go</button></form>`,
          { headers: { "Content-Type": "text/html" } },
        ),
    });
    const other = await watchedPage(browser, [foreign.url.origin, cluster.url(0)]);
    try {
      await other.page.goto(foreign.url.href);
      const [answer] = await Promise.all([
        other.page.waitForResponse(target),
        other.page.getByRole("button").click(),
      ]);
      expect(answer.status()).toBe(403);
    } finally {
      await other.close();
      await foreign.stop(true);
    }
    const list = (await (await fetch(target)).json()) as { keys: unknown[] };
    expect(list.keys).toEqual([]);
  });

  test("on 360 pixels nothing is wider than the page, and axe finds nothing, light and dark", async () => {
    await makeConflict("narrow", "one\n".repeat(3), `long ${"word ".repeat(60)}`);
    const axe = readFileSync(AXE_PATH, "utf8");
    for (const [colorScheme, width] of [
      ["light", 360],
      ["dark", 1280],
    ] as const) {
      const narrow = await watchedPage(browser, [cluster.url(0)], { width, colorScheme });
      await narrow.page.goto(`${cluster.url(0)}/ui`);
      await narrow.page.evaluate(axe);
      const views = await narrow.page.evaluate<string[]>(HREFS);
      for (const hash of [...views, keyOf("demo", "narrow")]) {
        await narrow.page.evaluate(`location.hash = ${JSON.stringify(hash)}`);
        await narrow.page.locator("main h1").first().waitFor();
        await narrow.page.locator("[aria-busy=true]").waitFor({ state: "detached" });
        expect([hash, await overflowOf(narrow.page)]).toEqual([hash, 0]);
        expect([hash, await narrow.page.evaluate(AXE)]).toEqual([hash, []]);
      }
      expect(narrow.troubles).toEqual([]);
      await narrow.close();
    }
  });

  test("a node that is killed is shown down on the ring within seconds, without a reload", async () => {
    await put(cluster.key(0, "demo", "held"), "by all");
    await go("#/ring");
    await page.evaluate("window.isSamePage = true");
    const outlined = page.locator(".ring .is-down-arc").first();
    await page.locator(".ring path").first().waitFor();
    expect(await outlined.count()).toBe(0);
    await cluster.kill(2, "SIGKILL");
    await outlined.waitFor();
    await page.getByText("down", { exact: true }).first().waitFor();
    await page.locator(".pulse:has(.dot.is-down)").getByText("1 node down").waitFor();

    await page.evaluate("location.hash = '#/'");
    await page.getByRole("heading", { name: "n3 is down" }).waitFor();
    await page
      .getByRole("region", { name: "Findings" })
      .getByText("n3", { exact: true })
      .first()
      .waitFor();
    await page.evaluate(`location.hash = ${JSON.stringify(keyOf("demo", "held"))}`);
    await panel().getByText("n3 does not respond.").waitFor();
    await panel()
      .getByRole("img", { name: /n3 no response/ })
      .waitFor();
    expect(await page.evaluate<unknown>("window.isSamePage")).toBe(true);
  });

  test("a page that is opened after the incident shows it, and no partition as verified", async () => {
    await until("the outage is recorded", async () =>
      (await (await fetch(`${cluster.url(1)}/v1/admin/history?node=n1`)).text()).includes(
        '"nodesDown":1',
      ),
    );
    const late = await watchedPage(browser, [cluster.url(0)]);
    await late.page.goto(`${cluster.url(0)}/ui`);
    // No key is read or written any more, so only the history can fill the chart.
    await late.page
      .locator("figure", { hasText: "Latency on n1" })
      .getByText("a node was down")
      .waitFor();
    await late.page.locator(".fact", { hasText: "Repair" }).getByText("incomplete").waitFor();
    // One reading of both, because the column of dead bytes comes and goes.
    const table = await late.page.locator("table", { hasText: "Data on disk" }).innerText();
    const row = table.slice(table.lastIndexOf("n3"));
    expect(row.match(/–/g)).toHaveLength(table.includes("Dead bytes") ? 4 : 3);
    const { stdout } = await hutch(["repair", "--show", "--url", cluster.url(0)]);
    expect(stdout).toContain("incomplete  the replicas on 1 down node");
    await late.page.goto(`${cluster.url(0)}/ui#/repair`);
    await late.page.getByText("n3 is down. The replicas there").waitFor();
    await late.page
      .getByTitle("a replica is down")
      .nth(Number(PARTITIONS) - 1)
      .waitFor();
    await late.close();
    expect(late.troubles).toEqual([]);
  });

  test("if the history cannot be read, the charts begin with the page", async () => {
    const { page: old, close } = await watchedPage(browser, [cluster.url(0)]);
    await old.route("**/v1/admin/history*", (route) => route.fulfill({ status: 404 }));
    await old.goto(`${cluster.url(0)}/ui`);
    await old.getByText("The charts begin when this page was opened").waitFor();
    await put(cluster.key(0, "demo", "held"), "again");
    await old.locator("figure canvas").first().waitFor();
    await close();
  });

  test("the charts of memory and pauses are left out for a node that reports neither", async () => {
    const { page: shown, troubles, close } = await watchedPage(browser, [cluster.url(0)]);
    const charts = shown.locator("figure", { hasText: /Memory on n1|Longest GC pause on n1/ });
    await shown.goto(`${cluster.url(0)}/ui`);
    await charts.getByText(/without mapped files [\d.]+ MiB/).waitFor();
    expect(await charts.count()).toBe(2);
    await shown.addInitScript(`{
      const { parse } = JSON;
      JSON.parse = (text) => parse(text, (name, value) => (name === "runtime" ? undefined : value));
      Response.prototype.json = async function () { return JSON.parse(await this.text()); };
    }`);
    await shown.reload();
    await shown.locator("figure canvas").first().waitFor();
    expect(await charts.count()).toBe(0);
    await close();
    expect(troubles).toEqual([]);
  });

  test("the hints for a node that is down fit 390 pixels", async () => {
    await put(cluster.key(0, "demo", "hinted"), "later");
    await page.setViewportSize({ width: 390, height: 800 });
    await go("#/hints");
    const table = page.getByRole("group", { name: "Hints" });
    await table.getByText("n3").waitFor();
    const hidden = "(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)";
    expect(await page.evaluate<number>(`${hidden}(document.querySelector(".table-scroll"))`)).toBe(
      0,
    );
    await page.setViewportSize({ width: 1280, height: 800 });
  });

  test("nothing went wrong on the way: no error, no dialog, no broken policy, no request elsewhere", () => {
    expect(watched.troubles).toEqual([]);
  });

  testUnless(SCREENSHOTS === "" ? EXCUSES.screenshots : undefined)(
    "the pictures of the README are taken, of a cluster with a dead node",
    async () => {
      await seedDashboard(cluster);
      await takeScreenshots(browser, cluster, SCREENSHOTS);
    },
  );

  test("a node that dies under its own page says so there, keeps what was seen, and names the others", async () => {
    const own = await watchedPage(browser, [cluster.url(1)]);
    await own.page.goto(`${cluster.url(1)}/ui`);
    await own.page.getByText("n1", { exact: true }).first().waitFor();
    await cluster.kill(1, "SIGKILL");
    const alarm = own.page.getByRole("alert");
    await alarm.getByText("n2 does not respond.").waitFor();
    expect(await alarm.getByRole("link", { name: "Open n1" }).getAttribute("href")).toBe(
      `${cluster.url(0)}/ui`,
    );
    await own.page.getByText("n1", { exact: true }).first().waitFor();
    await own.close();
  });

  test("a node that wants tokens asks for one, once, and then shows keys, downloads and a link that is down", async () => {
    const file = join(directory, "tokens.json");
    const made = await hutch([
      "token",
      "create",
      "--file",
      file,
      "--id",
      "ops",
      "--role",
      "read,write,metrics,admin",
    ]);
    const token = made.stdout.trim();
    const node = await NodeProcess.start(join(directory, "guarded"), {
      args: ["--auth-tokens", file],
    });
    const own = await watchedPage(browser, [node.url]);
    const unavailable = Bun.serve({
      port: 0,
      hostname: "127.0.0.1",
      fetch: () => new Response(null, { status: 503 }),
    });
    try {
      const headers = { Authorization: `Bearer ${token}` };
      expect((await put(node.key("demo", "secret"), "seen", headers)).status).toBe(204);
      await own.page.goto(`${node.url}/ui${keyOf("demo", "secret")}`);
      await own.page.getByLabel("Token").fill(token);
      await own.page.keyboard.press("Enter");
      await own.page.getByLabel("Value", { exact: true }).getByText("seen").waitFor();
      await own.page.locator(".pulse.is-live").waitFor();
      expect(await own.page.getByLabel("Token").count()).toBe(0);
      expect(await own.page.evaluate<string>("document.cookie + localStorage.length")).toBe("0");

      const bucket = `${node.url}/v1/buckets/demo`;
      expect((await patchJson(bucket, { valueBytesMax: "2MiB" }, headers)).status).toBe(200);
      await fetch(node.key("demo", "large"), { method: "PUT", headers, body: LARGE });
      await own.page.goto(`${node.url}/ui${keyOf("demo", "large")}`);
      await own.page.getByText("Large value:").waitFor();
      expect(await downloadOf(own.page)).toEqual(["large", Bun.hash(LARGE)]);
      await own.page.getByRole("button", { name: "Show" }).click();
      await own.page.getByText("Only the beginning is shown").waitFor();

      const link = { links: [unavailable.url.origin] };
      expect((await patchJson(`${node.url}/v1/buckets/orders`, link, headers)).status).toBe(200);
      await own.page.goto(`${node.url}/ui#/`);
      await own.page.getByRole("heading", { name: /^The link to .* is down$/ }).waitFor();
      expect(own.troubles.filter((each) => !each.includes("401"))).toEqual([]);
    } finally {
      await own.close();
      await node.end("SIGKILL");
      await unavailable.stop(true);
    }
  });
});

const patchJson = (url: string, body: object, headers = {}): Promise<Response> =>
  fetch(url, {
    method: "PATCH",
    headers: { ...headers, "Content-Type": "application/json" },
    body: JSON.stringify(body),
  });

/** Presses the first download button, and returns the name and the hash of the file. */
async function downloadOf(page: Page): Promise<unknown[]> {
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Download" }).first().click(),
  ]);
  return [download.suggestedFilename(), Bun.hash(readFileSync(await download.path()))];
}

const focused = (page: Page): Promise<string> =>
  page.evaluate<string>("document.activeElement.textContent");

/** Scripts for the page, as text: tests know no document. */
const typeAtOnce = (bucket: string, prefix: string): string => `(() => {
  const write = (selector, text) => {
    document.querySelector(selector).focus();
    document.activeElement.select();
    for (const letter of text) document.execCommand("insertText", false, letter);
  };
  write("[list=bucket-names]", ${JSON.stringify(bucket)});
  write("[data-search]", ${JSON.stringify(prefix)});
})()`;

const AXE_PATH = new URL(import.meta.resolve("axe-core/axe.min.js")).pathname;
const HREFS =
  "[...document.querySelectorAll('header nav a')].map((link) => link.getAttribute('href'))";
const AXE = `axe.run(document, { resultTypes: ["violations"] }).then(({ violations }) =>
  violations.map(({ id, nodes }) => id + ": " + nodes.map(({ html }) => html.slice(0, 120)).join(" | ")))`;
