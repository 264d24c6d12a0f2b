/** Expired values in a cluster with a member of release 0.2.0, which neither trims them nor merges their tombstones. */
import { expect } from "bun:test";
import { join } from "node:path";
import { until } from "../harness/until.ts";
import { ClusterProcess, withDirectory } from "../harness/node-process.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { testUnless } from "../harness/skips.ts";

const RELEASE = "f7d7dc4";
const OLD = 2;

testUnless(lackingHistory(RELEASE))(
  "beside a released node, listings work and a trimmed import leaves the replicas equal",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      const cluster = await ClusterProcess.start(3, directory, {
        args: ["--partitions", "16"],
        checkoutOf: (index) => (index === OLD ? released : ROOT),
      });
      const ask = async (index: number, path: string, init: RequestInit = {}) =>
        (await fetch(`${cluster.url(index)}/v1/${path}`, init)).text();
      try {
        await untilAllUp(cluster);
        for (const [key, ttl] of Object.entries({ gone: "1", live: "1h" })) {
          const headers = { "X-Consistency": "ALL", "X-TTL": ttl };
          expect(await ask(0, `kv/b/${key}`, { method: "PUT", body: key, headers })).toBe("");
        }
        await until("the value expires", async () => (await ask(0, "kv/b/gone")) !== "gone");
        const whole = await ask(OLD, "export/b");
        const body = whole.replace('"value":"gone"', '"deleted":true');
        expect(body).not.toBe(whole);
        const headers = { "Content-Type": "application/x-ndjson" };
        expect(await ask(0, "import/b", { method: "POST", body, headers })).toContain(
          '"imported":2',
        );
        for (const index of [0, 1, OLD]) {
          expect(await ask(index, "export/b")).toBe(whole);
          const listed = JSON.parse(await ask(index, "kv/b"));
          expect(listed).toMatchObject({ keys: [{ key: "live" }], partial: false });
        }
      } finally {
        await cluster.stop();
      }
    }),
);
