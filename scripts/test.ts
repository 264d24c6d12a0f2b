/**
 * Runs a tier of the tests (docs/internals/testing.md), and ends with the line `N passed, N failed, N skipped`.
 *
 *   bun scripts/test.ts [--tier core|system|all|long] [--measure] [PART-OF-A-PATH...]
 *
 * Parts of paths select files of every tier. `--measure` records the files' times in `timings.json`.
 * `TESTED_BUILD=jit` or `aot` gives every test that executable.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Build } from "../src/base/build.ts";
import { RUNTIME_SETTINGS } from "../src/cli/serve/runtime-settings.ts";
import { buildExecutable } from "./builds/build-executable.ts";
import { type Batch, batchesOf } from "./test-run/batches.ts";
import { buildOf } from "./test-run/builds.ts";
import { isInMemory } from "./test-run/in-memory.ts";
import { runTests } from "./test-run/test-run.ts";
import { hasNightlyForm, testFiles, tierOf } from "./test-run/tiers.ts";
import { readTimings, writeTimings } from "./test-run/timings.ts";
import { skipPolicy } from "../test/harness/excuses.ts";
import { IN_MEMORY_SETTINGS } from "../test/harness/in-memory-settings.ts";

const ROOT = join(import.meta.dir, "..");

const { values, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: {
    tier: { type: "string", default: "core" },
    measure: { type: "boolean", default: false },
  },
});
const timings = readTimings();

/** A file without a tier runs with the core, where a test fails for it. */
const isCore = (file: string): boolean => tierOf(file, timings) !== "system";
const SELECTIONS: Readonly<Record<string, (file: string) => boolean>> = {
  core: isCore,
  quick: isCore,
  system: (file) => !isCore(file),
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
const isNamed = (file: string): boolean => filters.some((part) => `./${file}`.includes(part));
const files = all.filter(filters.length > 0 ? isNamed : isInTier);
const batches = batchesOf(files, timings, (file) =>
  buildOf(file, tierOf(file, timings), process.env["TESTED_BUILD"]),
);

const pathOf = (build: Build, folder: string): string => join(folder, build, "hutch");

async function prepare(folder: string): Promise<void> {
  for (const build of new Set(batches.flatMap((batch) => batch.build ?? [])))
    await buildExecutable({ outfile: pathOf(build, folder), isAot: build === "aot" });
}

function variablesOf({ files: own, build }: Batch, folder: string): Record<string, string> {
  return {
    // With the settings that a node gives itself, short simulations take a sixth less CPU time.
    ...RUNTIME_SETTINGS,
    ...(isInMemory(own) && IN_MEMORY_SETTINGS),
    TEST_BUILDS: folder,
    ...(build !== undefined && { TESTED_PROGRAM: pathOf(build, folder) }),
    ...(values.tier === "long" && { HUTCH_TESTS: "long" }),
  };
}

const remark = `These were ${files.length} files. \`bun run test:system\` has the other ${all.length - files.length}.`;
const outcome = await runTests({
  directory: ROOT,
  batches,
  hasChecks: values.tier !== "system" && values.tier !== "long",
  isMeasured: values.measure,
  skips: skipPolicy(),
  prepare,
  variablesOf,
  ...(isInTier === isCore && filters.length === 0 && { remark }),
});
if (values.measure) {
  const known = [...timings, ...outcome.timings].filter(([file]) => all.includes(file));
  writeTimings(new Map(known));
}
process.exitCode = outcome.exitCode;
