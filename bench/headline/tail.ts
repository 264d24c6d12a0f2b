/**
 * The headline's highest rate of the reference workload with a p99 below 10 ms, over a minute that includes a flush.
 *
 * At such a rate a memtable takes many minutes to fill. So both systems first get the same overwrites, which fill most
 * of an empty memtable, and one node of hutch is told to flush early in the minute. Replicas do not flush together.
 */
import type { Driver } from "../support/driver.ts";
import { highestRate } from "../support/highest-rate.ts";
import { runLoad } from "../support/run-load.ts";
import { WRONG_RESPONSE } from "./rates.ts";
import type { Measured, RowResult } from "./results.ts";
import type { SecureCluster } from "./secure-clusters.ts";
import { STORED, loadsOn } from "./stored-data.ts";

export const TAIL_ROW = {
  name: "reference",
  what: "five reads for each write, p99 below 10 ms",
} as const;

/** Half of a memtable. It is flushed by itself from three quarters on. */
const OVERWRITTEN_KEYS = 30_000;
const FLUSH_AT_SHARE = 1 / 12;
/** Before each attempt, for its new connections. */
const LEAD_SECONDS = 2;

export async function measureTail(
  driver: Driver,
  hutch: SecureCluster,
  etcd: SecureCluster,
): Promise<RowResult> {
  return {
    ...TAIL_ROW,
    unit: "a second",
    hutch: await search(driver, hutch, etcd),
    etcd: await search(driver, etcd, hutch),
  };
}

/** The figure is 0 if no rate holds. */
async function search(
  driver: Driver,
  cluster: SecureCluster,
  other: SecureCluster,
): Promise<Measured> {
  const loadAt = loadsOn(cluster, "reference");
  const seconds = driver.number("hold");
  await other.untilQuiet();
  const { warmupSeconds } = driver;
  const closed = await runLoad(loadAt(), { seconds: driver.seconds, warmupSeconds });
  const held = await highestRate(cluster.name, closed.rate, seconds, async (rate, isDecided) => {
    await cluster.flush();
    await cluster.overwrite(STORED, Math.ceil(OVERWRITTEN_KEYS * cluster.setup.scale));
    await cluster.untilQuiet();
    const [tally] = await Promise.all([
      runLoad(loadAt(rate), { seconds, warmupSeconds: LEAD_SECONDS, isDecided }),
      Bun.sleep(1000 * (LEAD_SECONDS + FLUSH_AT_SHARE * seconds)).then(() => cluster.flush([0])),
    ]);
    if (tally.problems.keys().some((name) => WRONG_RESPONSE.test(name)))
      throw new Error(`${cluster.name} gave wrong responses${tally.problemText()}`);
    return tally;
  });
  return { figures: [Math.round(held?.rate ?? 0)], calls: held?.succeeded ?? 0, failed: 0 };
}
