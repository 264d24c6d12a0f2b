/** The rows of `bench backup` that move all keys. Each command goes through them in order. */
import { existsSync, linkSync, renameSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { LineReader } from "../../src/base/encoding/line-reader.ts";
import { recordFromJson } from "../../src/causality/record-json.ts";
import { onlyPayloadOf } from "../../src/causality/record.ts";
import { Load } from "../../src/load/load-generator.ts";
import { Tally } from "../../src/load/tally.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { S3Server } from "../../test/harness/s3-server.ts";
import { BUCKET, keyOf } from "../depth/records.ts";
import { RecoveryCluster } from "../recovery/nodes.ts";
import { type Figures, clientFigures } from "../recovery/watch.ts";
import { keptData } from "../soak/kept-data.ts";
import { referenceLoad } from "../soak/reference-load.ts";
import { runThrough } from "../support/run-load.ts";
import { Command, POLL_MS, type Trial, clientLoad, expectSample, hasKey } from "./trial.ts";

const CLIENT_KEYS = 2000;
/** The requests in flight may leave gaps among the last keys of a run that was cut off. */
const UNSETTLED_KEYS_MAX = 20_000;
const KEYS_FILE = `${BUCKET}.ndjson`;

interface Progress {
  hasBegun(): boolean | Promise<boolean>;
  /** Counts and checks the keys that were moved, after the command has ended. */
  count(isFinished: boolean): Promise<number>;
}

export async function save(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  const place = join(trial.scratch, "backup");
  const file = join(place, KEYS_FILE);
  const figures = await measure(trial, cluster, ["snapshot", "save", place], {
    hasBegun: () => Bun.file(file).size > 0,
    count: () => countLines(trial, file),
  });
  if (figures["cut off"] === 0 && trial.rate === 0 && !existsSync(trial.backup))
    renameSync(place, trial.backup);
  return figures;
}

async function countLines({ values }: Trial, path: string): Promise<number> {
  // A killed command may have written a part of its last line.
  const tail = await Bun.file(path)
    .slice(-8 * values.bytes)
    .bytes();
  const wholeBytes = Bun.file(path).size - tail.length + tail.lastIndexOf(0x0a) + 1;
  await using reader = new LineReader(Bun.file(path).stream(), Infinity);
  const decoder = new TextDecoder();
  let count = 0;
  for (let bytes = 0; bytes < wholeBytes; count++) {
    const line = (await reader.line())!; // a whole one is left
    const { key, record } = JSON.parse(decoder.decode(line));
    const payload = onlyPayloadOf(recordFromJson(record));
    if (key !== keyOf(count).toString() || !payload || !values.of(count).equals(payload.value))
      throw new Error(`Cannot trust the backup: line ${count + 1} is wrong`);
    bytes += line.length;
  }
  return count;
}

export async function restore(trial: Trial): Promise<Figures> {
  return fill(trial, ["snapshot", "restore", await backupOf(trial), "--yes"]);
}

export async function importExport(trial: Trial): Promise<Figures> {
  // The command keeps its bookmark beside the file.
  const file = join(trial.scratch, KEYS_FILE);
  linkSync(join(await backupOf(trial), KEYS_FILE), file);
  return fill(trial, ["import", BUCKET, file]);
}

function backupOf(trial: Trial): Promise<string> {
  return keptData(dirname(trial.backup), basename(trial.backup), async (path) => {
    await using cluster = await RecoveryCluster.start(trial.store, 3);
    await new Command(trial, cluster, ["snapshot", "save", path]).succeeded();
  });
}

async function fill(trial: Trial, words: readonly string[]): Promise<Figures> {
  await using cluster = await RecoveryCluster.startEmpty(trial.store, 3);
  return await measure(
    trial,
    cluster,
    words,
    progressOf(trial, (key) => hasKey(trial, cluster, BUCKET, key)),
  );
}

export async function deleteAll(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  const isGone = async (key: number): Promise<boolean> =>
    !(await hasKey(trial, cluster, BUCKET, key));
  const jobs = `${cluster.nodes[0]!.url}/v1/deletions/${BUCKET}`;
  const jobId = async (): Promise<string | undefined> =>
    /"id":"([^"]+)"/.exec(await (await fetch(jobs)).text())?.[1];
  return await measure(trial, cluster, ["delete", BUCKET, "--all", "--yes"], {
    hasBegun: async () => (await jobId()) !== undefined,
    async count(isFinished) {
      // The job outlives its command.
      const response = await fetch(`${jobs}/${await jobId()}`, { method: "DELETE" });
      if (!response.ok) throw new Error("Cannot measure: the deletion was not cancelled");
      const { deleted } = JSON.parse(await response.text());
      await expectSample(settledOf(deleted, isFinished), isGone);
      return deleted;
    },
  });
}

function settledOf(keyCount: number, isFinished: boolean): number {
  return isFinished ? keyCount : Math.max(0, keyCount - UNSETTLED_KEYS_MAX);
}

/** Finds the last moved key by bisection. */
function progressOf({ store }: Trial, isMoved: (key: number) => Promise<boolean>): Progress {
  return {
    hasBegun: () => isMoved(0),
    async count(isFinished) {
      let [count, end] = [0, store.keyCount];
      while (count < end) {
        const middle = (count + end) >>> 1;
        if (await isMoved(middle)) count = middle + 1;
        else end = middle;
      }
      await expectSample(settledOf(count, isFinished), isMoved);
      return count;
    },
  };
}

async function measure(
  trial: Trial,
  cluster: RecoveryCluster,
  words: readonly string[],
  progress: Progress,
): Promise<Figures> {
  const cpuSeconds = (): number =>
    cluster.nodes.reduce((sum, node) => sum + node.cpuSeconds()[1], 0);
  const clients = trial.rate === 0 ? undefined : await startClients(trial, cluster);
  const startMs = performance.now();
  const command = new Command(trial, cluster, words);
  while (command.isRunning && !(await progress.hasBegun())) await Bun.sleep(POLL_MS);
  const [tally, cpuBefore] = [new Tally(), cpuSeconds()];
  if (clients !== undefined) clients.tally = tally;
  while (command.isRunning && performance.now() - tally.startedMs < trial.patienceMs)
    await Bun.sleep(POLL_MS);
  const isFinished = !command.isRunning;
  await (isFinished ? command.succeeded() : command.kill());
  await clients?.stop();
  const [seconds, nodeSeconds] = [
    (performance.now() - tally.startedMs) / 1000,
    cpuSeconds() - cpuBefore,
  ];
  const keyCount = await progress.count(isFinished);
  if (isFinished && keyCount !== trial.store.keyCount)
    throw new Error(
      `Cannot trust the run: it has moved ${keyCount} of ${trial.store.keyCount} keys`,
    );
  const gigabytes = (keyCount * trial.values.bytes) / 1e9;
  return {
    "MB/s": (1000 * gigabytes) / seconds,
    "keys a second": keyCount / seconds,
    seconds,
    "seconds before the first key": (tally.startedMs - startMs) / 1000,
    "cut off": Number(!isFinished),
    ...(clients && clientFigures(tally)),
    "nodes: CPU s for a GB": nodeSeconds / gigabytes,
    "command: CPU s for a GB": command.cpuSeconds / gigabytes,
    "command: peak MiB": command.peakMib,
  };
}

async function startClients(trial: Trial, cluster: RecoveryCluster): Promise<Load> {
  const filling = clientLoad(trial, cluster, eachKeyOnce("write", CLIENT_KEYS));
  await runThrough(filling);
  const load = new Load({ ...filling, ...referenceLoad(filling.targets, CLIENT_KEYS, trial.rate) });
  await load.start();
  await Bun.sleep(trial.warmupMs);
  return load;
}

export async function throughS3(trial: Trial): Promise<Figures> {
  const server = await S3Server.start(trial.scratch);
  const figures: Figures = {};
  const run = async (cluster: RecoveryCluster, verb: string, ...flags: string[]): Promise<void> => {
    const words = ["snapshot", verb, "s3://backups/bench", ...flags];
    const { seconds, peakMib } = await new Command(
      trial,
      cluster,
      words,
      server.environment,
    ).succeeded();
    figures[`${verb}: MB/s`] = (trial.store.keyCount * trial.values.bytes) / 1e6 / seconds;
    figures[`${verb}: peak MiB`] = peakMib;
  };
  try {
    {
      await using source = await RecoveryCluster.start(trial.store, 3);
      await run(source, "save");
    }
    await using target = await RecoveryCluster.startEmpty(trial.store, 3);
    await run(target, "restore", "--yes");
    await expectSample(trial.store.keyCount, (key) => hasKey(trial, target, BUCKET, key));
    return figures;
  } finally {
    await server.stop();
  }
}
