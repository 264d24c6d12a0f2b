/**
 * Groups test files into batches. The files of a batch share one process, so the program is loaded and
 * compiled once for all of them.
 *
 * Invariant: the batches follow from the files and the committed timings alone. A file therefore has the
 * same predecessors in its process on every machine and in every run.
 */
import type { Build } from "../../src/base/build.ts";
import { isInMemory } from "./in-memory.ts";
import { type Timings, UNMEASURED } from "./timings.ts";

/** Longer batches share more, and leave a core idle for longer at the end of a run. */
const BATCH_SECONDS_MAX = 40;
/** Each batch of simulations spends up to 10 s on warming up the JIT. */
const SIMULATED_SECONDS_MAX = 150;
/** Other tests in memory warm it up as well. Their batches are as long, if that leaves about this many. */
const IN_MEMORY_BATCHES_MIN = 3;
/** A file waits for timers if it takes this long, and uses at most this share of a core. */
const WAITING_SECONDS_MIN = 3;
const WAITING_SHARE_MAX = 0.45;
/** The CPU time of a browser, and of the children of `hutch sim`, is not measured, so these files only seem to wait. */
const UNMETERED: readonly string[] = ["test/e2e/browser/", "test/e2e/commands/sim-"];
/** These files keep the cores busy on purpose, or need them for themselves. */
export const RUN_ALONE: readonly string[] = [
  "test/bench/soak.test.ts",
  "test/e2e/client/client-stalls.test.ts",
  "test/e2e/cluster/autoscale.test.ts",
  "test/e2e/cluster/nemesis.test.ts",
  "test/e2e/commands/import-busy.test.ts",
  "test/e2e/security/secure-cluster.test.ts",
  "test/e2e/client/client-distant.test.ts",
  // Four nodes compile at once. Beside other tests they pause for over a second, and rightly fail their requests.
  "test/released/rolling-jit.test.ts",
];

export interface Batch {
  readonly files: readonly string[];
  readonly seconds: number;
  /** Its files mostly wait, so it can run in addition to those that keep the cores busy. */
  readonly isWaiting: boolean;
  /** It has one file, which runs when everything else has ended. */
  readonly isAlone?: true;
  /** The executable that its tests start. Simulations start none. */
  readonly build?: Build;
}

/** Such files run in virtual time, so they give the same result with any share of a core. */
export function isSimulated(files: readonly string[]): boolean {
  return files.every((file) => file.startsWith("test/simulator/"));
}

/** Returns the batches, the longest first, and then those that run alone. */
export function batchesOf(
  files: readonly string[],
  timings: Timings,
  buildOf?: (file: string) => Build,
): Batch[] {
  const singles = files.toSorted().map((file): Batch => {
    const { seconds, cpuSeconds } = timings.get(file) ?? UNMEASURED;
    const isMostlyIdle =
      seconds >= WAITING_SECONDS_MIN &&
      cpuSeconds <= seconds * WAITING_SHARE_MAX &&
      !UNMETERED.some((start) => file.startsWith(start));
    return {
      files: [file],
      seconds,
      isWaiting: isMostlyIdle && !isSimulated([file]),
      ...(RUN_ALONE.includes(file) && { isAlone: true }),
      ...(buildOf !== undefined && !isSimulated([file]) && { build: buildOf(file) }),
    };
  });
  const shared = singles.filter(({ isAlone }) => !isAlone);
  const groups = Map.groupBy(
    shared,
    ({ files: own, isWaiting, build }) =>
      `${isSimulated(own)} ${isInMemory(own)} ${isWaiting} ${build}`,
  );
  return [
    ...[...groups.values()].flatMap(merged).sort((a, b) => b.seconds - a.seconds),
    ...singles.filter(({ isAlone }) => isAlone),
  ];
}

/** Merges neighbours, which mostly test the same code. */
function merged(singles: readonly Batch[]): Batch[] {
  const batches: Batch[] = [];
  const secondsMax = secondsMaxOf(singles);
  for (const next of singles) {
    const last = batches.at(-1);
    if (last === undefined || last.seconds + next.seconds > secondsMax) batches.push(next);
    else {
      const files = [...last.files, ...next.files];
      batches[batches.length - 1] = { ...last, files, seconds: last.seconds + next.seconds };
    }
  }
  return batches;
}

function secondsMaxOf(singles: readonly Batch[]): number {
  const files = singles.flatMap((single) => single.files);
  if (isSimulated(files)) return SIMULATED_SECONDS_MAX;
  if (!isInMemory(files)) return BATCH_SECONDS_MAX;
  const share = singles.reduce((sum, { seconds }) => sum + seconds, 0) / IN_MEMORY_BATCHES_MIN;
  return Math.min(SIMULATED_SECONDS_MAX, Math.max(BATCH_SECONDS_MAX, share));
}
