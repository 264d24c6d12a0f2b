/** The measurements of `bench recovery`. Rates are in bytes of SSTables, and times include the start of the node. */
import { statSync } from "node:fs";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { CONNECTIONS } from "../depth/depth-node.ts";
import { Kvrocks } from "../depth/kvrocks.ts";
import { VALUES } from "../depth/records.ts";
import { directoryBytes, filesIn } from "../depth/server-process.ts";
import { warmPageCache } from "../soak/page-cache.ts";
import { runProgram } from "../support/cleanup.ts";
import { runThrough } from "../support/run-load.ts";
import { RecoveryCluster, type RecoveryNode } from "./nodes.ts";
import { readBack, spreadKeys } from "./read-back.ts";
import {
  type Figures,
  type Trial,
  type Watched,
  protocolOf,
  startClients,
  watch,
} from "./watch.ts";

const MB = 1e6;
const READ_BACK_KEYS = 100_000;
const MISSED_WRITES = 50_000;
/** Just below the default `hint-bytes-max`. */
const HINT_BYTES = 255 * 2 ** 20;
/** A fourth node takes this share of the partitions, and an old one keeps as many. */
const JOINED_SHARE = 3 / 4;
/** An old replica has freed its space when nine tenths of the dropped bytes are gone. */
const FREED_SHARE = 0.9;
const INGESTED = "hutch_handover_ingested_bytes_total";

export async function lostDisk(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  const [clients] = await Promise.all([
    startClients(trial, cluster.nodes.slice(0, 2)),
    cluster.killThird(),
  ]);
  const receiver = cluster.add(["--replace", "n3"], trial.receiver);
  const roles = { sender: cluster.nodes[0]!, "other sender": cluster.nodes[1]!, receiver };
  const watched = await watch(trial, roles, clients, () => cluster.isChanged());
  return await filled(trial, receiver, watched, 1);
}

export async function join(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  const old = [...cluster.nodes];
  const clients = await startClients(trial, old.slice(0, 2));
  const receiver = cluster.add([], trial.receiver);
  const keptBytesMax = trial.store.bytes * (1 - FREED_SHARE * (1 - JOINED_SHARE));
  const isDone = async (): Promise<boolean> =>
    (await cluster.isChanged()) && old.every((node) => tableBytes(node) <= keptBytesMax);
  return await filled(
    trial,
    receiver,
    await watch(trial, { sender: old[0]!, receiver }, clients, isDone),
    JOINED_SHARE,
  );
}

function tableBytes({ directory }: RecoveryNode): number {
  const tables = filesIn(directory).filter((file) => file.endsWith(".sst"));
  return tables.reduce(
    (sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0),
    0,
  );
}

/** A run that was cut off gets the rate of its entries so far, which overstates it. */
async function filled(
  trial: Trial,
  receiver: RecoveryNode,
  watched: Watched,
  share: number,
): Promise<Figures> {
  const { bytes, keyCount } = trial.store;
  const reached = Math.min(share, (await receiver.metric("hutch_store_entries")) / keyCount);
  await receiver.kill();
  const keys = spreadKeys(keyCount, READ_BACK_KEYS);
  if (watched.isFinished)
    await readBack(receiver.directory, { keys, values: VALUES[trial.values], share });
  return { "MB/s": (bytes * reached) / MB / watched.seconds, ...watched.figures };
}

/** The receiver is killed at a third of the data, and a sender at two thirds. Both start again at once. */
export async function killed(trial: Trial): Promise<Figures> {
  const { bytes } = trial.store;
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  const senders = cluster.nodes.slice(0, 2);
  const [clients] = await Promise.all([
    startClients(trial, senders.slice(0, 1)),
    cluster.killThird(),
  ]);
  const receiver = cluster.add(["--replace", "n3"], trial.receiver);
  const victims = [receiver, senders[1]!];
  const sentBy = (node: RecoveryNode): Promise<number> =>
    node.metric("hutch_handover_sent_bytes_total");
  let sentBytes = 0;
  const watched = await watch(trial, { sender: senders[0]!, receiver }, clients, async () => {
    const victim =
      tableBytes(receiver) > bytes * (1 - victims.length / 3) ? victims.shift() : undefined;
    if (victim !== undefined) {
      sentBytes += await sentBy(victim);
      await victim.kill();
      victim.spawn();
    }
    return cluster.isChanged();
  });
  for (const sender of senders) sentBytes += await sentBy(sender);
  const resumed = {
    kills: 2 - victims.length,
    "bytes sent for a key": sentBytes / trial.store.keyCount,
  };
  return { ...(await filled(trial, receiver, watched, 1)), ...resumed };
}

/** The time is that until the new node has its first shipped SSTable. */
export async function firstTable(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  await cluster.killThird();
  const senders = cluster.nodes.slice(0, 2);
  const { keyCount } = trial.store;
  await write(
    trial,
    senders,
    spreadKeys(keyCount, Math.ceil(HINT_BYTES / VALUES[trial.values].bytes)),
  );
  const held = await Promise.all(senders.map((node) => node.metric("hutch_hints_held_bytes")));
  const receiver = cluster.add(["--replace", "n3"], trial.receiver);
  const { figures } = await watch(
    trial,
    {},
    undefined,
    async () => (await receiver.metric(INGESTED)) > 0,
  );
  return { ...figures, "MiB of hints": (held[0]! + held[1]!) / 2 ** 20 };
}

/** A small `hint-bytes-max` stands for an outage that outlasts the hints. */
export async function catchUp(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3, ["--hint-bytes-max", "1MiB"]);
  await cluster.killThird();
  const [others, returning] = [cluster.nodes.slice(0, 2), cluster.nodes[2]!];
  const writtenSinceMs = Date.now();
  const keys = spreadKeys(trial.store.keyCount, MISSED_WRITES);
  await write(trial, others, keys);
  const clients = await startClients({ ...trial, warmupMs: 0 }, others);
  returning.spawn();
  const { figures, isFinished } = await watch(trial, { returning }, clients, () =>
    returning.isReady(),
  );
  await returning.kill();
  if (isFinished)
    await readBack(returning.directory, { keys, values: VALUES[trial.values], writtenSinceMs });
  return figures;
}

async function write(
  trial: Trial,
  nodes: readonly RecoveryNode[],
  keys: readonly number[],
): Promise<void> {
  const protocol = protocolOf(trial);
  await runThrough({
    targets: nodes.map(({ target }) => target),
    protocol: { ...protocol, write: (at) => protocol.write(keys[at]!) },
    workload: eachKeyOnce("write", keys.length),
    connections: CONNECTIONS,
  });
}

/** A full compaction of one node, without its rate limit. */
export async function compaction({ store }: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(store, 1, [
    "--compaction-bytes-per-second",
    "0",
  ]);
  const node = cluster.nodes[0]!;
  const [, before] = node.cpuSeconds();
  await runProgram([...node.program, "maintain", "compact", "--url", node.url]);
  const gigabytes = (await node.metric("hutch_store_compaction_read_bytes_total")) / 1e9;
  return { "CPU s for a GB": (node.cpuSeconds()[1] - before) / gigabytes, "GB read": gigabytes };
}

/** The rate is in bytes of hutch's SSTables with the same keys, so that it is comparable. */
export async function kvrocksReplica(program: string, { store, values }: Trial): Promise<Figures> {
  await using primary = new Kvrocks(program);
  await using replica = new Kvrocks(program);
  await primary.fill(store.keyCount, values);
  await primary.start([]);
  await warmPageCache([primary.directory]);
  const startMs = performance.now();
  await replica.start([]);
  await replica.follow(primary);
  // It responds with an error while it loads the files.
  const has = async (key: number): Promise<boolean> =>
    (await replica.get(key).catch(() => null))?.equals(VALUES[values].of(key)) === true;
  await replica.process.expect(
    "the replica has the data",
    async () => (await has(0)) && has(store.keyCount - 1),
  );
  const seconds = (performance.now() - startMs) / 1000;
  return {
    "MB/s": store.bytes / MB / seconds,
    seconds,
    "its own GB": directoryBytes(replica.directory) / 1e9,
  };
}
