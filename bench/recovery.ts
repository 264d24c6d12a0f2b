/**
 * How fast a replica is filled or catches up, and what its clients notice: bun run bench recovery [OPTIONS]
 *
 *   --rows lost,idle     of those below; all by default
 *   --gb 5               the size of a node's SSTables; with a list, each row runs for each size
 *   --values json        of 1 KB; or small-json of 200 bytes, or noise of 1 KB that does not compress
 *   --base 7176083       a commit or a checkout that runs on the same data, or "none"
 *   --receiver VERSION   of the new node, if not that of the others
 *   --rounds 1           runs of each version, in turns; a figure is their median
 *   --rate 800           requests a second of the reference workload, through two nodes
 *   --warmup 15          seconds of that load before a new node starts
 *   --patience 300       seconds after which the other version is cut off
 *   --keep DIRECTORY     keeps the built stores there, and reuses them
 *
 *   lost         one node of three is replaced, until the end of the layout change
 *   idle         the same without clients
 *   kvrocks      Kvrocks fills a replica with the same keys, without clients
 *   aged         as `lost`, with TTLs, collected tombstones, and senders that cannot vouch for their values
 *   killed       as `lost`, with kill -9 of the receiver and of a sender; reads lack a quorum while the sender is down
 *   join         a fourth node joins, until the others have freed their space
 *   hints        the time until the first shipped SSTable, with 256 MiB of hints for the dead node
 *   catch-up     a node has missed 50,000 writes without hints, until it is ready
 *   compaction   a full compaction of one node
 *
 * Afterwards, 100,000 keys or the missed writes are read from the node's own files. The old nodes share their SSTables
 * by hard links, in a warm page cache. The bench needs Linux, and free disk space of four times the size.
 */
import { mkdirSync } from "node:fs";
import { parseArgs } from "node:util";
import { BuiltStore } from "./depth/built-store.ts";
import { KVROCKS, KVROCKS_ADVICE } from "./depth/kvrocks.ts";
import { VALUES, type ValuesName } from "./depth/records.ts";
import { THIS_CHECKOUT } from "./depth/storage-code.ts";
import { printComparison } from "./recovery/comparison.ts";
import * as rows from "./recovery/rows.ts";
import type { Figures, Trial } from "./recovery/watch.ts";
import { keptData } from "./soak/kept-data.ts";
import { directoryOf } from "./support/checkouts.ts";
import { temporaryDirectory } from "./support/cleanup.ts";
import { positive, refuse, respelled, selected } from "./support/options.ts";

/** This version is cut off too, so that the bench always ends. */
const OWN_PATIENCE_MS = 3_600_000;

const ROWS = {
  lost: rows.lostDisk,
  idle: (trial) => rows.lostDisk({ ...trial, rate: 0 }),
  kvrocks: (trial) => rows.kvrocksReplica(KVROCKS!, trial), // checked below
  aged: rows.lostDisk,
  killed: rows.killed,
  join: rows.join,
  hints: rows.firstTable,
  "catch-up": rows.catchUp,
  compaction: rows.compaction,
} as const satisfies Record<string, (trial: Trial) => Promise<Figures>>;
type Row = keyof typeof ROWS;

const { values: options } = parseArgs({
  args: respelled(),
  options: {
    rows: { type: "string" },
    gb: { type: "string", default: "5" },
    values: { type: "string", default: "json" },
    base: { type: "string", default: "7176083" },
    receiver: { type: "string" },
    rounds: { type: "string", default: "1" },
    rate: { type: "string", default: "800" },
    warmup: { type: "string", default: "15" },
    patience: { type: "string", default: "300" },
    keep: { type: "string" },
  },
});

const wanted = selected("rows", options.rows, Object.keys(ROWS) as Row[]);
const kinds = selected("values", options.values, Object.keys(VALUES) as ValuesName[]);
const sizes = options.gb.split(",").map((gb) => positive("gb", gb));
const roundCount = positive("rounds", options.rounds);
const load = {
  rate: positive("rate", options.rate),
  warmupMs: 1000 * positive("warmup", options.warmup),
};
if (options.rows?.includes("kvrocks") === true && KVROCKS === null) refuse(KVROCKS_ADVICE);
const versions = [{ checkout: THIS_CHECKOUT, patienceMs: OWN_PATIENCE_MS }];
if (options.base !== "none")
  versions.push({
    checkout: await directoryOf(options.base),
    patienceMs: 1000 * positive("patience", options.patience),
  });
const receiver = options.receiver === undefined ? undefined : await directoryOf(options.receiver);
const root = options.keep ?? temporaryDirectory("recovery");
mkdirSync(root, { recursive: true });

async function measure(row: Row, values: ValuesName, gb: number): Promise<void> {
  const isAged = row === "aged";
  const contents = {
    keyCount: Math.round((gb * 1e9) / VALUES[values].storedBytes),
    isExpired: false,
    values,
    isAged,
  };
  const name = `${values}-${gb}gb${isAged ? "-aged" : ""}`;
  const tables = await keptData(root, name, (path) =>
    BuiltStore.write(THIS_CHECKOUT, contents, path),
  );
  const runs = versions
    .slice(0, row === "kvrocks" ? 1 : 2)
    .map((version) => ({ version, rounds: [] as Figures[] }));
  for (let round = 0; round < roundCount; round++)
    for (const { version, rounds } of runs) {
      using store = await BuiltStore.open(version.checkout, tables);
      rounds.push(
        await ROWS[row]({ ...load, store, values, receiver, patienceMs: version.patienceMs }),
      );
    }
  printComparison(`${row}: ${gb} GB of ${values}`, runs[0]!.rounds, options.base, runs[1]?.rounds);
}

for (const row of wanted)
  if (row === "kvrocks" && KVROCKS === null) console.log(KVROCKS_ADVICE);
  else for (const values of kinds) for (const gb of sizes) await measure(row, values, gb);
