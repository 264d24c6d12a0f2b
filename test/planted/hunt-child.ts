/**
 * Runs seeds of the simulator until one is broken, and tells of each run as a line of JSON. Started by `hunt.ts`, with a planted bug or without.
 *
 *   --seed 1        the first seed       --step 2    from one seed to the next
 *   --seeds 100     how many at most     --all       does not end at the first broken run
 *   --words 40      tells the story of a broken run on standard error, with so many lines of the logs
 *   --run NAME      runs of another kind than those of `hutch sim`
 */
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/errors.ts";
import "../../src/bun/native-kernels.ts";
import { SimCrash } from "../../src/simulated-world/crash.ts";
import { drawPlan } from "../../src/simulator/draw-plan.ts";
import { runPlan } from "../../src/simulator/run.ts";
import type { Verdict } from "../../src/simulator/verdict.ts";
import { runAbsent, runAbsentScenarios } from "../support/absent-run.ts";
import { runCaches } from "../support/cache-run.ts";
import { runCacheScenarios } from "../support/cache-scenarios.ts";
import { runColdPaths, runColdRaces } from "../support/cold-run.ts";
import { runCopies } from "../support/copies-run.ts";
import { crashRun, type CrashRunOptions } from "../support/crash-run.ts";
import { runDeletions } from "../support/deletion-run.ts";
import { runFaultyNode } from "../support/faulty-node-run.ts";
import { runHasty } from "../support/hasty-run.ts";
import { runHotKey } from "../support/hot-run.ts";
import { runKindChanges } from "../support/kind-change-run.ts";
import { runLargeLink } from "../support/large-link-run.ts";
import { runLarge } from "../support/large-run.ts";
import { linkedLate, runLinked } from "../support/linked-run.ts";
import { runManyBuckets } from "../support/many-buckets-run.ts";
import { MergingRun } from "../support/merging-run.ts";
import { MerkleCrashRun } from "../support/merkle-crash-run.ts";
import { MirrorRun } from "../support/mirror-run.ts";
import { runOldValues } from "../support/old-values-run.ts";
import { runQuotas } from "../support/quota-run.ts";
import { runPrefixDeletions } from "../support/prefix-deletion-run.ts";
import { runRestores } from "../support/restore-run.ts";
import { runStrongScenarios } from "../support/strong-scenarios.ts";
import { runStrong, runStrongBesideAbsent, runStrongCommands } from "../support/strong-run.ts";
import { runDamagedIndex } from "../support/damaged-index-run.ts";
import { runCrashMaps } from "../support/crash-maps-run.ts";
import { runSummaries } from "../support/summary-run.ts";
import { runTold } from "../support/told-run.ts";
import { runUneven } from "../support/uneven-run.ts";
import type { OwnRun } from "./bugs.ts";
import type { HuntedRun } from "./hunt.ts";
import { runStrongRetries } from "../support/strong-retries-run.ts";
import { runCatchUp } from "../support/catch-up-run.ts";
import { runTimeouts } from "../support/timeouts-run.ts";
import { runFirstAttempts } from "../support/first-attempt-run.ts";
import { runSpread } from "../support/spread-run.ts";
import { runFlood } from "../support/flood-run.ts";
import { runIngestion } from "../support/ingest-run.ts";
import { runShipping } from "../support/ship-run.ts";
import { runSlowNode } from "../support/slow-node-run.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    step: { type: "string", default: "1" },
    seeds: { type: "string", default: "1" },
    words: { type: "string", default: "0" },
    all: { type: "boolean", default: false },
    run: { type: "string", default: "" },
  },
});

const words = Number(values.words);

// A simulated process may die in the middle of work that nobody waits for.
process.on("unhandledRejection", (reason) => {
  if (!(reason instanceof SimCrash)) throw reason;
});

/** A store whose power goes at any of its calls. */
async function brokenStore(seed: number, shape: Partial<CrashRunOptions> = {}): Promise<string> {
  try {
    await crashRun({ seed, lives: 12, crash: "power-loss", ...shape });
    return "";
  } catch (thrown) {
    return messageOf(thrown);
  }
}

/** Nodes come and go, and nothing but the handover brings them what they own. */
function brokenRing(seed: number): string {
  const plan = drawPlan(seed, {
    nodes: 3,
    clients: 3,
    durationMs: 8000,
    keysPerBucket: 30,
    faults: [],
    changes: ["join", "leave"],
    knobs: { repairIntervalMs: "1h" },
  });
  const [first] = runPlan(plan, { words }).violations;
  return first === undefined ? "" : `${first.invariant}: ${first.message}`;
}

/** Each says what is wrong, "" for nothing. */
const OWN_RUNS = {
  "one store": (seed) => brokenStore(seed),
  "deep store": (seed) => brokenStore(seed, { isDeep: true, callsMax: 4000 }),
  trees: (seed) => new MerkleCrashRun(seed).run(),
  "moving ring": brokenRing,
  "hasty operators": runHasty,
  "uneven copies": runUneven,
  deletions: runDeletions,
  summaries: runSummaries,
  "crash maps": runCrashMaps,
  "damaged index": runDamagedIndex,
  mirrors: (seed) => new MirrorRun(seed).run(),
  "hot key": runHotKey,
  merging: (seed) => new MergingRun(seed).run(),
  told: runTold,
  caches: (seed) => runCacheScenarios(seed) || runCaches(seed),
  strong: (seed) => runStrong(seed),
  "strong scenarios": runStrongScenarios,
  "strong commands": runStrongCommands,
  "strong retries": runStrongRetries,
  flood: runFlood,
  timeouts: runTimeouts,
  "first attempts": runFirstAttempts,
  "catch-up": runCatchUp,
  "slow node": (seed) => runSlowNode(seed),
  large: runLarge,
  linked: (seed) => linkedLate(seed) || runLinked(seed),
  "many buckets": runManyBuckets,
  quotas: runQuotas,
  "kind changes": (seed) => runKindChanges(seed),
  "large link": runLargeLink,
  "cold disk": (seed) => runColdRaces(seed) || runColdPaths(seed, 4),
  copies: runCopies,
  "layout spread": (seed) => runSpread(seed),
  restores: runRestores,
  "prefix deletions": runPrefixDeletions,
  absent: (seed) => runAbsent(seed, words),
  "absent strong": runStrongBesideAbsent,
  "absent scenarios": runAbsentScenarios,
  "old values": runOldValues,
  ingestion: runIngestion,
  shipping: runShipping,
  "faulty node": runFaultyNode,
} satisfies Record<OwnRun, (seed: number) => string | Promise<string>>;

async function runSeed(seed: number): Promise<Pick<Verdict, "violations" | "told" | "story">> {
  const { run } = values;
  if (run === "") return runPlan(drawPlan(seed), { words });
  const own = OWN_RUNS[run as OwnRun]; // `hunt.ts` names one
  // A broken assertion is a finding of its seed.
  const message = await Promise.try(own, seed).catch((thrown) => `it threw: ${messageOf(thrown)}`);
  const violations = message === "" ? [] : [{ invariant: run, message, key: "" }];
  return { violations, told: [], story: "" };
}

const step = Number(values.step);
const end = Number(values.seed) + Number(values.seeds) * step;
for (let seed = Number(values.seed); seed < end; seed += step) {
  const { violations, told, story } = await runSeed(seed);
  const [first] = violations;
  const cpuSeconds = process.cpuUsage().user / 1e6;
  const broken = first === undefined ? "" : `${first.invariant}: ${first.message.split("\n")[0]}`;
  const run: HuntedRun = { seed, broken, invariant: first?.invariant ?? "", cpuSeconds };
  process.stdout.write(`${JSON.stringify(run)}\n`);
  if (first === undefined) continue;
  if (words > 0) process.stderr.write(`${told.join("\n")}\n${story}\n`);
  if (!values.all) break;
}
