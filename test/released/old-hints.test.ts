/** A rolling upgrade from each release while one member is down for longer than `gc-delay`, and others hold its hints. */
import { expect } from "bun:test";
import { basename, join } from "node:path";
import { ClusterProcess, withDirectory } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { sliced } from "../support/long-run.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { RELEASES } from "./releases.ts";
import { testUnless } from "../harness/skips.ts";

const GC_DELAY_MS = 5000;
const TIMES = { "request-timeout-max": "2s", "hint-ttl": "2s", "drift-max": "500ms" };
const ARGS = [
  ...["--partitions", "16", "--gc-delay", `${GC_DELAY_MS}ms`],
  ...Object.entries(TIMES).flatMap(([name, value]) => [`--${name}`, value]),
];
const KEYS = Array.from({ length: 24 }, (_, at) => `k${at}`);
const isDeleted = (at: number): boolean => at % 2 === 0;
const DOWN = 3;

async function sumOf(cluster: ClusterProcess, nodes: readonly number[], metric: string) {
  let sum = 0;
  for (const index of nodes) {
    const text = await (await fetch(`${cluster.url(index)}/metrics`)).text();
    for (const line of text.split("\n"))
      if (line.split(/[ {]/)[0] === metric) sum += Number(line.split(" ").at(-1));
  }
  return sum;
}

const ALL_RELEASES = RELEASES.map((path) => basename(path));

for (const release of sliced(ALL_RELEASES, ["27fe801"]))
  testUnless(lackingHistory(release))(
    `the hints of ${release} arrive after an upgrade, and collection resumes`,
    () =>
      withDirectory(async (directory) => {
        const programs = Array(4).fill(await checkOut(release, join(directory, "released")));
        const options = { args: ARGS, checkoutOf: (index: number) => programs[index] };
        const cluster = await ClusterProcess.start(4, directory, options);
        const write = async (key: string, body: string | undefined): Promise<void> => {
          const init = { method: body === undefined ? "DELETE" : "PUT", body };
          const isWritten = async () => (await fetch(cluster.key(0, "b", key), init)).ok;
          await until(`${key} is written`, isWritten, Boolean);
        };
        try {
          await untilAllUp(cluster);
          for (const key of KEYS) await write(key, "old");
          await cluster.kill(DOWN, "SIGKILL");
          const downMs = performance.now();
          await Promise.all(KEYS.map((key, at) => write(key, isDeleted(at) ? undefined : "new")));
          for (const index of [0, 1, 2]) {
            await cluster.kill(index, "SIGTERM");
            programs[index] = ROOT;
            await cluster.restart(index);
          }
          await Bun.sleep(Math.max(0, downMs + 1.5 * GC_DELAY_MS - performance.now()));
          expect(await sumOf(cluster, [0, 1, 2], "hutch_hints_held")).toBeGreaterThan(0);

          programs[DOWN] = ROOT;
          await cluster.restart(DOWN);
          await untilAllUp(cluster);
          const all = [0, 1, 2, 3];
          const collected = () => sumOf(cluster, all, "hutch_collect_collected_total");
          await until("the tombstones are collected", collected, (sum) => sum >= KEYS.length / 2);
          for (const [at, key] of KEYS.entries()) {
            const headers = { "X-Consistency": "ALL" };
            const answer = await fetch(cluster.key(DOWN, "b", key), { headers });
            const value = answer.status === 404 ? undefined : await answer.text();
            expect([key, value]).toEqual([key, isDeleted(at) ? undefined : "new"]);
          }
          expect(await sumOf(cluster, all, "hutch_suspects_held")).toBe(0);
        } finally {
          await cluster.stop();
        }
      }),
  );
