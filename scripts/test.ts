/**
 * Runs a tier of the tests (docs/testing.md), and ends with the line `N passed, N failed, N skipped`.
 *
 *   bun scripts/test.ts [--tier core|system|all|quick|long] [--measure] [PART-OF-A-PATH...]
 *
 * Parts of paths select files of every tier. `--measure` records the files' times in `timings.json`.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { RUNTIME_SETTINGS } from "../src/cli/serve/runtime-settings.ts";
import { buildExecutable } from "./builds/build-executable.ts";
import { batchesOf } from "./test-run/batches.ts";
import { runTests } from "./test-run/test-run.ts";
import { hasNightlyForm, testFiles, tierOf } from "./test-run/tiers.ts";
import { readTimings, UNMEASURED, writeTimings } from "./test-run/timings.ts";
import { skipPolicy } from "../test/harness/excuses.ts";

const ROOT = join(import.meta.dir, "..");
const TIMINGS = join(import.meta.dir, "test-run", "timings.json");
const QUICK_SECONDS_MAX = 1;

const { values, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: {
    tier: { type: "string", default: "core" },
    measure: { type: "boolean", default: false },
  },
});
const timings = readTimings(TIMINGS);

function isQuick(file: string): boolean {
  const { seconds } = timings.get(file) ?? UNMEASURED;
  return file === "test/tidy.test.ts" || (tierOf(file) === "core" && seconds <= QUICK_SECONDS_MAX);
}

/** A file without a tier runs with the core, where a test fails for it. */
const SELECTIONS: Readonly<Record<string, (file: string) => boolean>> = {
  quick: isQuick,
  core: (file) => tierOf(file) !== "system",
  system: (file) => tierOf(file) === "system",
  all: () => true,
  long: (file) => hasNightlyForm(ROOT, file),
};

/** Tests start the program thousands of times, and the executable starts in half the time of the source. */
async function prepare(folder: string): Promise<Record<string, string>> {
  const outfile = join(folder, "hutch");
  await buildExecutable({ outfile });
  const size = values.tier === "long" ? { HUTCH_TESTS: "long" } : {};
  // With the settings that a node gives itself, short simulations take a sixth less CPU time.
  return { ...RUNTIME_SETTINGS, TESTED_PROGRAM: outfile, TEST_BUILDS: folder, ...size };
}

const isInTier = SELECTIONS[values.tier];
if (isInTier === undefined) {
  process.stderr.write(
    `Cannot use --tier ${values.tier}: want ${Object.keys(SELECTIONS).join(", ")}\n`,
  );
  process.exit(64);
}
const all = testFiles(ROOT);
const isNamed = (file: string): boolean => filters.some((part) => `./${file}`.includes(part));
const outcome = await runTests({
  directory: ROOT,
  batches: batchesOf(all.filter(filters.length > 0 ? isNamed : isInTier), timings),
  hasChecks: values.tier !== "system" && values.tier !== "long",
  isMeasured: values.measure,
  skips: skipPolicy(),
  prepare,
});
if (values.measure) {
  const known = [...timings, ...outcome.timings].filter(([file]) => all.includes(file));
  writeTimings(TIMINGS, new Map(known));
}
process.exitCode = outcome.exitCode;
