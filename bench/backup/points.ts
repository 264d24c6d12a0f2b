/** The rows of `bench backup` that measure recovery points. */
import { join } from "node:path";
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { Load } from "../../src/load/load-generator.ts";
import { Tally } from "../../src/load/tally.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { RecoveryCluster } from "../recovery/nodes.ts";
import type { Figures } from "../recovery/watch.ts";
import { only, runThrough } from "../support/run-load.ts";
import { CLIENT_BUCKET, Command, type Trial, clientLoad, expectSample, hasKey } from "./trial.ts";

const POINT_WRITES = 10_000;
const COPY_BUCKET = "copy";

export async function point(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  await beginChain(trial, cluster);
  await runThrough(clientLoad(trial, cluster, eachKeyOnce("write", POINT_WRITES)));
  const { seconds, peakMib } = await savePoint(trial, cluster);
  await snapshot(
    trial,
    cluster,
    "restore",
    "--bucket",
    CLIENT_BUCKET,
    "--as",
    COPY_BUCKET,
    "--yes",
  );
  await expectSample(POINT_WRITES, (key) => hasKey(trial, cluster, COPY_BUCKET, key));
  return { ms: 1000 * seconds, "command: peak MiB": peakMib };
}

/** The point saves the writes of the period before it. Its own period lasts at least until it has ended. */
export async function writes(trial: Trial): Promise<Figures> {
  await using cluster = await RecoveryCluster.start(trial.store, 3);
  const choose = uniform(new Prng("bench/backup"), trial.store.keyCount);
  const load = new Load(clientLoad(trial, cluster, only("write", choose)));
  const period = async (work?: Promise<unknown>): Promise<Tally> => {
    const tally = (load.tally = new Tally());
    await Promise.all([Bun.sleep(trial.periodMs), work]);
    load.tally = new Tally();
    return tally.end();
  };
  await load.start();
  await Bun.sleep(trial.warmupMs);
  await beginChain(trial, cluster);
  const before = await period();
  const saving = savePoint(trial, cluster);
  const during = await period(saving);
  const after = await period();
  await load.stop();
  await snapshot(
    trial,
    cluster,
    "restore",
    "--bucket",
    CLIENT_BUCKET,
    "--prefix",
    "user000000",
    "--dry-run",
  );
  const { seconds, peakMib } = await saving;
  return {
    "writes a second, before": before.rate,
    "writes a second, with a point": during.rate,
    "writes a second, after": after.rate,
    "percent of the rate without": (200 * during.rate) / (before.rate + after.rate),
    "failed requests": before.failed + during.failed + after.failed,
    "seconds of the point": seconds,
    "command: peak MiB": peakMib,
  };
}

/** The bucket gets a key first, so that it exists. */
async function beginChain(trial: Trial, cluster: RecoveryCluster): Promise<void> {
  await runThrough(clientLoad(trial, cluster, eachKeyOnce("write", 1)));
  await savePoint(trial, cluster);
}

function savePoint(trial: Trial, cluster: RecoveryCluster): Promise<Command> {
  return snapshot(trial, cluster, "save", "--bucket", CLIENT_BUCKET, "--incremental");
}

function snapshot(
  trial: Trial,
  cluster: RecoveryCluster,
  verb: string,
  ...flags: string[]
): Promise<Command> {
  const words = ["snapshot", verb, join(trial.scratch, "chain"), ...flags];
  return new Command(trial, cluster, words).succeeded();
}
