/**
 * Groups test files into batches. The files of a batch share one process, so the program is loaded and
 * compiled once for all of them.
 *
 * Invariant: the batches follow from the files and the committed timings alone. A file therefore has the
 * same predecessors in its process on every machine and in every run.
 */
import type { Build } from "../../src/base/build.ts";
import { type Timings, UNMEASURED } from "./timings.ts";

/** Longer batches share more, and leave a core idle for longer at the end of a run. */
const REAL_SECONDS_MAX = 40;
/** Each virtual batch spends up to 10 s on warming up the JIT. */
const VIRTUAL_SECONDS_MAX = 120;
/** Virtual batches are shorter if there would be fewer than these. */
const VIRTUAL_BATCHES_MIN = 4;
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

/**
 * In the order in which they run. A `waiting` batch mostly waits, so it runs in addition to those that keep the cores
 * busy. One that is `alone` has a single file.
 */
const BATCH_KINDS = ["virtual", "computing", "waiting", "alone"] as const;
export type BatchKind = (typeof BATCH_KINDS)[number];

export interface Batch {
  readonly kind: BatchKind;
  readonly files: readonly string[];
  readonly seconds: number;
  /** The executable that its tests start. */
  readonly build?: Build;
}

/**
 * Returns the batches by kind, and the longest of each first.
 *
 * @param buildOf `undefined` for a file on the virtual clock
 */
export function batchesOf(
  files: readonly string[],
  timings: Timings,
  buildOf: (file: string) => Build | undefined,
): Batch[] {
  const singles = files.toSorted().map((file): Batch => {
    const { seconds, cpuSeconds } = timings.get(file) ?? UNMEASURED;
    const build = buildOf(file);
    if (build === undefined) return { kind: "virtual", files: [file], seconds };
    return { kind: realKindOf(file, seconds, cpuSeconds), files: [file], seconds, build };
  });
  const groups = Map.groupBy(singles, ({ kind, build }) => `${kind} ${build}`);
  const rankOf = ({ kind }: Batch): number => BATCH_KINDS.indexOf(kind);
  return [...groups.values()]
    .flatMap(merged)
    .sort((a, b) => rankOf(a) - rankOf(b) || b.seconds - a.seconds);
}

function realKindOf(file: string, seconds: number, cpuSeconds: number): BatchKind {
  if (RUN_ALONE.includes(file)) return "alone";
  const isMostlyIdle = seconds >= WAITING_SECONDS_MIN && cpuSeconds <= seconds * WAITING_SHARE_MAX;
  const isMetered = !UNMETERED.some((start) => file.startsWith(start));
  return isMostlyIdle && isMetered ? "waiting" : "computing";
}

/** Merges neighbours of one kind, which mostly test the same code. */
function merged(singles: readonly Batch[]): readonly Batch[] {
  const { kind } = singles[0]!; // No group is empty.
  if (kind === "alone") return singles;
  const share = singles.reduce((sum, { seconds }) => sum + seconds, 0) / VIRTUAL_BATCHES_MIN;
  const secondsMax = kind === "virtual" ? Math.min(VIRTUAL_SECONDS_MAX, share) : REAL_SECONDS_MAX;
  const batches: Batch[] = [];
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
