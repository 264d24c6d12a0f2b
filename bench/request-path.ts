/**
 * The working tree beside an earlier version, under each kind of load that the request path serves:
 *
 *   bun run bench request-path [--only put,get] [--base COMMIT|DIR] [--checkout DIR] [--rounds 5] [--seconds 1] [--warmup 5]
 *
 * Both clusters are up at once and are loaded in alternating slices of `--seconds`. A ratio is this version's figure
 * divided by the base's: the median of the rounds, with their range. `SCENARIOS` names the rows.
 */
import { parseArgs } from "node:util";
import { Comparison } from "./request-path/comparison.ts";
import { SCENARIOS } from "./request-path/scenarios.ts";
import { directoryOf, refuse } from "./support/checkouts.ts";
import { CHECKOUT } from "./support/clusters.ts";
import { printTable } from "./support/figures.ts";

const NAMES = SCENARIOS.flatMap(({ rows }) => rows);
const { values } = parseArgs({
  options: {
    only: { type: "string", default: NAMES.join(",") },
    base: { type: "string", default: "f7d7dc4" },
    checkout: { type: "string", default: CHECKOUT },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "1" },
    warmup: { type: "string", default: "5" },
    keys: { type: "string", default: "20000" },
  },
});

function positive(name: "rounds" | "seconds" | "warmup" | "keys"): number {
  const value = Number(values[name]);
  return value > 0 ? value : refuse(`Cannot use --${name} "${values[name]}": want more than 0`);
}

const selected = new Set(values.only.split(","));
for (const name of selected)
  if (!NAMES.includes(name)) refuse(`No row "${name}": there are ${NAMES.join(", ")}`);

const comparison = new Comparison({
  selected,
  roundCount: positive("rounds"),
  sliceSeconds: positive("seconds"),
  warmupSeconds: positive("warmup"),
  keyCount: Math.ceil(positive("keys")),
  checkouts: [await directoryOf(values.checkout), await directoryOf(values.base)],
});
for (const { rows, run } of SCENARIOS) {
  if (!rows.some((name) => selected.has(name))) continue;
  try {
    await run(comparison);
  } catch (error) {
    console.log(`FAILED ${rows.join(", ")}:`, error);
    process.exitCode = 1;
  }
  await comparison.discardClusters();
}
printTable(`${values.checkout} beside ${values.base}; pairs are this / base`, comparison.rows);
process.exit();
