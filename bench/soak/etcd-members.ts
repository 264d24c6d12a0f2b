/**
 * etcd with the same keys and values. It changes its files in place, so each run restores its members from a snapshot,
 * which leaves their files in the page cache.
 */
import { keyOf, valueOf } from "../depth/records.ts";
import { runProgram } from "../support/cleanup.ts";
import { startEtcdCluster, urlOf } from "../support/clusters.ts";
import { etcdClient } from "../support/etcd-client.ts";
import { keptData } from "./kept-data.ts";
import { referenceLoad } from "./reference-load.ts";
import type { Contestant, Servers } from "./servers.ts";

/** So many values fit into one request of the client. */
const BATCH_KEYS = 15;
const BATCHES_IN_FLIGHT = 32;

export async function etcdContestant(
  memberCount: number,
  root: string,
  keyCount: number,
): Promise<Contestant> {
  const snapshot = await keptData(root, `etcd-${keyCount}-keys`, (path) =>
    writeSnapshot(path, keyCount),
  );
  return { name: "etcd", role: "peer", start: () => start(memberCount, snapshot, keyCount) };
}

async function start(memberCount: number, snapshot: string, keyCount: number): Promise<Servers> {
  const cluster = await startEtcdCluster(memberCount, snapshot);
  return {
    processes: cluster.processes,
    directories: cluster.dataDirectories,
    load: (rate) => cluster.load(referenceLoad(cluster.targets, keyCount, rate)),
    [Symbol.asyncDispose]: () => cluster.stop(),
  };
}

async function writeSnapshot(path: string, keyCount: number): Promise<void> {
  const member = await startEtcdCluster(1);
  const client = await etcdClient(member.targets[0]!);
  let next = 0;
  const writeOn = async (): Promise<void> => {
    while (next < keyCount) {
      const keys = Array.from({ length: Math.min(BATCH_KEYS, keyCount - next) }, () => next++);
      await client.putAll(keys.map((key) => [keyOf(key).toString(), Buffer.from(valueOf(key))]));
    }
  };
  await Promise.all(Array.from({ length: BATCHES_IN_FLIGHT }, writeOn));
  client.close();
  await runProgram(["etcdctl", "--endpoints", urlOf(member.targets[0]!), "snapshot", "save", path]);
  await member.stop();
}
