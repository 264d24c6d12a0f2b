/**
 * The README's figures, beside etcd: bun run bench headline
 *
 * A run without options replaces this processor's result in `bench/headline/measured`, and writes the README's table
 * and chart anew. Any other run does so only with `--write`, as a smoke run. If a row fails, nothing is written.
 *
 * hutch is the default executable of this checkout. The rates and the tail share two clusters, with 1 GB on each node.
 * The strong writes have a third one, with the same data. The rows on packet loss need root and a C compiler.
 */
import { whyNoBadNetwork } from "../../test/harness/bad-network/bad-network.ts";
import { LATENCY_ROWS, Latencies } from "../headline/latencies.ts";
import { RATE_ROWS, type RateRow, measureRate } from "../headline/rates.ts";
import { lineOf } from "../headline/readme-block.ts";
import { record, watchRun } from "../headline/record.ts";
import type { RowResult } from "../headline/results.ts";
import { SecureCluster } from "../headline/secure-clusters.ts";
import { STORED } from "../headline/stored-data.ts";
import { TAIL_ROW, measureTail } from "../headline/tail.ts";
import type { DataSet } from "../shapes/data-sets.ts";
import { LockedFiles } from "../soak/page-cache.ts";
import { HAS_ETCD } from "../support/clusters.ts";
import type { Driver, Suite } from "../support/driver.ts";
import { executableOf } from "../support/executables.ts";
import { refuse } from "../support/options.ts";

export const suite: Suite = {
  rows: [...RATE_ROWS, TAIL_ROW, ...LATENCY_ROWS].map(({ name }) => name),
  defaults: { seconds: 2, warmup: 10, hold: 60, scale: 1, write: false },
  quick: { scale: 0.02, hold: 1 },
  measure,
};

const elapsedSeconds = (): number => Math.round(performance.now() / 1000);

async function measure(driver: Driver): Promise<void> {
  if (!HAS_ETCD) refuse("Cannot run the headline: etcd is not installed (Debian has etcd-server)");
  if (driver.flag("write") && driver.rows.length < suite.rows.length)
    refuse("Cannot use --write with --only: the README needs all rows");
  const whyNot = LATENCY_ROWS.some(({ name }) => driver.wants(name)) && (await whyNoBadNetwork());
  if (whyNot) refuse(`Cannot make a bad network: ${whyNot}`);
  const origin = await watchRun(!driver.isStandard);
  const rows = await measureRows(driver);
  if (!driver.isStandard && !driver.flag("write"))
    return console.log("Nothing is written, because a run with options needs --write.");
  const etcd = /\d[\d.]+/.exec(await Bun.$`etcd --version`.text())![0];
  await record("results.json", { ...origin(), etcd, tookSeconds: elapsedSeconds(), rows });
}

/** The first row that fails ends the process. */
async function measureRows(driver: Driver): Promise<RowResult[]> {
  const executable = await executableOf("jit");
  const rows: RowResult[] = [];
  const add = async (name: string, measured: Promise<RowResult | RowResult[]>): Promise<void> => {
    const result = await measured.catch((error) => {
      driver.fail(`the row ${name}, so nothing is written`, error);
      return process.exit();
    });
    const parts = [result].flat();
    const { hutch, etcd } = parts[0]!;
    rows.push(...parts);
    console.log(
      `${lineOf([parts])} at ${elapsedSeconds()} s, with ${hutch.failed} and ${etcd.failed} failed calls`,
    );
  };
  const rates = RATE_ROWS.filter(({ name }) => driver.wants(name));
  if (rates.length > 0 || driver.wants(TAIL_ROW.name)) {
    const hutch = await SecureCluster.ofHutch(executable, driver.number("scale"));
    const etcd = await SecureCluster.ofEtcd(driver.number("scale"));
    for (const cluster of [etcd, hutch]) await fill(cluster, STORED);
    using _locked = new LockedFiles([hutch.directory, etcd.directory]);
    // The tail is measured before the rates, whose writes leave compactions behind.
    if (driver.wants(TAIL_ROW.name)) await add(TAIL_ROW.name, measureTail(driver, hutch, etcd));
    for (const row of rates)
      await add(
        row.name,
        row.isStrong
          ? measureStrong(driver, row, executable, etcd)
          : measureRate(driver, row, hutch, etcd),
      );
    await Promise.all([hutch.discard(), etcd.discard()]);
  }
  const latencies = new Latencies(driver, executable);
  for (const row of LATENCY_ROWS)
    if (driver.wants(row.name)) await add(row.name, latencies.measure(row));
  return suite.rows.flatMap((name) => rows.filter((row) => row.name === name));
}

async function fill(cluster: SecureCluster, data: DataSet): Promise<void> {
  await cluster.load(data);
  await cluster.flush();
  await cluster.untilQuiet();
  console.log(`${cluster.name} has its data at ${elapsedSeconds()} s`);
}

async function measureStrong(
  driver: Driver,
  row: RateRow,
  executable: string,
  etcd: SecureCluster,
): Promise<RowResult[]> {
  const hutch = await SecureCluster.ofHutch(executable, driver.number("scale"));
  await hutch.makeStrong(STORED.bucket);
  await fill(hutch, { ...STORED, isStrong: true });
  using _locked = new LockedFiles([hutch.directory]);
  const result = await measureRate(driver, row, hutch, etcd);
  await hutch.discard();
  return result;
}
