/** A node whose disk hangs answers for strong keys in time, be it that it cannot tell. */
import { afterEach, expect, test } from "bun:test";
import { type ManyNode, ManyNodes } from "../support/many-nodes.ts";
import { codeOf } from "../harness/parts/one-node.ts";

let cluster: ManyNodes;
afterEach(() => {
  for (const { disk } of cluster.nodes) disk.faults.syncDelayMs = { min: 0, max: 0 };
});

const KEY = { bucket: "s", level: "STRONG", timeoutMs: 1000 };

/** The owners of `k` in a strong bucket, the first to lead it first. */
async function start(): Promise<ManyNode[]> {
  cluster = await ManyNodes.start(3, {
    config: { gcDelayMs: 86_400_000 },
  });
  const nodes = cluster.walk("k", "s");
  await cluster.run(nodes[0]!.clients.buckets.set("s", "put", { strong: true }));
  return nodes;
}

test("a leader writes with the disks of the others, and reads from them", async () => {
  const [leader] = await start();
  await cluster.run(leader!.put("k", "before", KEY));
  leader!.disk.faults.syncDelayMs = "never";
  await cluster.run(leader!.put("k", "v", KEY), KEY.timeoutMs);
  expect(await cluster.run(leader!.values("k", KEY), KEY.timeoutMs)).toEqual(["v"]);
});

test("where it is to lead first, nobody waits for longer than the request allows", async () => {
  const [leader] = await start();
  leader!.disk.faults.syncDelayMs = "never";
  const late = KEY.timeoutMs + 150;
  expect(await codeOf(cluster.run(leader!.put("k", "v", KEY), late))).toBe("write-indeterminate");
  expect(await codeOf(cluster.run(leader!.put("k", "v", KEY), late))).toBe("write-indeterminate");
});
