/**
 * Runs a tier of the tests (docs/internals/testing.md), and ends with the line `N passed, N failed, N skipped`.
 *
 *   bun scripts/test.ts [--tier quick|virtual|real|all|long] [OPTIONS] [PART-OF-A-PATH...]
 *
 *   --without-quick   omits the files that `bun run test` runs
 *   --measure         records the files' times in `timings.json`
 *   --jobs 2          the batches that compute at once
 *
 * Parts of paths select among the files of the tier, and for `quick` among all.
 * `TESTED_BUILD=jit` or `aot` gives every test that executable.
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Build } from "../src/base/build.ts";
import { machineMemory } from "../src/bun/memory/memory-guard.ts";
import { RUNTIME_SETTINGS } from "../src/cli/serve/runtime-settings.ts";
import { buildExecutable } from "./builds/build-executable.ts";
import { type Batch, batchesOf } from "./test-run/batches.ts";
import { buildOf } from "./test-run/builds.ts";
import { laneCount, runTests } from "./test-run/test-run.ts";
import { clockOf, hasNightlyForm, isQuick, testFiles } from "./test-run/tiers.ts";
import { readTimings, writeTimings } from "./test-run/timings.ts";
import { skipPolicy } from "../test/harness/excuses.ts";
import { VIRTUAL_SETTINGS } from "../test/harness/virtual-settings.ts";

const ROOT = join(import.meta.dir, "..");

const { values, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: {
    tier: { type: "string", default: "quick" },
    "without-quick": { type: "boolean", default: false },
    jobs: { type: "string" },
    measure: { type: "boolean", default: false },
  },
});
const timings = readTimings();

const SELECTIONS: Readonly<Record<string, (file: string) => boolean>> = {
  quick: (file) => filters.length > 0 || isQuick(file, timings),
  virtual: (file) => clockOf(ROOT, file) === "virtual",
  real: (file) => clockOf(ROOT, file) === "real",
  all: () => true,
  long: (file) => hasNightlyForm(ROOT, file),
};

const isInTier = SELECTIONS[values.tier];
if (isInTier === undefined) {
  process.stderr.write(
    `Cannot use --tier ${values.tier}: want ${Object.keys(SELECTIONS).join(", ")}\n`,
  );
  process.exit(64);
}
const all = testFiles(ROOT);
const files = all
  .filter(isInTier)
  .filter((file) => filters.length === 0 || filters.some((part) => `./${file}`.includes(part)))
  .filter((file) => !(values["without-quick"] && isQuick(file, timings)));
const batches = batchesOf(files, timings, (file) =>
  clockOf(ROOT, file) === "virtual"
    ? undefined
    : buildOf(file, isQuick(file, timings), process.env["TESTED_BUILD"]),
);

const pathOf = (build: Build, folder: string): string => join(folder, build, "hutch");

async function prepare(folder: string): Promise<void> {
  for (const build of new Set(batches.flatMap((batch) => batch.build ?? [])))
    await buildExecutable({ outfile: pathOf(build, folder), isAot: build === "aot" });
}

function variablesOf({ kind, build }: Batch, folder: string): Record<string, string> {
  return {
    // With the settings that a node gives itself, short simulations take a sixth less CPU time.
    ...RUNTIME_SETTINGS,
    ...(kind === "virtual" && VIRTUAL_SETTINGS),
    TEST_BUILDS: folder,
    ...(build !== undefined && { TESTED_PROGRAM: pathOf(build, folder) }),
    ...(values.tier === "long" && { HUTCH_TESTS: "long" }),
  };
}

const remark = `These were ${files.length} files. \`.ci/run\` adds the other ${all.length - files.length}.`;
const outcome = await runTests({
  directory: ROOT,
  batches,
  lanes: Number(values.jobs ?? laneCount(availableParallelism(), machineMemory(), batches)),
  hasChecks: values.tier === "quick" || values.tier === "all",
  isMeasured: values.measure,
  skips: skipPolicy(),
  prepare,
  variablesOf,
  ...(values.tier === "quick" && filters.length === 0 && { remark }),
});
if (values.measure) {
  const known = [...timings, ...outcome.timings].filter(([file]) => all.includes(file));
  writeTimings(new Map(known));
}
process.exitCode = outcome.exitCode;
