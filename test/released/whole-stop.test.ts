/** A cluster of a release without a common peer protocol is stopped as a whole, and started on this version. */
// Needs real time.
import { expect } from "bun:test";
import { cpSync, mkdirSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type ClusterProcess, hutch, withCluster, withDirectory } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { untilAllUp, untilSeen } from "../harness/cluster-eyes.ts";
import { freePort } from "../harness/free-port.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE } from "./releases.ts";
import { sliced } from "../support/long-run.ts";
import { testUnless } from "../harness/skips.ts";

const RELEASES = sliced(["27fe801", "a0f852b", "5e5bf1c"], ["5e5bf1c"]);
const BOTH_WAYS = /0\.14\.0 first, or stop the whole cluster/;
/** An old node starts from its source, which takes long on a busy machine. */
const START_MS_MAX = 120_000;
const GC_DELAY_MS = 5000;
const TIMES = { "request-timeout-max": "2s", "hint-ttl": "2s", "drift-max": "500ms" };
const ARGS = [
  ...["--partitions", "16", "--gc-delay", `${GC_DELAY_MS}ms`],
  ...Object.entries(TIMES).flatMap(([name, value]) => [`--${name}`, value]),
];
const KEYS = Array.from({ length: 24 }, (_, at) => `k${at}`);
const isDeleted = (at: number): boolean => at % 2 === 0;
const NODES = [0, 1, 2];
const [SURVIVORS, DOWN] = [[0, 1], 2] as const;

async function sumOf(cluster: ClusterProcess, nodes: readonly number[], metric: string) {
  let sum = 0;
  for (const index of nodes) {
    const text = await (await fetch(`${cluster.url(index)}/metrics`)).text();
    for (const line of text.split("\n"))
      if (line.split(/[ {]/)[0] === metric) sum += Number(line.split(" ").at(-1));
  }
  return sum;
}

type Body = (cluster: ClusterProcess, programs: string[]) => Promise<void>;

function withClusterOf(release: string, args: readonly string[], body: Body): Promise<void> {
  return withDirectory(async (directory) => {
    const programs: string[] = Array(NODES.length).fill(await checkOut(release, directory));
    const options = { args, checkoutOf: (index: number) => programs[index] };
    await withCluster(
      NODES.length,
      (cluster) => untilAllUp(cluster).then(() => body(cluster, programs)),
      options,
    );
  });
}

async function upgradeSurvivors(cluster: ClusterProcess, programs: string[]): Promise<void> {
  for (const index of SURVIVORS) await cluster.kill(index, "SIGTERM");
  for (const index of SURVIVORS) programs[index] = ROOT;
  await Promise.all(SURVIVORS.map((index) => cluster.restart(index)));
}

function filesIn(directory: string) {
  const paths = readdirSync(directory).map((name) => join(directory, name));
  return paths
    .filter((path) => statSync(path).isFile())
    .map((path) => [path, Bun.hash(readFileSync(path))]);
}

async function expectRefusal(dataDir: string, ...more: readonly string[]): Promise<void> {
  const addresses = ["--listen", `127.0.0.1:${freePort()}`, "--peer", `127.0.0.1:${freePort()}`];
  const { exitCode, stderr } = await hutch(["serve", "--data-dir", dataDir, ...addresses, ...more]);
  expect([exitCode, stderr.replace(/\s+/g, " ")]).toEqual([78, expect.stringMatching(BOTH_WAYS)]);
}

/** Without seeds, only the stored layout names the members. */
async function expectRefusalUnchanged(dataDir: string, node: string): Promise<void> {
  const before = filesIn(dataDir);
  await expectRefusal(dataDir, "--node-id", node);
  expect(filesIn(dataDir)).toEqual(before);
}

for (const release of RELEASES) {
  const testOfRelease = testUnless(lackingHistory(release));

  testOfRelease(
    `${release} is upgraded with a dead member, whose hints arrive, and collection resumes`,
    () =>
      withClusterOf(release, ARGS, async (cluster, programs) => {
        const write = async (key: string, body: string | undefined): Promise<void> => {
          const init = { method: body === undefined ? "DELETE" : "PUT", body };
          const isWritten = async () => (await fetch(cluster.key(0, "b", key), init)).ok;
          await until(`${key} is written`, isWritten, Boolean);
        };
        // Only the hints of a fallback node outlast `hint-ttl`.
        const twoReplicas = { method: "PUT", body: '{"n":2}' };
        expect((await fetch(`${cluster.url(0)}/v1/buckets/b`, twoReplicas)).status).toBe(200);
        const layout = async () => (await fetch(`${cluster.url(0)}/v1/cluster/layout`)).json();
        await until("no layout change runs", layout, ({ change }) => change === null);
        for (const key of KEYS) await write(key, "old");
        await cluster.kill(DOWN, "SIGKILL");
        const downMs = performance.now();
        await untilSeen(cluster, SURVIVORS, DOWN, ["down"]);
        await Promise.all(KEYS.map((key, at) => write(key, isDeleted(at) ? undefined : "new")));
        await upgradeSurvivors(cluster, programs);
        await Bun.sleep(Math.max(0, downMs + 1.5 * GC_DELAY_MS - performance.now()));
        expect(await sumOf(cluster, SURVIVORS, "hutch_hints_held")).toBeGreaterThan(0);

        // The dead member blocks no feature.
        const patch = { method: "PATCH", body: '{"increment":1}' };
        expect(await (await fetch(cluster.key(0, "hits:grouped", "a/b"), patch)).text()).toBe("1");

        programs[DOWN] = ROOT;
        await cluster.restart(DOWN);
        await untilAllUp(cluster);
        const collected = () => sumOf(cluster, NODES, "hutch_collect_collected_total");
        await until("the tombstones are collected", collected, (sum) => sum >= KEYS.length / 2);
        for (const [at, key] of KEYS.entries()) {
          const headers = { "X-Consistency": "ALL" };
          const answer = await fetch(cluster.key(DOWN, "b", key), { headers });
          const value = answer.status === 404 ? undefined : await answer.text();
          expect([key, value]).toEqual([key, isDeleted(at) ? undefined : "new"]);
        }
        expect(await sumOf(cluster, NODES, "hutch_suspects_held")).toBe(0);
      }),
  );

  testOfRelease(`no node starts beside ${release}, and none that runs ends for it`, () =>
    withClusterOf(release, ["--partitions", "16"], async (cluster, programs) => {
      const [copy, empty] = ["copy", "empty"].map((name) => join(cluster.directory, name));
      await cluster.kill(0, "SIGKILL");
      await expectRefusalUnchanged(cluster.dataDir(0), "n1");
      await cluster.restart(0);
      await cluster.kill(DOWN, "SIGTERM");
      await expectRefusalUnchanged(cluster.dataDir(DOWN), "n3");
      mkdirSync(empty);
      await expectRefusal(empty, "--node-id", "n4", "--seeds", cluster.peerAddress(0));

      await upgradeSurvivors(cluster, programs);
      // The old node gets no link, so it may never become ready.
      const starting = Promise.allSettled([cluster.restart(DOWN)]);
      const isListening = () => fetch(`${cluster.url(DOWN)}/healthz`).then(Boolean, () => false);
      await until("the old node listens", isListening, Boolean, START_MS_MAX);
      await untilSeen(cluster, SURVIVORS, DOWN, ["up", "syncing"]);
      const doctor = async () =>
        (await hutch(["doctor", "--json", "--url", cluster.url(0)])).stdout;
      await until("doctor names both ways", doctor, (text) => BOTH_WAYS.test(text));

      // An upgraded node restarts beside it, but a copy of that node does not start.
      await cluster.kill(1, "SIGTERM");
      cpSync(cluster.dataDir(1), copy, { recursive: true });
      await expectRefusalUnchanged(copy, "n2");
      await cluster.restart(1);
      const put = async () =>
        (await fetch(cluster.key(0, "b", "k"), { method: "PUT", body: "v" })).ok;
      await until("the upgraded nodes serve", put, Boolean);
      await cluster.kill(DOWN);
      await starting;
    }),
  );
}

const UNRISEN = { older: "5e5bf1c", newer: PREVIOUS_RELEASE };

testUnless(lackingHistory(UNRISEN.older))(
  "a cluster in the middle of an upgrade starts, cannot go back, and links to no older one",
  () =>
    withClusterOf(UNRISEN.older, ["--partitions", "16"], async (cluster, programs) => {
      const older = programs[0];
      const replace = (index: number, key: string) =>
        fetch(cluster.key(index, "b", key), { method: "PATCH", body: '{"replace":[52,13,52]}' });
      await cluster.kill(0, "SIGTERM");
      programs[0] = await checkOut(UNRISEN.newer, join(cluster.directory, "newer"));
      await cluster.restart(0);
      await untilAllUp(cluster);
      expect(await (await replace(0, "before")).text()).toBe("[13,52]");
      await cluster.kill(DOWN, "SIGTERM");
      await upgradeSurvivors(cluster, programs);
      await untilSeen(cluster, [0], 1, ["up"]);
      expect(await (await fetch(cluster.key(1, "b", "before"))).text()).toBe("[13,52]");
      expect(await (await replace(1, "after")).text()).toBe("[52,13,52]");

      const link = async (far: ClusterProcess): Promise<void> => {
        const linked = await hutch([
          "link",
          "b",
          "--with",
          far.url(0),
          "--yes",
          "--url",
          cluster.url(0),
        ]);
        expect(linked.stderr.replace(/\s+/g, " ")).toContain("has an older cluster version");
      };
      await withCluster(1, link, { args: ["--cluster", "far"], checkoutOf: () => older });

      await cluster.kill(1, "SIGKILL");
      programs[1] = older;
      await expect(cluster.restart(1)).rejects.toThrow("its format 4 is newer");
    }),
);
