/**
 * Documents of tens to hundreds of kilobytes, beside another version: bun run bench documents [--base b97b9b14]
 *
 * Both versions are default executables with the settings of `hutch init`, and their clients call all nodes. Besides
 * the PUTs of documents, the rows have what must not get slower. `--nodes 1` measures one node alone. The row `memory`
 * writes documents for `--hold` unbroken seconds, and samples the anonymous memory of the nodes.
 */
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { KEY_TEXT, WINDOWS } from "../../src/load/protocol.ts";
import { type Workload, eachKeyOnce } from "../../src/load/workload.ts";
import { type Prepare, shape } from "../headline/rates.ts";
import { SecureCluster } from "../headline/secure-clusters.ts";
import { plain, valueOf } from "../shapes/data-sets.ts";
import { memoryMiBOf } from "../shapes/gauges.ts";
import type { Driver, Suite } from "../support/driver.ts";
import { executableOf } from "../support/executables.ts";
import { asRatio, median, perSecond, printTable, rangeText } from "../support/figures.ts";
import { type RunningLoad, only, runLoad, runThrough } from "../support/run-load.ts";

const STRONG_BUCKET = "strong";
const KEY_COUNT = 3000;
const CONNECTIONS = 18;
const LEAD_SECONDS = 0.2;
const SAMPLE_MS = 100;
const PEER_BYTES = /^hutch_peer_(?:in|out)_bytes_total/;
const CALLS = /^hutch_operations_total/;

const ROWS: Readonly<Record<string, Prepare>> = {
  "put-1kb": loadOf("write", "small", 1000),
  "get-1kb": loadOf("read", "small", 1000),
  "hot-set": shape("set-5000"),
  "put-30kb": loadOf("write", "pages", 30_000),
  "put-100kb": loadOf("write", "documents", 100_000),
  "get-100kb": loadOf("read", "documents", 100_000),
  "strong-100kb": loadOf("write", STRONG_BUCKET, 100_000),
  "random-100kb": loadOf("write", "random", 100_000, false),
};

export const suite: Suite = {
  rows: [...Object.keys(ROWS), "memory"],
  defaults: { base: "b97b9b14", nodes: 3, hold: 60, scale: 1 },
  quick: { scale: 0.02, hold: 1 },
  async measure(driver) {
    const clusters: SecureCluster[] = [];
    for (const executable of [
      await executableOf("jit"),
      await executableOf("jit", await driver.base()),
    ])
      clusters.push(
        await SecureCluster.ofHutch(executable, driver.number("scale"), driver.count("nodes")),
      );
    for (const cluster of clusters) await cluster.makeStrong(STRONG_BUCKET);
    const rows: object[] = [];
    for (const name of Object.keys(ROWS))
      if (driver.wants(name)) rows.push(await compare(driver, name, clusters));
    driver.print(`This version beside ${driver.text("base")}`, rows);
    if (driver.wants("memory")) await compareMemory(driver, clusters);
  },
};

/** The directories of the clusters, each with a bucket that has all its keys. */
const filled = new Set<string>();

function loadOf(
  kind: "read" | "write",
  bucket: string,
  valueBytes: number,
  isJson = true,
): Prepare {
  return async (cluster) => {
    const keyCount = Math.ceil(KEY_COUNT * cluster.setup.scale);
    const texts = plain(bucket, WINDOWS, valueBytes - KEY_TEXT.length);
    const windows = Array.from({ length: WINDOWS }, (_, at) => Buffer.from(valueOf(texts, at)));
    const loadWith = (workload: Workload): RunningLoad =>
      cluster.generator(bucket, {
        valueBytes,
        connections: CONNECTIONS,
        workload,
        ...(isJson && { windows }),
      });
    const place = `${cluster.directory}/${bucket}`;
    await cluster.create(bucket);
    if (!filled.has(place)) await runThrough(loadWith(eachKeyOnce("write", keyCount)));
    filled.add(place);
    const workload = only(kind, uniform(new Prng("bench/documents"), keyCount));
    return (seconds) => runLoad(loadWith(workload), { seconds, warmupSeconds: LEAD_SECONDS });
  };
}

async function compare(
  driver: Driver,
  name: string,
  clusters: readonly SecureCluster[],
): Promise<object> {
  const sides = [];
  for (const cluster of clusters) sides.push({ cluster, slice: await ROWS[name]!(cluster) });
  await driver.warmUp(sides, ({ slice }, seconds) => slice(seconds));
  const rounds = await driver.inRounds(sides, async ({ cluster, slice }, seconds) => {
    await clusters.find((other) => other !== cluster)!.settle(false);
    const [bytesBefore, callsBefore] = [
      await cluster.total(PEER_BYTES),
      await cluster.total(CALLS),
    ];
    const { rate } = driver.checked(name, await slice(seconds));
    const calls = (await cluster.total(CALLS)) - callsBefore;
    return { rate, peerBytes: ((await cluster.total(PEER_BYTES)) - bytesBefore) / calls };
  });
  const [own, base] = [...rounds.values()];
  const both = (figure: "rate" | "peerBytes"): string =>
    [own!, base!]
      .map((side) => perSecond(median(side.map((round) => round[figure]))))
      .join(" and ");
  const ratios = own!.map(({ rate }, round) => rate / base![round]!.rate);
  return {
    row: name,
    "a second": both("rate"),
    ratio: rangeText(ratios, asRatio),
    "bytes between nodes": both("peerBytes"),
  };
}

async function compareMemory(driver: Driver, clusters: readonly SecureCluster[]): Promise<void> {
  const rows: object[] = [];
  for (const [at, cluster] of clusters.entries()) {
    const slice = await ROWS["put-100kb"]!(cluster);
    const samples: number[] = [];
    const timer = setInterval(() => samples.push(...cluster.pids.map(memoryMiBOf)), SAMPLE_MS);
    const { rate } = driver.checked("memory", await slice(driver.number("hold")));
    clearInterval(timer);
    await cluster.untilQuiet();
    const version = at === 0 ? "this" : driver.text("base");
    rows.push({
      version,
      "a second": perSecond(rate),
      "MiB of a node": rangeText(samples, perSecond),
    });
  }
  printTable(`PUTs of 100 KB for ${driver.text("hold")} s`, rows);
}
