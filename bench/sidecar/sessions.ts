/** The sessions of an application, while its node restarts and while logouts race touches. Both return their failures. */
import { join } from "node:path";
import { HutchClient } from "../../src/client/index.ts";
import { ClusterProcess } from "../../test/harness/node-process.ts";
import { killAtExit, temporaryDirectory } from "../support/cleanup.ts";
import { startClientCluster } from "../support/client-cluster.ts";
import { CHECKOUT } from "../support/clusters.ts";
import { inMs, printTable } from "../support/figures.ts";

const REQUESTS_PER_SECOND = 40;
const SECONDS = 8;
const VISITS = [
  ["GET", "/"],
  ["POST", "/cart/tea"],
  ["GET", "/cart"],
  ["GET", "/members"],
] as const;
const LOGOUTS_AT_A_TIME = 8;

/** The node stays away for a second after it has stopped. */
export async function restartUnderShop(): Promise<number> {
  const cluster = await ClusterProcess.start(1, temporaryDirectory("restart"), { hasSeeds: false });
  const env = { ...process.env, HUTCH_URL: cluster.url(0), PORT: "0", LIMIT: "100000" };
  const shop = Bun.spawn([process.execPath, join(CHECKOUT, "examples/shop/main.ts")], {
    env,
    stderr: "ignore",
  });
  killAtExit(shop);
  const [url] = /http\S+/.exec(
    new TextDecoder().decode((await shop.stdout.getReader().read()).value),
  )!;
  const cookie = (await fetch(url)).headers.get("Set-Cookie")!.split(";")[0]!;
  const visits = Array.from({ length: SECONDS * REQUESTS_PER_SECOND }, async (_, index) => {
    await Bun.sleep((1000 * index) / REQUESTS_PER_SECOND);
    const [[method, path], startMs] = [VISITS[index % VISITS.length]!, performance.now()];
    const response = await fetch(url + path, { method, headers: { cookie } });
    await response.text();
    return {
      isFailed: !response.ok || response.headers.has("Set-Cookie"),
      tookMs: performance.now() - startMs,
    };
  });
  await Bun.sleep(2000);
  const stoppedMs = performance.now();
  await cluster.kill(0, "SIGTERM");
  await Bun.sleep(1000);
  await cluster.restart(0);
  const awayMs = performance.now() - stoppedMs;
  const all = await Promise.all(visits);
  const cart = (await (await fetch(`${url}/cart`, { headers: { cookie } })).json()) as {
    tea?: number;
  };
  const failed = all.filter(({ isFailed }) => isFailed).length;
  const miscounted = Math.abs(all.length / VISITS.length - (cart.tea ?? 0));
  const longestMs = inMs(Math.max(...all.map(({ tookMs }) => tookMs)));
  printTable("the shop while its only node restarts (goal: no failure)", [
    {
      requests: all.length,
      failed,
      "items miscounted": miscounted,
      "restart, ms": inMs(awayMs),
      "longest, ms": longestMs,
    },
  ]);
  shop.kill();
  await cluster.stop();
  return failed + miscounted;
}

/** The touch and the logout go to different nodes, at most 4 ms apart. */
export async function logoutsBesideTouches(count: number): Promise<number> {
  const { urls, processes } = await startClientCluster("http");
  const clients = urls.map((url) => new HutchClient({ urls: [url] }));
  await clients[0]!.ensure({ lww: { conflicts: "lww" }, strong: { strong: true } });
  const rows = [];
  for (const name of ["siblings", "lww", "strong"]) {
    const at = (index: number) => clients[index % clients.length]!.bucket(name);
    let [next, touchedCount] = [0, 0];
    const race = async (): Promise<void> => {
      for (let index = next++; index < count; index = next++) {
        await at(index).put(`${index}`, {}, { ttl: "10m" });
        const [isTouched] = await Promise.all([
          at(index + 1).touch(`${index}`, { ttl: "2h" }),
          Bun.sleep(index % 5).then(() => at(index + 2).delete(`${index}`)),
        ]);
        touchedCount += Number(isTouched);
      }
    };
    await Promise.all(Array.from({ length: LOGOUTS_AT_A_TIME }, race));
    const consistency = name === "strong" ? "STRONG" : "ALL";
    const alive = await Promise.all(
      Array.from({ length: count }, (_, index) => at(0).has(`${index}`, { consistency })),
    );
    rows.push({
      bucket: name,
      logouts: count,
      "touched first": touchedCount,
      survived: alive.filter(Boolean).length,
    });
  }
  printTable("logouts that race a touch, on three nodes (goal: no session survives)", rows);
  await processes.stop();
  return rows.reduce((sum, { survived }) => sum + survived, 0);
}
