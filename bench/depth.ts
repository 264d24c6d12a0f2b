/**
 * A node with far more data than memory: values of 1 KB in compressed tables, 512 MiB of memory, and a disk that gives
 * 3,000 reads and 125 MiB a second.
 *
 *   bun bench/depth.ts [--gb 1,10] [--rows cold,heap,...] [--rounds 5] [--seconds 5] [--warmup 10] [--patience 20]
 *     [--expiry-gb-max 1] [--base ../other-checkout] [--checkout ../other-checkout]
 *
 *   --rows            cold, heap, crash, collect, repair, expiry, model, flush, warm; all by default
 *   --warmup          seconds of cold reads before the first round
 *   --patience        seconds after which background work is not awaited any longer
 *   --expiry-gb-max   the largest store that expires as a whole: its keys take about a minute a GB to collect
 *   --base            the version with which the warm rates are compared
 *   --checkout        the version whose nodes are measured, if not this one
 *
 * It needs Linux, the right to create control groups, and free disk space of three times the largest size.
 *
 * The store is written directly as SSTables. Kvrocks has the same limits, and both start with an empty page cache.
 * `crash`, `collect` and `repair` report how much of the store a node reads to start after `kill -9`, to collect 1,024
 * expired keys and to repair 300 keys. `expiry` reports the disk space that stays in use after every key has expired,
 * and `model` the write amplification in a model of compaction up to 1 TB.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../src/base/errors.ts";
import * as background from "./depth/background-work.ts";
import { BuiltStore } from "./depth/built-store.ts";
import { type ColdRound, measureColdReads } from "./depth/cold-reads.ts";
import { CONNECTIONS, type Setting } from "./depth/depth-node.ts";
import { measureHeapPerKey } from "./depth/heap.ts";
import { KVROCKS, KVROCKS_ADVICE, Kvrocks } from "./depth/kvrocks.ts";
import { ControlGroups, type Limit } from "./depth/limits.ts";
import { TABLES_OF_3_TB, measureManyTables } from "./depth/many-tables.ts";
import { SESSION_COUNT, keyCountOf } from "./depth/records.ts";
import { THIS_CHECKOUT } from "./depth/storage-code.ts";
import { modelWriteAmplification } from "../test/harness/scale/write-model.ts";
import { temporaryDirectory } from "./support/cleanup.ts";
import { inMs, perSecond, printTable, rangeText } from "./support/figures.ts";
import { refuse } from "./support/options.ts";
import { directoryOf } from "./support/checkouts.ts";
import { respelled } from "./support/options.ts";
import { compareVersions } from "./support/two-versions.ts";

const ROWS = [
  "cold",
  "heap",
  "crash",
  "collect",
  "repair",
  "expiry",
  "model",
  "flush",
  "warm",
] as const;
type RowName = (typeof ROWS)[number];
type Line = readonly [what: string, figure: string, goal?: string];

const { values: options } = parseArgs({
  args: respelled(),
  options: {
    gb: { type: "string", default: "1,10" },
    rows: { type: "string", default: ROWS.join(",") },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "5" },
    warmup: { type: "string", default: "10" },
    patience: { type: "string", default: "20" },
    "expiry-gb-max": { type: "string", default: "1" },
    base: { type: "string" },
    checkout: { type: "string", default: THIS_CHECKOUT },
  },
});
const wanted = options.rows.split(",");
const sizes = options.gb.split(",").map(Number);
const [rounds, seconds] = [Number(options.rounds), Number(options.seconds)];
const warmupSeconds = Number(options.warmup);
const patienceMs = Number(options.patience) * 1000;
if (wanted.some((name) => !ROWS.includes(name as RowName)))
  refuse(`Cannot measure the rows "${options.rows}": there are ${ROWS.join(", ")}`);
if (!sizes.every((gb) => gb >= 0.01 && gb < 100))
  refuse(`Cannot build stores of "${options.gb}" GB: want sizes from 0.01 to below 100`);
if (![rounds, seconds, warmupSeconds, patienceMs].every((number) => number > 0))
  refuse("Cannot measure: want --rounds, --seconds, --warmup and --patience above 0");

const checkout = resolve(options.checkout);
const setting: Setting = { limits: availableLimits(), rounds, seconds, warmupSeconds, patienceMs };
/** By the text of the row, then by column. */
const table = new Map<string, Record<string, string>>();

function availableLimits(): Limit[] {
  const all = ["memory", "disk"] as const;
  const groups = new ControlGroups(all, temporaryDirectory("limits"));
  groups.remove();
  for (const [limit, reason] of groups.refused)
    console.log(`The servers run WITHOUT the ${limit} limit: ${reason}`);
  return all.filter((limit) => !groups.refused.has(limit));
}

/** A row that fails is reported, and the others are still measured. */
async function measure(name: RowName, column: string, run: () => Promise<Line[]>): Promise<void> {
  if (!wanted.includes(name)) return;
  const startMs = performance.now();
  const lines = await run().catch((thrown: unknown): Line[] => {
    console.log(`${column}, ${name}: ${messageOf(thrown)}`);
    process.exitCode = 1;
    return [[name, "FAILED"]];
  });
  console.log(`${column}, ${name}, in ${secondsSince(startMs)} s`);
  for (const [what, figure, goal = ""] of lines) {
    console.log(`  ${what}: ${figure}`);
    table.set(what, { what, goal, ...table.get(what), [column]: figure });
  }
}

const secondsSince = (startMs: number): string => ((performance.now() - startMs) / 1000).toFixed(0);

async function build(keyCount: number, isExpired: boolean): Promise<BuiltStore> {
  const startMs = performance.now();
  const store = await BuiltStore.build(checkout, { keyCount, isExpired });
  const size = `${perSecond(keyCount)} keys, ${(store.bytes / 1e9).toFixed(2)} GB`;
  console.log(`Built a store of ${size}, in ${secondsSince(startMs)} s`);
  return store;
}

async function coldLines(store: BuiltStore, kvrocks: Kvrocks | undefined): Promise<Line[]> {
  const { own, peer } = await measureColdReads(store, setting, kvrocks);
  if ([...own, ...peer].some(({ failedCount }) => failedCount > 0)) process.exitCode = 1;
  const both = (what: string, of: keyof ColdRound, text: (figure: number) => string, goal = "") => {
    const range = (side: ColdRound[]): string =>
      side.length === 0
        ? "no Kvrocks"
        : rangeText(
            side.map((round) => round[of]),
            text,
          );
    return [
      [what, range(own), goal],
      [`${what}, Kvrocks`, range(peer)],
    ] satisfies Line[];
  };
  const ratios = peer.map(({ rate }, round) => own[round]!.rate / rate);
  const ratio = peer.length === 0 ? "no Kvrocks" : rangeText(ratios, (each) => each.toFixed(2));
  return [
    ["cold GETs a second, in times Kvrocks", ratio, "1.0"],
    ...both("cold GETs a second", "rate", perSecond),
    ...both("KiB read for a cold GET", "bytesPerGet", (bytes) => (bytes / 1024).toFixed(1), "16"),
    ...both("a cold GET, p50 in ms", "coldMs", inMs),
    ...both("a hot key beside them, p50 in ms", "hotMs", inMs, "no wait for the disk"),
  ];
}

async function shareLine(what: string, outcome: Promise<background.Outcome>): Promise<Line[]> {
  const { figure, isFinished } = await outcome;
  return [[what, `${(figure * 100).toFixed(1)} %${isFinished ? "" : ", UNFINISHED"}`, "10 %"]];
}

async function warmLines(): Promise<Line[]> {
  const what = (load: string): string => `warm ${load}, in times the other version`;
  if (options.base === undefined || checkout !== THIS_CHECKOUT)
    return [[what("GET and PUT"), "needs --base, without --checkout", "0.97"]];
  const loads = [
    ["GET", "read", 0],
    ["PUT", "write", 0],
  ] as const;
  const comparison = {
    other: await directoryOf(options.base),
    nodeCount: 1,
    connections: CONNECTIONS,
    loads,
  };
  const rows = await compareVersions({ ...comparison, seconds, rounds });
  return rows.map((row) => [what(row.what), row.rate, "0.97"]);
}

async function measureLiveStore(column: string, keyCount: number): Promise<void> {
  const hasPeer = wanted.includes("cold") && KVROCKS !== null;
  await using kvrocks = hasPeer ? new Kvrocks(KVROCKS!) : undefined;
  const [built] = await Promise.all([build(keyCount, false), kvrocks?.fill(keyCount)]);
  using store = built;
  await measure("cold", column, () => coldLines(store, kvrocks));
  await kvrocks?.[Symbol.asyncDispose]();
  await measure("heap", column, async () => [
    ["heap for each key, bytes", (await measureHeapPerKey(store, setting)).toFixed(1), "3"],
  ]);
  await measure("crash", column, () =>
    shareLine("store read after kill -9", background.measureCrash(store, setting)),
  );
  await measure("collect", column, () =>
    shareLine(
      `store read to collect ${SESSION_COUNT} keys`,
      background.measureCollection(store, setting),
    ),
  );
  await measure("repair", column, () =>
    shareLine(
      `store read to repair ${background.DIFFERING_KEYS} keys`,
      background.measureRepair(store, setting),
    ),
  );
}

async function expiryLines(gb: number, keyCount: number): Promise<Line[]> {
  const what = "disk in use after all has expired";
  if (gb > Number(options["expiry-gb-max"])) return [[what, `needs --expiry-gb-max ${gb}`, "10 %"]];
  using store = await build(keyCount, true);
  return await shareLine(what, background.measureExpiry(store, setting));
}

const LIVE_ROWS: readonly RowName[] = ["cold", "heap", "crash", "collect", "repair"];

if (wanted.includes("cold") && KVROCKS === null) console.log(KVROCKS_ADVICE);
for (const gb of sizes) {
  const keyCount = keyCountOf(gb);
  if (LIVE_ROWS.some((name) => wanted.includes(name))) await measureLiveStore(`${gb} GB`, keyCount);
  await measure("expiry", `${gb} GB`, () => expiryLines(gb, keyCount));
}
await measure("model", "any size", async () => {
  const { overall, atSize } = modelWriteAmplification(1e12);
  const what = "bytes written for one, by this version's model";
  return [
    [`${what} up to 1 TB`, overall.toFixed(1), "20"],
    [`${what} at 1 TB`, atSize.toFixed(1), "20"],
  ];
});
await measure("flush", "any size", async () => {
  const { flushRatio } = await measureManyTables();
  return [
    [
      `this version's flush with ${perSecond(TABLES_OF_3_TB)} tables, in times few`,
      flushRatio.toFixed(2),
      "2",
    ],
  ];
});
await measure("warm", "any size", warmLines);

const columns = [...new Set([...table.values()].flatMap(Object.keys))];
const blank = Object.fromEntries(columns.map((column) => [column, ""]));
printTable(
  `Values of 1 KB; limits: ${setting.limits.join(" and ") || "NONE"}. A figure with a range is the median of ${rounds} ` +
    "rounds. The others were measured once.",
  [...table.values()].map((row) => ({ ...blank, ...row })),
);
