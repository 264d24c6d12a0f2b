/**
 * How fast the keys of three nodes are saved, restored, imported and deleted: bun run bench backup [OPTIONS]
 *
 *   --rows save,delete   of those below; all but `s3` by default
 *   --gb 2               the size of a node's SSTables; with a list, each row runs for each size
 *   --values base64      of 1 KB; or json, small-json or noise, as in `bench recovery`
 *   --base 7176083       a commit or a checkout that runs on the same data, or "none"
 *   --loads idle,busy    the first four rows run without clients, and with them
 *   --rate 800           requests a second of those clients: the reference workload, in a small bucket of its own
 *   --warmup 5           seconds of load before a measurement
 *   --patience 600       seconds after its first key at which one of the first four rows is cut off
 *   --period 60          seconds between two recovery points
 *   --rounds 1           runs of each version, in turns; a figure is their median
 *   --keep DIRECTORY     keeps the built stores and their backups there, and reuses them
 *
 *   save      `snapshot save` to a directory
 *   restore   `snapshot restore` into an empty cluster
 *   import    `import` of an export into an empty cluster
 *   delete    `delete --all`
 *   point     `snapshot save --incremental` after 10,000 writes
 *   writes    the highest rate of writes for a period with a point, and for the periods before and after it
 *   s3        a whole save to a local S3 server, and its restore
 *
 * A rate counts the bytes of values, from the first key on, so that it means the same for a run that was cut off. The
 * time before that key, in which a restore verifies its files, is shown apart. The chains of `point` and `writes`
 * select only the bucket that is written, which spares a full backup of the store. Every saved line is compared with
 * its value, and so is a sample of the restored and the deleted keys. The nodes share their SSTables by hard links, in
 * a warm page cache. The bench needs Linux, and free disk space of eight times the size that it moves.
 */
import { mkdirSync } from "node:fs";
import { parseArgs } from "node:util";
import * as moves from "./backup/moves.ts";
import * as points from "./backup/points.ts";
import type { Trial } from "./backup/trial.ts";
import { BuiltStore } from "./depth/built-store.ts";
import { VALUES, type ValuesName } from "./depth/records.ts";
import { THIS_CHECKOUT } from "./depth/storage-code.ts";
import { printComparison } from "./recovery/comparison.ts";
import type { Figures } from "./recovery/watch.ts";
import { keptData } from "./soak/kept-data.ts";
import { directoryOf } from "./support/checkouts.ts";
import { removeDirectory, temporaryDirectory } from "./support/cleanup.ts";
import { positive, respelled, selected } from "./support/options.ts";

const MOVES = {
  save: moves.save,
  restore: moves.restore,
  import: moves.importExport,
  delete: moves.deleteAll,
} as const;
/** These run only for this version. */
const OTHERS = { point: points.point, writes: points.writes, s3: moves.throughS3 } as const;
const ROWS = { ...MOVES, ...OTHERS } satisfies Record<string, (trial: Trial) => Promise<Figures>>;
type Row = keyof typeof ROWS;

const { values: options } = parseArgs({
  args: respelled(),
  options: {
    rows: { type: "string", default: "save,restore,import,delete,point,writes" },
    gb: { type: "string", default: "2" },
    values: { type: "string", default: "base64" },
    base: { type: "string", default: "7176083" },
    loads: { type: "string" },
    rate: { type: "string", default: "800" },
    warmup: { type: "string", default: "5" },
    patience: { type: "string", default: "600" },
    period: { type: "string", default: "60" },
    rounds: { type: "string", default: "1" },
    keep: { type: "string" },
  },
});

const wanted = selected("rows", options.rows, Object.keys(ROWS) as Row[]);
const kinds = selected("values", options.values, Object.keys(VALUES) as ValuesName[]);
const sizes = options.gb.split(",").map((gb) => positive("gb", gb));
const rates = selected("loads", options.loads, ["idle", "busy"]).map((load) =>
  load === "idle" ? 0 : positive("rate", options.rate),
);
const roundCount = positive("rounds", options.rounds);
const times = {
  warmupMs: 1000 * positive("warmup", options.warmup),
  patienceMs: 1000 * positive("patience", options.patience),
  periodMs: 1000 * positive("period", options.period),
};
const checkouts = [THIS_CHECKOUT];
if (options.base !== "none") checkouts.push(await directoryOf(options.base));
const root = options.keep ?? temporaryDirectory("backup");
mkdirSync(root, { recursive: true });

async function measure(row: Row, values: ValuesName, gb: number, rate: number): Promise<void> {
  const keyCount = Math.round((gb * 1e9) / VALUES[values].storedBytes);
  // `bench soak` and `bench recovery` keep the same stores under these names.
  const name = values === "base64" ? `hutch-${keyCount}-keys` : `${values}-${gb}gb`;
  const tables = await keptData(root, name, (path) =>
    BuiltStore.write(THIS_CHECKOUT, { keyCount, isExpired: false, values }, path),
  );
  const runs = checkouts
    .slice(0, row in MOVES ? 2 : 1)
    .map((checkout) => ({ checkout, rounds: [] as Figures[] }));
  for (let round = 0; round < roundCount; round++)
    for (const { checkout, rounds } of runs) {
      using store = await BuiltStore.open(checkout, tables);
      const scratch = temporaryDirectory("scratch", root);
      const backup = `${tables}-backup`;
      rounds.push(
        await ROWS[row]({ ...times, store, values: VALUES[values], rate, scratch, backup }),
      );
      removeDirectory(scratch);
    }
  const title = `${row}: ${gb} GB of ${values}${rate > 0 ? `, ${rate} requests a second` : ""}`;
  printComparison(title, runs[0]!.rounds, options.base, runs[1]?.rounds);
}

for (const row of wanted)
  for (const values of kinds)
    for (const gb of sizes)
      for (const rate of row in MOVES ? rates : [0]) await measure(row, values, gb, rate);
