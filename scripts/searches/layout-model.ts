/**
 * Runs seeds of the model of layout changes (`test/ring/model`), and prints each violation.
 *
 *   --for 10m    stop after this time; a minute, unless --seeds is given      --seeds N   stop after N seeds
 *   --seed N     the first seed, instead of a fresh one                       --trace     print the steps of one seed
 */
import { parseArgs } from "node:util";
import { parseDurationMs } from "../../src/base/text/spellings.ts";
import { runModel } from "../../test/ring/model/run-model.ts";

function usage(wanted: string): never {
  process.stderr.write(`layout-model: want ${wanted}\n`);
  process.exit(64);
}

function wholeNumber(option: string, text: string, least: number): number {
  const isValid = /^\d{1,10}$/.test(text) && Number(text) >= least;
  return isValid ? Number(text) : usage(`${option} with a number from ${least}`);
}

const { values } = parseArgs({
  options: {
    for: { type: "string" },
    seeds: { type: "string" },
    seed: { type: "string" },
    trace: { type: "boolean", default: false },
  },
});
const first = wholeNumber("--seed", values.seed ?? `${Math.floor(Math.random() * 2 ** 30)}`, 0);
const seeds = values.seeds ?? (values.trace ? "1" : undefined);
const countMax = seeds === undefined ? Infinity : wholeNumber("--seeds", seeds, 1);
const limitMs =
  values.for === undefined && seeds !== undefined
    ? Infinity
    : (parseDurationMs(values.for ?? "1m", 1000) ?? usage("--for with a time such as 30m"));
const endMs = performance.now() + limitMs;
let count = 0;
let brokenCount = 0;
do {
  const seed = first + count++;
  const { violation } = runModel(seed, values.trace ? console.log : undefined);
  if (violation === "") continue;
  brokenCount++;
  console.log(`seed ${seed}: ${violation}`);
} while (count < countMax && performance.now() < endMs);
console.log(`${count} seeds from ${first}, ${brokenCount} with a violation`);
if (brokenCount > 0)
  console.log("To see one: bun scripts/searches/layout-model.ts --seed SEED --trace");
process.exitCode = brokenCount === 0 ? 0 : 1;
