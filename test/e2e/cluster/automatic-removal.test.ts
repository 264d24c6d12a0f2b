// Needs real time.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { explain, put, untilAllUp } from "../../harness/cluster-eyes.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { until } from "../../harness/until.ts";
import {
  type ClusterProcess,
  hutch,
  withCluster,
  withDirectory,
} from "../../harness/node-process.ts";

const KEYS = Array.from({ length: 60 }, (_, at) => `k${at}`);
const REMAINING = [0, 1, 2];
const WAIT_MS = 90_000;

/** The keys that one of the remaining nodes lacks. Unlike a read, this repairs nothing. */
async function incomplete(cluster: ClusterProcess): Promise<string[]> {
  const keys: string[] = [];
  for (const key of KEYS) {
    const { owners, equal } = await explain(cluster, 0, "app", key);
    const holders = owners.filter(({ stateHash }) => stateHash !== "").map(({ node }) => node);
    if (!equal || holders.sort().join() !== "n1,n2,n3") keys.push(key);
  }
  return keys;
}

async function loseOne(cluster: ClusterProcess, audited: () => Promise<string>): Promise<void> {
  await untilAllUp(cluster);
  for (const key of KEYS) expect((await put(cluster.key(0, "app", key), key)).status).toBe(204);
  expect(await incomplete(cluster)).not.toEqual([]);
  await cluster.kill(3);
  const status = async () => (await hutch(["status", "--url", cluster.url(0)])).stdout;
  await until("status counts down", status, (text) => /n4 will be removed in/.test(text), WAIT_MS);
  await until("the audit has it", audited, (text) => text.includes(`"remove n4"`), WAIT_MS);
  const lacking = () => incomplete(cluster);
  await until("all keys have three replicas", lacking, (keys) => keys.length === 0, WAIT_MS);
  const headers = { "X-Consistency": "ALL" };
  for (const key of KEYS)
    expect(await (await fetch(cluster.key(0, "app", key), { headers })).text()).toBe(key);
  expect(await status()).toMatch(/n4 was removed automatically/);
  const logs = REMAINING.map((index) => cluster.node(index).log());
  await cluster.stop();
  expect((await Promise.all(logs)).join()).toContain("dead_members_removed");
}

test("four nodes lose one for good, and return to three replicas of every key", async () => {
  await withDirectory(async (directory) => {
    const auditOf = (index: number): string => join(directory, `audit${index}.log`);
    const audited = async () => REMAINING.map((at) => readFileSync(auditOf(at), "utf8")).join();
    await withCluster(4, (cluster) => loseOne(cluster, audited), {
      args: ["--partitions", "16", "--remove-dead-after", "15s"],
      argsOf: (index) => ["--audit-log", auditOf(index)],
    });
  });
}, 240_000);

test("a node that is cut off refuses writes before it is removed, and serves reads", async () => {
  const relay = await PeerRelay.start(4);
  const body = async (cluster: ClusterProcess): Promise<void> => {
    await untilAllUp(cluster);
    const [one, all] = [{ "X-Consistency": "ONE" }, { "X-Consistency": "ALL" }];
    for (const key of KEYS)
      expect((await put(cluster.key(3, "app", key), key, all)).status).toBe(204);
    for (const other of REMAINING) {
      relay.cut(3, other, "hold");
      relay.cut(other, 3, "hold");
    }
    const write = async () => (await put(cluster.key(3, "app", "parted"), "v", one)).text();
    await until("n4 refuses writes", write, (text) => text.includes("remove-dead-after"), 10_000);
    const status = async () => (await hutch(["status", "--url", cluster.url(0)])).stdout;
    await until("n4 is removed", status, (text) => text.includes("n4 was removed"), WAIT_MS);
    await cluster.kill(3);
    const restarted = cluster.restart(3).catch(() => undefined);
    const writeAgain = () => write().catch(() => "");
    await until("n4 still refuses writes", writeAgain, (text) =>
      text.includes("remove-dead-after"),
    );
    // A node that has just started serves nothing until it has given up on its peers.
    const readAll = () =>
      Promise.all(KEYS.map((key) => fetch(cluster.key(3, "app", key), { headers: one })));
    await until("n4 serves reads", readAll, (responses) => responses.some(({ ok }) => ok), WAIT_MS);
    expect(await write()).toContain("remove-dead-after");
    expect((await put(cluster.key(0, "app", "later"), "v", all)).status).toBe(204);
    await cluster.stop();
    await restarted;
  };
  try {
    const args = ["--partitions", "16", "--remove-dead-after", "8s"];
    await withCluster(4, body, { args, argsOf: (at) => relay.argsOf(at) });
  } finally {
    relay.stop();
  }
}, 240_000);
