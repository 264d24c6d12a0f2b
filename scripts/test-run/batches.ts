/**
 * Groups test files into batches. The files of a batch share one process, so the program is loaded and
 * compiled once for all of them.
 *
 * Invariant: the batches follow from the files and the committed timings alone. A file therefore has the
 * same predecessors in its process on every machine and in every run.
 */
import { type Timings, UNMEASURED } from "./timings.ts";

/** Longer batches share more, and leave a core idle for longer at the end of a run. */
const BATCH_SECONDS_MAX = 40;
/** A file waits for timers if it takes this long, and uses at most this share of a core. */
const WAITING_SECONDS_MIN = 3;
const WAITING_SHARE_MAX = 0.45;
/** The CPU time of a browser is not measured, so these files only seem to wait. */
const BROWSER_TESTS = "test/e2e/browser/";
/** These files keep the cores busy on purpose, or need them for themselves. */
export const RUN_ALONE: readonly string[] = [
  "test/bench/soak.test.ts",
  "test/e2e/client/client-stalls.test.ts",
  "test/e2e/cluster/autoscale.test.ts",
  "test/e2e/cluster/nemesis.test.ts",
  "test/e2e/commands/import-busy.test.ts",
  "test/e2e/client/client-distant.test.ts",
];

export interface Batch {
  readonly files: readonly string[];
  readonly seconds: number;
  /** Its files mostly wait, so it can run in addition to those that keep the cores busy. */
  readonly isWaiting: boolean;
  /** It has one file, which runs when everything else has ended. */
  readonly isAlone?: true;
}

/** Such files run in virtual time, so they give the same result with any share of a core. */
export function isSimulated(files: readonly string[]): boolean {
  return files.every((file) => file.startsWith("test/simulator/"));
}

/** Returns the batches, the longest first, and then those that run alone. */
export function batchesOf(files: readonly string[], timings: Timings): Batch[] {
  const singles = files.toSorted().map((file): Batch => {
    const { seconds, cpuSeconds } = timings.get(file) ?? UNMEASURED;
    const isMostlyIdle =
      seconds >= WAITING_SECONDS_MIN &&
      cpuSeconds <= seconds * WAITING_SHARE_MAX &&
      !file.startsWith(BROWSER_TESTS);
    return {
      files: [file],
      // A simulation may have been measured at a low priority.
      seconds: isSimulated([file]) ? cpuSeconds : seconds,
      isWaiting: isMostlyIdle && !isSimulated([file]),
      ...(RUN_ALONE.includes(file) && { isAlone: true }),
    };
  });
  const shared = singles.filter(({ isAlone }) => !isAlone);
  const groups = Map.groupBy(shared, (batch) =>
    isSimulated(batch.files) ? "simulated" : batch.isWaiting,
  );
  return [
    ...[...groups.values()].flatMap(merged).sort((a, b) => b.seconds - a.seconds),
    ...singles.filter(({ isAlone }) => isAlone),
  ];
}

/** Merges neighbours, which mostly test the same code. */
function merged(singles: readonly Batch[]): Batch[] {
  const batches: Batch[] = [];
  for (const next of singles) {
    const last = batches.at(-1);
    if (last === undefined || last.seconds + next.seconds > BATCH_SECONDS_MAX) batches.push(next);
    else {
      const files = [...last.files, ...next.files];
      batches[batches.length - 1] = { ...last, files, seconds: last.seconds + next.seconds };
    }
  }
  return batches;
}
