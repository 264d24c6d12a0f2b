/** People who have one address for all nodes, such as that of a load balancer, and reach none by itself: what is about one node. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startBalancer } from "../../support/drills/balancer.ts";
import { noBrowser, startBrowser, watchedPage } from "../../ui/browser.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { ClusterProcess, type Finished, hutch } from "../../harness/node-process.ts";
import { testUnless } from "../../harness/skips.ts";

const NAMES = ["n1", "n2", "n3"];
let directory: string;
let cluster: ClusterProcess;
let balancer: Bun.Server<undefined>;

const run = (...args: readonly string[]): Promise<Finished> =>
  hutch([...args, "--url", `http://127.0.0.1:${balancer.port}`]);

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "hutch-one-address-"));
  cluster = await ClusterProcess.start(3, directory, {
    args: ["--partitions", "16"],
    // Nobody listens there.
    argsOf: (index) => ["--advertise-client", `127.0.0.1:${index + 1}`],
  });
  await untilAllUp(cluster);
  balancer = startBalancer(cluster.urls);
});

afterAll(async () => {
  await balancer?.stop(true);
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

test("every node compares its copies, keeps a snapshot and tells its figures", async () => {
  const repaired = await run("repair", "--all");
  expect(repaired).toMatchObject({ exitCode: 0 });
  expect(repaired.stderr.match(/^(node|done).{0,3}/gm)).toEqual(
    NAMES.flatMap((name) => [`node ${name}`, "done: 3"]),
  );
  expect(await run("snapshot", "take", "monday")).toMatchObject({ exitCode: 0 });
  for (const name of NAMES)
    expect(existsSync(join(directory, name, "snapshots", "monday"))).toBe(true);
  expect((await run("snapshot", "ls")).stdout).toContain("all 3");
  expect(await run("snapshot", "save", join(directory, "saved"))).toMatchObject({ exitCode: 0 });
  const { samples } = JSON.parse((await run("top", "--once", "--json")).stdout);
  expect(samples.map(({ node }: { node: string }) => node)).toEqual(NAMES);
});

testUnless(noBrowser)("a page of the dashboard that is about one node stays with it", async () => {
  const url = `http://127.0.0.1:${balancer.port}`;
  const browser = await startBrowser();
  try {
    const { page, troubles } = await watchedPage(browser, [url]);
    const answered: (readonly [asked: string | null, by: string | undefined])[] = [];
    page.on("response", (response) => {
      const { pathname, searchParams } = new URL(response.url());
      if (pathname === "/v1/admin/repair")
        answered.push([searchParams.get("node"), response.headers()["x-node"]]);
    });
    await page.goto(`${url}/ui#/repair`);
    const compare = page.getByRole("button", { name: "Compare all now" });
    // Each starts work, and asks again.
    for (let count = 0; count < 4; count++) {
      const next = page.waitForResponse((response) => response.request().method() === "POST");
      await compare.click();
      await next;
    }
    // Should its feed have broken off, it has gone on with another one.
    const shown = (await page.locator(".page-head p").innerText()).split(" ")[0]!;
    expect(answered.at(-1)).toEqual([shown, shown]);
    for (const [asked, by] of answered) expect(by).toBe(asked!);
    expect(troubles).toEqual([]);
  } finally {
    await browser.close();
  }
});

test("the node that is named is the one that drains", async () => {
  expect(await run("maintain", "drain", "--node", "n2", "--yes")).toMatchObject({ exitCode: 0 });
  const ready = cluster.urls.map(async (url) => (await fetch(`${url}/readyz`)).status);
  expect(await Promise.all(ready)).toEqual([200, 503, 200]);
});
