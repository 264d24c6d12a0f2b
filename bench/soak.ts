/**
 * Nodes with default settings and a large store, under a load that never pauses: bun run bench soak [OPTIONS]
 *
 *   --workload single   single, cluster or application
 *   --minutes 10        measured after the warm-up
 *   --warmup SECONDS    by default until well after the first flush
 *   --interval 60       the seconds of a row; the warm-up and the measurement are rounded up to whole rows
 *   --rate N            requests a second; a list is a search for the highest with both p99 below 10 ms, and "max" is
 *                       a closed loop
 *   --gb N              the size of a node's tables
 *   --keep DIRECTORY    keeps the built stores there, and reuses them
 *   --flags="..."       further flags of `hutch serve`
 *   --base VERSION      a commit or a checkout, which runs on the same data
 *   --pairs 1           runs of each contestant, in alternating order
 *   --no-peer           leaves out Kvrocks or etcd
 *   --mapped-tb N       maps so many terabytes of a sparse file into each node; the garbage collector counts them
 *                       like SSTables
 *   --gc-pauses         logs the garbage collections of the nodes, and reports their pauses
 *   --save FILE         writes the results as JSON after each run
 *   --from FILE         reports saved results instead of measuring
 *   --chart FILE        draws memory and p99 over time as an SVG
 *
 * The workloads:
 *
 *   single        one node gets five reads for each write, on uniform keys with values of 1 KB. Its writes store the
 *                 same value again, so it cannot detect a lost write.
 *   cluster       three nodes get the same mix
 *   application   mixed calls through `hutch/client` and ioredis. It reads all writes back, and checks that its
 *                 watchers miss nothing.
 *
 * A latency counts from when its request was due, and the percentiles cover all requests after the warm-up.
 *
 * The load never pauses, because an idle Bun process collects its garbage. Every run starts on a fresh copy of the data
 * with a warm page cache, and locks its data files there if `ulimit -l` allows that. `soak/plan.ts` has the workloads.
 * A warm-up shorter than the default can fail the check of memory, because the memtables are still filling.
 *
 * The bench fails if any contestant gives a wrong answer or loses a write. Except in a search for the highest rate, it
 * also fails if a request to this checkout fails, or if one of its quantities grows (`test/harness/growth.ts`).
 *
 * Kvrocks (RocksDB) has zstd, synced writes and a block cache of 128 MiB.
 *
 * The nodes run from the source, or as the executable that `TESTED_PROGRAM` names. With `--base`, `--mapped-tb` or
 * `--gc-pauses`, they always run from the source.
 *
 * The bench needs Linux.
 */
import { chartOf } from "./soak/chart.ts";
import { prepareContestants } from "./soak/contestants.ts";
import { type Plan, readOptions } from "./soak/plan.ts";
import { printComparison, printRun, settingText } from "./soak/report.ts";
import { type Results, type Run, faultsOf } from "./soak/results.ts";
import { measureRun } from "./soak/run.ts";
import { orderIn } from "./support/timed-rounds.ts";

const { plan, files } = readOptions(process.argv.slice(2));

async function measure(plan: Plan): Promise<Results> {
  const contestants = await prepareContestants(plan, files.keep);
  const runs: Run[] = [];
  console.log(settingText(plan));
  for (const rate of plan.rates)
    for (let pair = 0; pair < plan.pairCount; pair++)
      for (const contestant of orderIn(pair, contestants)) {
        const run = await measureRun(contestant, plan, rate);
        runs.push(run);
        printRun(run);
        if (files.save !== undefined)
          await Bun.write(files.save, `${JSON.stringify({ plan, runs })}\n`);
      }
  return { plan, runs };
}

async function load(file: string): Promise<Results> {
  // `measure` has written the file.
  const results = (await Bun.file(file).json()) as Results;
  console.log(settingText(results.plan));
  return results;
}

const results = await (files.from === undefined ? measure(plan) : load(files.from));
printComparison(results);
if (files.chart !== undefined) await Bun.write(files.chart, chartOf(results));
const faults = faultsOf(results);
for (const fault of faults) console.log(`FAILED: ${fault}`);
// The timers of the clients would keep the process for some seconds.
process.exit(faults.length === 0 ? 0 : 1);
