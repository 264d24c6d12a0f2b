/** What the dashboard claims about a cluster of four nodes, in a real browser, while one is down and a fifth joins. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { put, routeOf, untilAllUp } from "../../harness/cluster-eyes.ts";
import { ClusterProcess, NodeProcess } from "../../harness/node-process.ts";
import { startSidecar } from "../../harness/sidecar-process.ts";
import { describeUnless } from "../../harness/skips.ts";
import { until } from "../../harness/until.ts";
import { noBrowser, startBrowser, type WatchedPage, watchedPage } from "../../ui/browser.ts";

/** Whole programs start here, on a machine that may be busy. */

const BUCKETS = {
  all: { consistency: "ALL" },
  one: { n: 2, consistency: "ONE" },
  pair: { n: 2, strict: true },
  plain: {},
  single: { n: 1 },
  sloppy: { n: 2 },
};

describeUnless(noBrowser)("the dashboard of four nodes", () => {
  let directory: string;
  let cluster: ClusterProcess;
  let joiner: NodeProcess | undefined;
  let browser: Browser;
  let watched: WatchedPage;
  let page: Page;
  /** By bucket, the URL of a key whose first replica is on n4. */
  const keys = new Map<string, string>();
  const go = (hash: string) => page.goto(`${cluster.url(0)}/ui${hash}`);

  async function keyOnLastNode(bucket: string): Promise<string> {
    for (let index = 0; index < 1000; index++)
      if ((await routeOf(cluster, 0, `${bucket}/k${index}`)).owners[0] === "n4")
        return cluster.key(0, bucket, `k${index}`);
    throw new Error("n4 is the first replica of no key");
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "hutch-dashboard-outage-"));
    [cluster, browser] = await Promise.all([
      ClusterProcess.start(4, directory, { args: ["--partitions", "16"] }),
      startBrowser(),
    ]);
    await untilAllUp(cluster);
    for (const [name, properties] of Object.entries(BUCKETS)) {
      const url = `${cluster.url(0)}/v1/buckets/${name}`;
      const headers = { "Content-Type": "application/json" };
      await until(
        `${name} is set`,
        async () => (await put(url, JSON.stringify(properties), headers)).ok,
      );
      const key = await keyOnLastNode(name);
      await until(
        `${name} has a key`,
        async () => (await put(key, "v", { "X-Consistency": "ALL" })).ok,
      );
      keys.set(name, key);
    }
    watched = await watchedPage(browser, [cluster.url(0)]);
    page = watched.page;
  });
  afterAll(async () => {
    await browser?.close();
    await joiner?.end("SIGKILL");
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  test("behind a sidecar that has stopped, it names that address and no node", async () => {
    await using sidecar = await startSidecar([cluster.url(0)]);
    const own = await watchedPage(browser, [sidecar.url]);
    await own.page.goto(`${sidecar.url}/ui`);
    await own.page.locator(".pulse.is-live .pulse-node").waitFor();
    process.kill(sidecar.pid, "SIGTERM");
    const banner = own.page.locator(".banner");
    await banner.getByText(`${new URL(sidecar.url).host} does not respond.`).waitFor();
    expect(await banner.innerText()).not.toMatch(/\bn\d/);
    expect(await own.page.locator(".pulse").innerText()).toBe("Not connected");
    await own.close();
  });

  test("a preview goes when its form changes", async () => {
    await go("#/layout");
    const card = page.getByRole("region", { name: "Stage a change" });
    const shown = card.locator("form ~ *");
    for (const change of [
      () => card.getByRole("spinbutton").fill("3"),
      () => card.getByRole("combobox").first().selectOption("n2"),
    ]) {
      await card.getByRole("button", { name: "Preview" }).click();
      await shown.first().waitFor();
      await change();
      await shown.first().waitFor({ state: "detached" });
    }
    expect(await card.innerText()).not.toContain("no effect");
  });

  test("the question before Apply goes when somebody stages something else", async () => {
    const post = async (action: string, body: object): Promise<void> => {
      const response = await fetch(`${cluster.url(0)}/v1/cluster/layout/${action}`, {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify(body),
      });
      expect(response.status).toBe(200);
    };
    await post("stage", { changes: [{ id: "n1", weight: 2 }] });
    await go("#/layout");
    await page.getByRole("button", { name: "Apply" }).click();
    await page.getByRole("dialog").waitFor();
    await post("stage", { changes: [{ id: "n2", weight: 3 }] });
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await post("revert", {});
  });

  test("the headline names exactly the buckets that fail while a node is down", async () => {
    await go("#/conflicts");
    // A node that has just paused serves no listing, and one bucket has no other replica.
    const whole = page.getByText("All keys were scanned: 6 keys in 6 buckets.");
    await until("a scan is complete", async () => {
      await whole.or(page.getByRole("heading", { name: "The scan is incomplete" })).waitFor();
      if (await whole.isVisible()) return true;
      await page.reload();
      return false;
    });
    await cluster.kill(3);
    await go("#/");
    await page.getByRole("heading", { name: "n4 is down" }).waitFor();
    const headline = page.locator(".health.is-bad");
    await headline
      .getByText("Reads or writes can fail in the buckets all, pair, single and sloppy.")
      .waitFor();
    const failing: string[] = [];
    for (const [name, url] of keys)
      if (!(await fetch(url)).ok || !(await put(url, "w")).ok) failing.push(name);
    expect(failing).toEqual(["all", "pair", "single", "sloppy"]);
  });

  test("Conflicts calls a partial scan incomplete, and scans one bucket", async () => {
    await go("#/conflicts");
    await page.getByRole("heading", { name: "The scan is incomplete" }).waitFor();
    await page.getByText(/Not all keys of .*single.* could be read/).waitFor();
    await page.getByLabel("Bucket").selectOption("plain");
    await page.getByRole("heading", { name: "No conflicts in plain" }).waitFor();
    expect(page.url()).toEndWith("#/conflicts?bucket=plain");
  });

  test("the ring shows a new node as joining until reads use it", async () => {
    await go("#/ring");
    // The change cannot end while n4 is down.
    joiner = await NodeProcess.start(join(directory, "n5"), {
      args: [
        "--node-id",
        "n5",
        "--rack",
        "rack5",
        "--preset",
        "local",
        "--seeds",
        cluster.peerAddress(0),
      ],
    });
    const row = page.getByRole("button", { name: /^n5/ });
    await row.getByText("joining").waitFor();
    await page.locator(".ring .is-filling-arc").first().waitFor();
    await cluster.restart(3);
    await row.getByText("up", { exact: true }).waitFor({ timeout: 90_000 });
    await page.locator(".ring .is-filling-arc").first().waitFor({ state: "detached" });
    expect(watched.troubles.filter((each) => !each.includes("status of 503"))).toEqual([]);
  });
});
