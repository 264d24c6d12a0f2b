/** GETs of random keys from a store that is not in memory, and of one hot key beside them; a node and Kvrocks in turn. */
import { Prng } from "../../src/base/prng.ts";
import { type KeyChoice, uniform } from "../../src/load/key-choice.ts";
import type { Tally } from "../../src/load/tally.ts";
import { median } from "../support/figures.ts";
import { only, runLoad } from "../support/run-load.ts";
import type { BuiltStore } from "./built-store.ts";
import { DepthNode, type Setting } from "./depth-node.ts";
import type { Kvrocks } from "./kvrocks.ts";
import { BUCKET, keyOf, valueOf } from "./records.ts";
import type { ServerProcess } from "./server-process.ts";

const HOT_KEY = 0;
const HOT_PAUSE_MS = 10;

export interface ColdRound {
  readonly rate: number;
  readonly bytesPerGet: number;
  readonly failedCount: number;
  /** The median latency of the hot key beside the cold reads. */
  readonly hotMs: number;
  /** The median latency of a cold read. */
  readonly coldMs: number;
}

export interface Reader {
  readonly process: ServerProcess;
  get(key: number): Promise<Uint8Array | null>;
  read(choose: KeyChoice, seconds: number): Promise<Tally>;
}

/** Without a peer its rounds are empty. */
export async function measureColdReads(
  store: BuiltStore,
  setting: Setting,
  kvrocks?: Kvrocks,
): Promise<{ own: ColdRound[]; peer: ColdRound[] }> {
  await using node = new DepthNode(store, setting);
  await Promise.all([node.start(), kvrocks?.start(setting.limits)]);
  await kvrocks?.process.expect("Kvrocks has compacted", () => kvrocks.process.isQuiet());
  const choose = uniform(new Prng("bench/depth"), store.keyCount);
  const own: ColdRound[] = [];
  const peer: ColdRound[] = [];
  for (let round = 0; round <= setting.rounds; round++) {
    const seconds = round === 0 ? setting.warmupSeconds : setting.seconds;
    own.push(await measureRound(readerOf(node), choose, seconds));
    if (kvrocks !== undefined) peer.push(await measureRound(kvrocks, choose, seconds));
  }
  return { own: own.slice(1), peer: peer.slice(1) };
}

export function readerOf(node: DepthNode): Reader {
  return {
    process: node.process,
    get: async (key) => (await node.fetch(`/v1/kv/${BUCKET}/${keyOf(key).toString()}`)).bytes(),
    read: (choose, seconds) =>
      runLoad(node.load(only("read", choose)), { seconds, warmupSeconds: 0 }),
  };
}

export async function measureRound(
  reader: Reader,
  choose: KeyChoice,
  seconds: number,
): Promise<ColdRound> {
  await reader.get(HOT_KEY);
  const before = reader.process.readBytes;
  const [tally, hotMs, after] = await Promise.all([
    reader.read(choose, seconds),
    readHotKey(reader, seconds),
    Bun.sleep(seconds * 1000).then(() => reader.process.readBytes),
  ]);
  if (tally.failed > 0) console.log(`  cold reads${tally.problemText()}`);
  return {
    rate: tally.rate,
    bytesPerGet: (after - before) / tally.succeeded,
    failedCount: tally.failed,
    hotMs,
    coldMs: tally.latency().quantileMs(0.5),
  };
}

async function readHotKey(reader: Reader, seconds: number): Promise<number> {
  const latencies: number[] = [];
  const endMs = performance.now() + seconds * 1000;
  do {
    await Bun.sleep(HOT_PAUSE_MS);
    const startMs = performance.now();
    const value = await reader.get(HOT_KEY);
    latencies.push(performance.now() - startMs);
    if (value === null || !valueOf(HOT_KEY).equals(value))
      throw new Error(`Cannot read the hot key: got "${Buffer.from(value ?? []).toString()}"`);
  } while (performance.now() < endMs);
  return median(latencies);
}
