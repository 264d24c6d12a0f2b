/**
 * Draws the plan of one run from a seed, which decides everything that the options leave open.
 *
 *   fixed      five nodes, mostly, that stay; clocks seconds apart; tombstones are kept for days
 *   changing   three to five nodes with joins, departures and lost disks; tombstones are collected after seconds
 *   long       outages of several times gc-delay and wrong clocks, with a fixed or a changing layout; some keys are
 *              written only once, and the buckets differ in their replication factor
 */
import { Prng } from "../base/prng.ts";
import type { Flags } from "./cluster-config.ts";
import { drawCounter } from "./features/counting.ts";
import { type FaultDraws, drawFaults, drawLongFaults } from "./draw-faults.ts";
import {
  BASIC_CHANGES,
  BASIC_FAULTS,
  type Change,
  type ChangeKind,
  type FaultKind,
  type FeatureName,
  GRAY_KINDS,
  LONG_KINDS,
  PLAN_FORMAT,
  type Plan,
  type PlannedBucket,
  type PlannedCounter,
} from "./plan.ts";
import { BUCKETS, DEFAULT_WORKLOAD, type Workload, drawClient } from "./workload.ts";
import { withScans } from "./scanning.ts";

export interface DrawOptions {
  /** The number of founding nodes. */
  readonly nodes?: number;
  readonly racks?: number;
  /** Only for `drawStrainedPlan`, which draws the same plan with and without it. */
  readonly distanceMs?: number;
  /** Only for `drawComposedPlan`. If omitted, the seed decides. */
  readonly features?: readonly FeatureName[];
  readonly clients?: number;
  readonly durationMs?: number;
  /** Clients that increment shared counters, only in a run that loses no disk. If omitted, the seed decides. */
  readonly counters?: number;
  /** Whether a bucket is scanned, beside one more client. By default it is, unless clients or a workload are given. */
  readonly hasScans?: boolean;
  /** Overrides the workload's value. */
  readonly keysPerBucket?: number;
  /** The kinds that may occur, all of them in this run; the seed picks of all kinds where left out. */
  readonly faults?: readonly FaultKind[];
  /** If empty, the layout is fixed. If omitted, the seed decides. */
  readonly changes?: readonly ChangeKind[];
  /** Whether the run is one for the long faults. If omitted, `faults` decides, or else the seed. */
  readonly isLong?: boolean;
  readonly knobs?: Flags;
  readonly workload?: Workload;
}

const CHANGING_CHANCE = 0.5;
/** The share of fixed-layout runs that have only gray failures, and are checked for progress. */
const GRAY_CHANCE = 0.15;
/** The share of runs that are long. */
const LONG_CHANCE = 0.25;
const GC_DELAY_MS = 7000;
/** The longest outage, and some time before and after it. */
const LONG_RUN_MS = 4 * GC_DELAY_MS;
/** The changes that lose no disk. The bounds of a counter allow for no lost increment. */
export const ORDERLY_CHANGES: readonly ChangeKind[] = ["join", "leave", "reweigh"];
/** The longest brief fault, as a share of the run. */
const LONG_SHARE = 0.3;
/** The least that the relations of the settings allow. */
const CHANGING_SETTINGS: Flags = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: `${GC_DELAY_MS / 1000}s`,
  scrubIntervalMs: "3s",
  hintBytesMax: "64KiB",
};
const FIXED_SETTINGS: Flags = { hintBytesMax: "64KiB" };
/** Where tombstones are collected, only the long faults outlast gc-delay. */
export const BRIEF_FAULTS = { diskForMsMax: 2000, forMsMax: 3500 };
/** Two clocks are never further apart than `drift-max`: beyond it merges are refused, by design. */
export const CLOCK_OFFSET_MS_MAX = { fixed: 4800, changing: 400 };

export function drawPlan(seed: number | string, options: DrawOptions = {}): Plan {
  const prng = new Prng(`plan/${seed}`);
  const { hasScans = options.clients === undefined && options.workload === undefined } = options;
  const plan = isLongRun(prng.fork("long run"), options)
    ? drawLongPlan(seed, prng, options)
    : drawBriefPlan(seed, prng, options);
  return hasScans ? withScans(prng.fork("scans"), plan) : plan;
}

function isLongRun(prng: Prng, options: DrawOptions): boolean {
  const { isLong, faults, knobs, durationMs = LONG_RUN_MS } = options;
  if (isLong !== undefined) return isLong;
  if (faults !== undefined) return faults.some((kind) => LONG_KINDS.includes(kind));
  // The caller's settings may contradict the short gc-delay.
  return knobs === undefined && durationMs >= LONG_RUN_MS && prng.chance(LONG_CHANCE);
}

/** Its clients are slower than those of other runs, so that it costs about as much. */
function drawLongPlan(seed: number | string, prng: Prng, options: DrawOptions): Plan {
  const own = prng.fork("long");
  const size = own.pick([3, 4, 5, 5]);
  const drawnChanges = own.pick([[], [], ORDERLY_CHANGES, ORDERLY_CHANGES, BASIC_CHANGES]);
  const { nodes = size, changes = drawnChanges, durationMs = LONG_RUN_MS } = options;
  const keepsDisks = changes.every((kind) => ORDERLY_CHANGES.includes(kind));
  const counters = keepsDisks ? (options.counters ?? own.fork("counters").pick([0, 2])) : 0;
  const workload = options.workload ?? {
    ...workloadOf(prng.fork("workload"), {}, true),
    buckets: [...BUCKETS, ...drawOtherCopies(own.fork("copies"), nodes, changes)],
    onceShare: 0.3,
    pauseMsMax: 200,
  };
  const settings = drawSettings(prng.fork("knobs"), true);
  const knobs = { ...settings, passOverAfterMs: own.pick(["2s", "5m"]), ...options.knobs };
  const plan = drawBriefPlan(seed, prng, {
    clients: 4,
    ...options,
    nodes,
    changes,
    durationMs,
    workload,
  });
  const draws: FaultDraws = {
    nodes,
    durationMs,
    ...BRIEF_FAULTS,
    clockOffsetMsMax: CLOCK_OFFSET_MS_MAX.changing,
    kinds: options.faults ?? BASIC_FAULTS,
    areAll: options.faults !== undefined,
    timedChance: 0.1,
    triggeredMax: 4,
  };
  return {
    ...plan,
    knobs,
    counters: drawCounters(prng.fork("counting"), counters, durationMs),
    faults: [
      ...drawLongFaults(own.fork("faults"), GC_DELAY_MS, draws),
      ...drawFaults(prng.fork("faults"), draws),
    ],
  };
}

/** Their tombstones can be collected while a node is away, even in a small cluster. */
export function drawOtherCopies(
  prng: Prng,
  nodes: number,
  changes: readonly ChangeKind[],
): PlannedBucket[] {
  const counts = nodes >= 4 && changes.length === 0 ? [1, 2, 4] : [1, 2];
  // Only an operator can end the damage to an only replica (docs/decisions/failures.md#healing).
  return counts
    .filter((n) => prng.chance(0.5) && (n > 1 || !changes.includes("damage")))
    .map((n) => ({ ...prng.pick(BUCKETS), name: `copies${n}`, n }));
}

function drawCounters(prng: Prng, count: number, durationMs: number): PlannedCounter[] {
  return Array.from({ length: count }, (_, i) =>
    drawCounter(prng.fork(`${i}`), `count${i + 1}`, durationMs),
  );
}

function drawBriefPlan(seed: number | string, prng: Prng, options: DrawOptions): Plan {
  const isChanging =
    options.changes === undefined
      ? prng.fork("kind").chance(CHANGING_CHANCE)
      : options.changes.length > 0;
  const durationMs = options.durationMs ?? (isChanging ? 20_000 : 12_000);
  const longMs = Math.round(durationMs * LONG_SHARE);
  const size = drawSize(prng.fork("size"), isChanging);
  const nodes = options.nodes ?? size.nodes;
  const workload = workloadOf(prng.fork("workload"), options, isChanging);
  const clients = options.clients ?? (isChanging ? 4 : 5);
  const counting = prng.fork("counting");
  const counters = isChanging ? 0 : (options.counters ?? counting.pick([0, 0, 0, 3]));
  const isGray = !isChanging && prng.fork("gray").chance(GRAY_CHANCE);
  return {
    format: PLAN_FORMAT,
    title: `seed ${seed}`,
    chance: String(seed),
    durationMs,
    nodes,
    racks: options.racks ?? (options.nodes === undefined ? size.racks : 1),
    downAtOnceMax: prng.fork("down").pick([1, 1, 2]),
    knobs: { ...drawSettings(prng.fork("knobs"), isChanging), ...options.knobs },
    buckets: workload.buckets,
    clients: Array.from({ length: clients }, (_, i) =>
      drawClient(prng.fork(`client/${i}`), `c${i + 1}`, workload, durationMs),
    ),
    ...(counters > 0 && { counters: drawCounters(counting, counters, durationMs) }),
    changes: isChanging ? drawChanges(prng.fork("changes"), options.changes ?? BASIC_CHANGES) : [],
    faults: drawFaults(prng.fork("faults"), {
      nodes,
      durationMs,
      ...(isChanging ? BRIEF_FAULTS : { diskForMsMax: longMs, forMsMax: longMs }),
      clockOffsetMsMax: CLOCK_OFFSET_MS_MAX[isChanging ? "changing" : "fixed"],
      kinds: options.faults ?? (isGray ? GRAY_KINDS : BASIC_FAULTS),
      areAll: options.faults !== undefined || isGray,
      timedChance: isChanging ? 0.1 : 0.5,
      triggeredMax: 8,
    }),
  };
}

/**
 * A plan whose layout changes run while nodes are dead or cut off. Every second seed has no other faults, and there
 * each change that keeps its majorities has to complete before the nodes return.
 */
export function drawOutagePlan(seed: number, hasScans = true): Plan {
  const prng = new Prng(`outages/${seed}`);
  const hasFaults = seed % 2 === 1;
  const small = prng.pick([3, 4, 5, 5]);
  // Above eight nodes, progress is spread through an aggregator.
  const nodes = seed % 10 >= 8 ? 10 : small;
  const plan = drawPlan(seed, {
    nodes,
    hasScans,
    durationMs: 25_000,
    changes: ["join", "join", "leave", "reweigh", ...(nodes > 3 ? (["replace"] as const) : [])],
    knobs: { passOverAfterMs: prng.pick(["200ms", "1s", "2s"]) },
    ...(!hasFaults && { faults: [] }),
  });
  const hasMajorities = plan.buckets.every(({ n = 3 }) => n >= 3);
  let size = nodes;
  const changes = plan.changes.map((change): Change => {
    const kind = possibleKind(change.kind, size, Math.max(6, nodes + 1));
    const away = size >= 5 && prng.chance(0.2) ? 2 : 1;
    size += Number(kind === "join") - Number(kind === "leave");
    // A replaced node is a second missing replica of some partitions.
    const mustComplete = !hasFaults && hasMajorities && away === 1 && kind !== "replace";
    const how = prng.pick(["dead", "cut off"] as const);
    const outage = { how, nodes: away, mustComplete, afterMs: prng.pick([0, 500, 2000, 9000]) };
    return { ...change, kind, isAlongside: false, outage };
  });
  return { ...plan, changes };
}

/** A change that the size of the cluster rules out would only wait, and use up the run. */
export function possibleKind(kind: ChangeKind, size: number, sizeMax: number): ChangeKind {
  if (kind === "leave" && size <= 3) return "join";
  return kind === "join" && size >= sizeMax ? "leave" : kind;
}

function drawSize(prng: Prng, isChanging: boolean): { nodes: number; racks: number } {
  if (isChanging) return { nodes: prng.pick([3, 4, 4, 5]), racks: 1 };
  return prng.pick([
    { nodes: 3, racks: 1 },
    { nodes: 5, racks: 1 },
    { nodes: 5, racks: 1 },
    { nodes: 5, racks: 1 },
    { nodes: 6, racks: 3 },
  ]);
}

/**
 * Repair also hides what went wrong with replicas, so some runs have less of it: rare anti-entropy, no hints, or keys
 * that are not read for a while.
 */
function drawSettings(prng: Prng, isChanging: boolean): Flags {
  const repairIntervalMs = prng.pick(["1s", "1s", "4s", "15s"]);
  if (!isChanging) return { ...FIXED_SETTINGS, repairIntervalMs };
  return { ...CHANGING_SETTINGS, repairIntervalMs, hintWindowMs: prng.pick(["3s", "3s", "0"]) };
}

function workloadOf(prng: Prng, options: DrawOptions, isChanging: boolean): Workload {
  const drawn = {
    ...DEFAULT_WORKLOAD,
    keysPerBucket: prng.pick([3, 3, 10, 30]),
    hotKeyShare: prng.fork("hot").pick([0, 0, 0.5]),
    pauseMsMax: prng.fork("pause").pick([120, 120, 40]),
    ...(isChanging && { ttlsMs: [0, 0, 0, 0, 1000, 3000] }),
  };
  const { workload = drawn, keysPerBucket = workload.keysPerBucket } = options;
  return { ...workload, keysPerBucket };
}

function drawChanges(prng: Prng, kinds: readonly ChangeKind[]): Change[] {
  return Array.from({ length: prng.between(3, 7) }, (_, i) => {
    const own = prng.fork(`${i}`);
    const kind = own.pick(kinds);
    const pauseMs = own.between(0, 1500);
    return { kind, pauseMs, isAlongside: own.chance(0.25), chance: `${own.u32()}` };
  });
}
