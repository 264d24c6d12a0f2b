/** The previous release opens a directory with saved claims, and passes them on. */
// Needs real time.
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { withCluster, withDirectory } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE as RELEASE } from "./releases.ts";

const [ASKED, STOPPED, RESTARTED] = [0, 1, 2];

testUnless(lackingHistory(RELEASE))(
  "an increment without the mark passes after a clean restart, also after one through the previous release",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      let program = ROOT;
      // A node can go back only while another one has not been upgraded.
      const checkoutOf = (index: number) => [ROOT, released, program][index];
      await withCluster(
        3,
        async (cluster) => {
          const statusAfter = async (...programs: string[]): Promise<number> => {
            for (program of programs) {
              await cluster.kill(RESTARTED, "SIGTERM");
              expect(existsSync(join(cluster.dataDir(RESTARTED), "CLAIMS"))).toBe(true);
              await cluster.restart(RESTARTED);
              await untilAllUp(cluster);
            }
            const verdict = async () =>
              (await fetch(`${cluster.url(STOPPED)}/v1/cluster/can-stop`)).json();
            await until("the next node can stop", verdict, ({ canStop }) => canStop);
            await cluster.kill(STOPPED, "SIGTERM");
            const headers = { "Idempotency-Key": crypto.randomUUID(), "X-Timeout": "20s" };
            const init = { method: "PATCH", headers, body: '{"increment":1}' };
            return (await fetch(cluster.key(ASKED, "hits", "home"), init)).status;
          };
          await untilAllUp(cluster);
          expect(await statusAfter(ROOT)).toBe(200);
          await cluster.restart(STOPPED);
          await untilAllUp(cluster);
          expect(await statusAfter(released, ROOT)).toBe(200);
        },
        { args: ["--partitions", "16", "--gossip-interval", "1s"], checkoutOf },
      );
    }),
);
