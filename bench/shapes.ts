/**
 * Heavy calls, and what a crowd of them costs another client: bun run bench shapes [OPTIONS]
 *
 *   --rows names-100kb,set-*   rows of `shapes/rows.ts`, which `--list` prints; by default all that load quickly
 *   --base 94cccec             the version that runs beside this tree and etcd
 *   --on this,94cccec,etcd     the contestants: this tree, commits, directories of checkouts, and etcd over gRPC
 *   --callers 16,100,1000      closed loops; the default is 16. From 100 on, a bystander reads and writes
 *   --crowds-on this,etcd      only these contestants get 100 callers or more
 *   --nodes 3                  or 1
 *   --seconds 5 --rounds 5     of each row, contestant and number of callers
 *   --warmup 2                 seconds, once for each row and contestant
 *   --patience 90              seconds that the last calls of a round may take; later ones count as `unanswered`
 *   --scale 1                  multiplies the keys of the data sets that have more than 10,000
 *   --limit-memory             confines each node of hutch to 512 MiB
 *   --profile DIRECTORY        saves a CPU profile of the first node for each round, and prints its top
 *
 * One quick figure: bun run bench shapes --rows names-1000 --on this --rounds 1 --seconds 3
 *
 * Each contestant is one cluster for the whole run. A data set is loaded and flushed before the first row that needs it.
 * Rounds are printed as they end. A rate counts checked responses, until the last call has ended. CPU time and disk
 * writes are those of all nodes, and memory is the anonymous memory of the node that grew most, so this needs Linux.
 * The exit code is 1 if this tree fails a call of the bystander, or a caller with anything but `overloaded`.
 *
 * The values are JSON, of 300 bytes unless a row says otherwise. etcd keeps all its keys in one range, while a listing
 * outside a group seeks in all 256 partitions. The bystander reads and writes another bucket 100 times a second.
 */
import { parseArgs } from "node:util";
import { type Contestant, EtcdContestant, HutchContestant } from "./shapes/contestants.ts";
import { printRound, printSummary } from "./shapes/report.ts";
import { CROWD_MIN, type Round, hasFailed, measureRound, warmUp } from "./shapes/round.ts";
import { ROWS, type Row } from "./shapes/rows.ts";
import { HAS_ETCD } from "./support/clusters.ts";
import { positive, refuse } from "./support/options.ts";
import { ROUND_OPTIONS, orderIn } from "./support/timed-rounds.ts";

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    rows: { type: "string" },
    list: { type: "boolean", default: false },
    on: { type: "string" },
    base: { type: "string" },
    callers: { type: "string", default: "16" },
    "crowds-on": { type: "string" },
    nodes: { type: "string", default: "3" },
    warmup: { type: "string", default: "2" },
    patience: { type: "string", default: "90" },
    scale: { type: "string", default: "1" },
    "limit-memory": { type: "boolean", default: false },
    profile: { type: "string" },
  },
});

if (options.list) {
  for (const { name, what, isSlow } of ROWS)
    console.log(`${name.padEnd(16)}${what}${isSlow ? " (only with --rows)" : ""}`);
  process.exit();
}

function rowsLike(pattern: string): Row[] {
  const found = ROWS.filter(({ name }) => new Bun.Glob(pattern).match(name));
  return found.length > 0 ? found : refuse(`Cannot find the row "${pattern}": --list prints them`);
}

const rows = options.rows?.split(",").flatMap(rowsLike) ?? ROWS.filter((row) => !row.isSlow);
const callerCounts = options.callers.split(",").map((text) => positive("callers", text));
const roundCount = positive("rounds", options.rounds);
const warmupSeconds = positive("warmup", options.warmup);
if (options.on !== undefined && options.base !== undefined)
  refuse("Cannot use --base with --on, which names all contestants");
const names = options.on ?? `this,${options.base ?? "94cccec"},etcd`;
const crowded = (options["crowds-on"] ?? names).split(",");
const timing = {
  seconds: positive("seconds", options.seconds),
  patienceSeconds: positive("patience", options.patience),
};
const setup = {
  nodeCount: positive("nodes", options.nodes),
  scale: positive("scale", options.scale),
  isMemoryLimited: options["limit-memory"],
  profiles: options.profile,
};

const contestants: Contestant[] = [];
for (const name of names.split(",")) {
  if (name !== "etcd") contestants.push(await HutchContestant.start(name, setup));
  else if (HAS_ETCD) contestants.push(await EtcdContestant.start(setup));
  else console.log("etcd is left out, because it is not installed");
}

const rounds: Round[] = [];
for (const row of rows) {
  console.log(`\n${row.name}: ${row.what} (at ${Math.round(performance.now() / 1000)} s)`);
  const able = contestants.filter((contestant) => contestant.offers(row));
  await Promise.all(able.map((contestant) => contestant.load(row.data)));
  for (const contestant of able) await warmUp(contestant, row, warmupSeconds);
  for (const callerCount of row.command === undefined ? callerCounts : [1]) {
    const chosen = able.filter(({ name }) => callerCount < CROWD_MIN || crowded.includes(name));
    for (let index = 0; index < roundCount; index++)
      for (const contestant of orderIn(index, chosen)) {
        const round = await measureRound(contestant, row, { ...timing, callerCount });
        printRound(round);
        rounds.push(round);
        if (hasFailed(round) && contestant.name === "this") process.exitCode = 1;
        await contestant.settle(hasFailed(round));
      }
  }
}
printSummary(rounds);
process.exit();
