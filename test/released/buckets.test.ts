/** Release 1f0a7ed beside this program in one cluster: the two exchange their bucket tables. */
import { expect } from "bun:test";
import { join } from "node:path";
import { ClusterProcess, withDirectory } from "../harness/node-process.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { testUnless } from "../harness/skips.ts";

const RELEASE = "1f0a7ed";
const [NEW, OLD] = [0, 1];

testUnless(lackingHistory(RELEASE))(
  `release ${RELEASE} and this program learn of the buckets that they have missed`,
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      const cluster = await ClusterProcess.start(2, directory, {
        args: ["--partitions", "16"],
        checkoutOf: (index) => (index === OLD ? released : ROOT),
      });
      const ask = (index: number, name: string, init?: RequestInit): Promise<Response> =>
        fetch(`${cluster.url(index)}/v1/buckets/${name}`, init);
      try {
        await untilAllUp(cluster);
        for (const [setter, absent] of [
          [NEW, OLD],
          [OLD, NEW],
        ] as const) {
          const name = `from${setter}`;
          await cluster.kill(absent, "SIGTERM");
          expect((await ask(setter, name, { method: "PUT", body: '{"ttl":60}' })).status).toBe(200);
          await cluster.restart(absent);
          const shown = async (): Promise<string> => (await ask(absent, name)).text();
          for (let tries = 0; tries < 300 && !(await shown()).includes('"ttl":60'); tries++)
            await Bun.sleep(100);
          expect(await shown()).toContain('"ttl":60');
        }
        // The released node cannot fence a bucket.
        await untilAllUp(cluster);
        const strong = await ask(NEW, "names", { method: "PUT", body: '{"strong":true}' });
        expect([strong.status, await strong.text()]).toEqual([
          501,
          expect.stringContaining("older version"),
        ]);
      } finally {
        await cluster.stop();
      }
    }),
);
