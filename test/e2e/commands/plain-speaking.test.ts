/** What a node or a command has assumed, kept or refused is said in words that the user can act on. */
// Needs real time.
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { hutch, withNode } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

test("a key without a bucket gets an example, and an import says that it has decoded Consul's values", async () => {
  await withNode(async ({ url }, dataDir) => {
    const refused = await fetch(`${url}/v1/kv/foo`, { method: "PUT", body: "1" });
    expect([refused.status, (await refused.json()).detail]).toEqual([
      405,
      expect.stringContaining("a key needs a bucket, as in /v1/kv/demo/foo"),
    ]);
    writeFileSync(`${dataDir}.json`, '{"key":"a","flags":null,"value":"abcd"}');
    const { stderr } = await hutch(["import", "b", `${dataDir}.json`, "--url", url]);
    expect(stderr).toContain("as those of Consul");
  });
});

test("a metric and status show the space that only a snapshot keeps", async () => {
  await withNode(async (node) => {
    const run = async (...words) => {
      const { exitCode, stdout, stderr } = await hutch([...words, "--url", node.url]);
      expect([words, exitCode, stderr]).toEqual([words, 0, expect.any(String)]);
      return stdout;
    };
    const keptMB = async () => {
      const metrics = await (await fetch(`${node.url}/metrics`)).text();
      return Math.round(Number(/^hutch_store_snapshot_bytes (.*)/m.exec(metrics)[1]) / 1e6);
    };
    const keys = Array.from({ length: 30 }, (_, at) => node.key("b", `${at}`));
    for (const key of keys) await fetch(key, { method: "PUT", body: randomBytes(1e6) });
    await run("snapshot", "take", "old");
    expect(await keptMB()).toBe(0);
    for (const key of keys) await fetch(key, { method: "DELETE" });
    await fetch(`${node.url}/v1/admin/compact`, { method: "POST" });
    await until("the tables are dropped", keptMB, (megabytes) => megabytes === 30);
    expect(await run("status")).toMatch(/ (28\.[5-9]|29\.[0-4]) MiB/);
    await run("snapshot", "rm", "old", "--yes");
    expect(await keptMB()).toBe(0);
  });
});
