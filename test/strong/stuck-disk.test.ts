/** A node whose disk hangs answers for strong keys in time, be it that it cannot tell. */
import { expect, test } from "bun:test";
import { valuesOf } from "../harness/parts/one-node.ts";
import { ScriptedCluster, codeOf } from "../support/scripted-cluster.ts";

const KEY = { bucket: "s", level: "STRONG", timeoutMs: 1000 };

/** Three nodes with a strong bucket, and the one that is the first to lead `k`. */
function start() {
  const cluster = new ScriptedCluster(3);
  const [leader] = cluster.walk("k", "s");
  leader.setBucket("s", { strong: true });
  return { cluster, leader };
}

test("a leader writes with the disks of the others, and reads from them", () => {
  const { cluster, leader } = start();
  leader.put("k", "before", KEY);
  leader.disk.faults.syncDelayMs = "never";
  cluster.run(leader.begin.put("k", "v", KEY), KEY.timeoutMs);
  expect(valuesOf(cluster.run(leader.begin.get("k", KEY), KEY.timeoutMs))).toEqual(["v"]);
});

test("where it is to lead first, nobody waits for longer than the request allows", () => {
  const { cluster, leader } = start();
  leader.disk.faults.syncDelayMs = "never";
  const late = KEY.timeoutMs + 150;
  expect(codeOf(() => cluster.run(leader.begin.put("k", "v", KEY), late))).toBe(
    "write-indeterminate",
  );
  expect(codeOf(() => cluster.run(leader.begin.put("k", "v", KEY), late))).toBe(
    "write-indeterminate",
  );
});
