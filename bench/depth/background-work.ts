/**
 * What a node reads, keeps and moves for work that no client waits for. Reads are counted from the start of a process
 * with a cold page cache, so they include what the node reads to open its store.
 */
import { eachKeyOnce } from "../../src/load/workload.ts";
import { runThrough } from "../support/run-load.ts";
import type { BuiltStore } from "./built-store.ts";
import { DepthNode, type Setting } from "./depth-node.ts";
import { SESSION_COUNT } from "./records.ts";
import { directoryBytes } from "./server-process.ts";

const WRITES_BEFORE_CRASH = 2000;
export const DIFFERING_KEYS = 300;
/** Keys are collected some seconds after they expire, and each partition is looked at every second. */
const SHORT_GC_DELAY = [
  ...["--gc-delay", "5s", "--request-timeout-max", "2s"],
  ...["--hint-ttl", "1s", "--drift-max", "1s"],
];
/** Disk use is final when it has changed by less than `SETTLED_BYTES` in this time: the file ALIVE always grows. */
const SETTLED_MS = 5000;
const SETTLED_BYTES = 64 * 1024;
/** The wait for a store in which every key has expired grows with its keys, by this rate. */
const COLLECTED_PER_SECOND_MIN = 5000;
const COLLECTED = "hutch_collect_collected_total";

export interface Outcome {
  readonly figure: number;
  /** False if the bench ran out of patience: the figure is that of the moment when it stopped. */
  readonly isFinished: boolean;
}

/** The figure is the share of the store that is read until the Merkle trees are ready and the disk is quiet. */
export async function measureCrash(store: BuiltStore, setting: Setting): Promise<Outcome> {
  await using node = new DepthNode(store, setting);
  await node.start();
  const { keyCount } = store;
  await runThrough(node.load(eachKeyOnce("write", keyCount + WRITES_BEFORE_CRASH, keyCount)));
  await node.process.stop("SIGKILL");
  await node.start();
  const isDone = async (): Promise<boolean> =>
    (await node.metric("hutch_merkle_pending_rebuilds")) === 0 && node.process.isQuiet();
  const isFinished = await node.process.waitFor(isDone, setting.patienceMs);
  return { figure: node.process.readBytes / store.bytes, isFinished };
}

/** The figure is the share of the store that is read until the expired sessions are collected. */
export async function measureCollection(store: BuiltStore, setting: Setting): Promise<Outcome> {
  await using node = new DepthNode(store, setting);
  await node.start(SHORT_GC_DELAY);
  const isDone = async (): Promise<boolean> =>
    (await node.metric(COLLECTED)) >= SESSION_COUNT && node.process.isQuiet();
  const isFinished = await node.process.waitFor(isDone, setting.patienceMs);
  return { figure: node.process.readBytes / store.bytes, isFinished };
}

/**
 * Two replicas have the store, and one misses some writes for which no hints are kept. The figure is the share of the
 * store that is read until it has them. The replicas share their tables through hard links, and so their page cache: a
 * block that both read is fetched once, and the sum of their reads stands for the reads of one.
 */
export async function measureRepair(store: BuiltStore, setting: Setting): Promise<Outcome> {
  await using ahead = new DepthNode(store, setting);
  await using behind = new DepthNode(store, setting);
  const seeds = `${ahead.peerAddress},${behind.peerAddress}`;
  const flags = ["--seeds", seeds, "--preset", "local", "--hint-window", "0"];
  await Promise.all([ahead.start(flags), behind.start(flags)]);
  await behind.process.stop("SIGTERM");
  await runThrough(ahead.load(eachKeyOnce("write", DIFFERING_KEYS), ["X-Consistency: ONE"]));
  await ahead.process.stop("SIGTERM");
  for (const node of [ahead, behind]) node.spawn([...flags, "--repair-interval", "2s"]);
  const received = (): Promise<number> =>
    behind.metric("hutch_merkle_changes_total").catch(() => 0);
  const isDone = async (): Promise<boolean> =>
    (await received()) >= DIFFERING_KEYS && behind.process.isQuiet();
  const isFinished = await behind.process.waitFor(isDone, setting.patienceMs);
  return { figure: (ahead.process.readBytes + behind.process.readBytes) / store.bytes, isFinished };
}

/**
 * Every key of the store has expired, and no client writes. The figure is the share of its disk space that is in use
 * when all keys are collected and the files have stopped changing.
 */
export async function measureExpiry(store: BuiltStore, setting: Setting): Promise<Outcome> {
  await using node = new DepthNode(store, setting);
  await node.start(SHORT_GC_DELAY);
  const isCollected = async (): Promise<boolean> =>
    (await node.metric(COLLECTED)) >= store.keyCount + SESSION_COUNT;
  const patienceMs = setting.patienceMs + (1000 * store.keyCount) / COLLECTED_PER_SECOND_MIN;
  let isFinished = await node.process.waitFor(isCollected, patienceMs);
  let last = { bytes: 0, atMs: 0 };
  const hasSettled = (): boolean => {
    const bytes = directoryBytes(node.directory);
    if (Math.abs(bytes - last.bytes) > SETTLED_BYTES) last = { bytes, atMs: performance.now() };
    return performance.now() - last.atMs >= SETTLED_MS;
  };
  isFinished &&= await node.process.waitFor(hasSettled, SETTLED_MS + patienceMs);
  return { figure: directoryBytes(node.directory) / store.bytes, isFinished };
}
