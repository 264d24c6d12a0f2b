/** What belongs to one request must not outlive it: a node that keeps finished ones alive stands still while they are collected. */
// Needs real time.

import { expect, test } from "bun:test";
import { join } from "node:path";
import { Prng } from "../../../src/base/prng.ts";
import { uniform } from "../../../src/load/key-choice.ts";
import { Load } from "../../../src/load/load-generator.ts";
import { hutchProtocol } from "../../../src/load/protocol.ts";
import { only } from "../../../bench/support/run-load.ts";
import { until } from "../../harness/until.ts";
import { withCluster, withDirectory } from "../../harness/node-process.ts";

const PROBE = join(import.meta.dir, "young-collection.fixture.ts");
const KEYS = 10_000;
/** Before the tables of sets and maps are made old, and after. */
const REQUESTS = [3000, 12_000] as const;
const CONNECTIONS = 18;
/** Each of the runtime's few collections may leave those in flight. A set that all requests pass leaves 1,200. */
const LEFT_MAX = 700;

test("few finished requests survive a young collection in the middle of a load", () =>
  withDirectory(async (directory) => {
    const reportOf = (index: number): string => join(directory, `left-${index}`);
    await withCluster(
      3,
      async (cluster) => {
        const load = new Load({
          targets: cluster.urls.map((url) => ({
            hostname: "127.0.0.1",
            port: Number(new URL(url).port),
          })),
          protocol: hutchProtocol("bench", 100),
          workload: only("write", uniform(new Prng("young"), KEYS)),
          connections: CONNECTIONS,
        });
        await load.start();
        await using _ = { [Symbol.asyncDispose]: async () => void (await load.stop()) };
        for (const requests of REQUESTS) {
          while (load.tally.requests < requests) await Bun.sleep(20);
          for (let index = 0; index < cluster.size; index++)
            cluster.node(index).child.kill("SIGUSR2");
        }
        for (let index = 0; index < cluster.size; index++) {
          const report = () =>
            Bun.file(reportOf(index))
              .text()
              .catch(() => "");
          const left = await until("the node reports", report, (text) => text.endsWith("\n"));
          expect(Number(left)).toBeLessThan(LEFT_MAX);
        }
      },
      {
        preloads: [PROBE],
        environmentOf: (index) => ({ REQUESTS_LEFT_FILE: reportOf(index) }),
      },
    );
  }));
