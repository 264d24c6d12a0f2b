/** The list of buckets for a backup, and `hutch repair --all`, against real processes that are paused, dead or damaged. */
// Needs real time.
import { expect, test } from "bun:test";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { allBuckets } from "../../../src/backup/save/bucket-list.ts";
import { connect } from "../../../src/cli/console/connect.ts";
import { put, untilAllUp, untilSeen } from "../../harness/cluster-eyes.ts";
import { until } from "../../harness/until.ts";
import { NodeProcess, hutch, withCluster, withDirectory } from "../../harness/node-process.ts";
import { DEFAULT_THRESHOLDS } from "../../harness/timeouts.ts";

const args = ["--partitions", "16"];

async function namesAt(url: string): Promise<string[]> {
  return (await allBuckets(connect({ url }))).map(({ name }) => name);
}

async function store(url: string, body: string): Promise<void> {
  const answer = await put(url, body);
  expect(answer.ok, await answer.text()).toBe(true);
}

test("the list waits for paused nodes and tolerates a dead one, which `repair --all` reports", () =>
  withCluster(
    3,
    async (cluster) => {
      await untilAllUp(cluster);
      expect(await namesAt(cluster.url(0))).toEqual([]);
      for (const bucket of ["b", "a"]) await store(cluster.key(0, bucket, "k"), "x");
      for (const index of [0, 1, 2]) await cluster.kill(index, "SIGSTOP");
      const names = namesAt(cluster.url(0));
      await Bun.sleep(4000);
      for (const index of [0, 1, 2]) await cluster.kill(index, "SIGCONT");
      expect(await names).toEqual(["a", "b"]);

      await untilAllUp(cluster);
      await cluster.kill(0);
      await untilSeen(cluster, [1, 2], 0, ["down"]);
      expect(await namesAt(cluster.url(1))).toEqual(["a", "b"]);
      const repaired = await hutch(["repair", "--all", "--no-wait", "--url", cluster.url(1)]);
      expect(repaired.exitCode).toBe(69);
      expect(repaired.stderr).toContain("1 of 3 were skipped: n1 (down)");
      const compacted = await hutch(["maintain", "compact", "--all", "--url", cluster.url(1)]);
      expect(compacted.exitCode).toBe(69);
      expect(compacted.stderr).toContain("n1 (down); run `hutch maintain compact --node NAME`");
    },
    { args, environmentOf: () => DEFAULT_THRESHOLDS },
  ));

test("a flipped bit on a lone node fails the list, and after the repair it is complete again", () =>
  withDirectory(async (directory) => {
    let node = await NodeProcess.start(directory, { args });
    try {
      await store(`${node.url}/v1/buckets/names`, '{"strong":true}');
      for (let i = 0; i < 100; i++)
        for (const bucket of ["names", "plain"])
          await store(node.key(bucket, `k${i}`), crypto.randomUUID().repeat(8));
      expect((await hutch(["maintain", "compact", "--url", node.url])).exitCode).toBe(0);
      await node.end("SIGTERM");
      const table = readdirSync(directory).find((name) => name.endsWith(".sst"))!;
      const bytes = readFileSync(join(directory, table));
      bytes[10]! ^= 1;
      writeFileSync(join(directory, table), bytes);

      node = await NodeProcess.start(directory, { args });
      await expect(namesAt(node.url)).rejects.toMatchObject({
        code: "data-corrupt",
        message: expect.stringContaining("--accept-loss"),
      });
      await node.end("SIGTERM");
      expect((await hutch(["repair", "--data-dir", directory, "--accept-loss"])).exitCode).toBe(0);

      node = await NodeProcess.start(directory, { args });
      expect(await allBuckets(connect({ url: node.url }))).toMatchObject([
        { name: "names", strong: true },
        { name: "plain", strong: false },
      ]);
      // A node that may have forgotten its promises refuses strong keys for a few seconds.
      const write = async (): Promise<boolean> => (await put(node.key("names", "k99"), "new")).ok;
      await until("the strong key takes a write", write, (isStored) => isStored);
      const read = await fetch(node.key("names", "k99"), {
        headers: { "X-Consistency": "STRONG" },
      });
      expect(await read.text()).toBe("new");
      await node.end("SIGTERM");
      expect(await node.log()).toMatch(/bucket_properties_lost.*names,plain/);
    } finally {
      await node.end("SIGKILL");
    }
  }));
