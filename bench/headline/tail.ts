/**
 * The headline's p99 of reads and of writes under the reference workload, over a minute that includes a flush.
 *
 * At this rate a memtable takes many minutes to fill. So both systems first get the same overwrites, which fill half
 * of an empty memtable, and one node of hutch is told to flush early in the minute. Replicas do not flush together.
 */
import type { Tally } from "../../src/load/tally.ts";
import type { Driver } from "../support/driver.ts";
import { runLoad } from "../support/run-load.ts";
import { callsOf } from "./rates.ts";
import type { Measured, RowResult } from "./results.ts";
import type { SecureCluster } from "./secure-clusters.ts";
import { STORED, loadsOn } from "./stored-data.ts";

const RATE = 500;
export const TAIL_ROW = { name: "tail", what: `p99 at ${RATE} requests a second` } as const;

/** Half of a memtable. It is flushed by itself from three quarters on. */
const OVERWRITTEN_KEYS = 30_000;
const FLUSH_AT_SHARE = 1 / 12;
/** For the new connections. */
const LEAD_SECONDS = 2;

export async function measureTail(
  driver: Driver,
  hutch: SecureCluster,
  etcd: SecureCluster,
): Promise<RowResult[]> {
  const ofHutch = await minuteOf(driver, hutch, etcd);
  const ofEtcd = await minuteOf(driver, etcd, hutch);
  return (["read", "write"] as const).map((kind) => ({
    ...TAIL_ROW,
    part: `${kind}s`,
    unit: "ms",
    hutch: p99Of("hutch", ofHutch, kind),
    etcd: p99Of("etcd", ofEtcd, kind),
  }));
}

async function minuteOf(
  driver: Driver,
  cluster: SecureCluster,
  other: SecureCluster,
): Promise<Tally> {
  const loadAt = loadsOn(cluster, "reference");
  const seconds = driver.number("hold");
  await other.untilQuiet();
  await runLoad(loadAt(), { seconds: driver.warmupSeconds, warmupSeconds: 0 });
  await cluster.flush();
  await cluster.overwrite(STORED, Math.ceil(OVERWRITTEN_KEYS * cluster.setup.scale));
  await cluster.untilQuiet();
  const [tally] = await Promise.all([
    runLoad(loadAt(RATE), { seconds, warmupSeconds: LEAD_SECONDS }),
    Bun.sleep(1000 * (LEAD_SECONDS + FLUSH_AT_SHARE * seconds)).then(() => cluster.flush([0])),
  ]);
  return tally;
}

/** The calls are those of both kinds, because a failure is not counted by its kind. */
export function p99Of(system: string, tally: Tally, kind: "read" | "write"): Measured {
  const latencies = tally.latencies[kind];
  if (latencies.count === 0)
    throw new Error(`${system} completed no ${kind}${tally.problemText()}`);
  return { figures: [Number(latencies.quantileMs(0.99).toFixed(2))], ...callsOf(system, [tally]) };
}
