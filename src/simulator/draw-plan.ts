/**
 * Draws the plan of one run from a seed, which decides everything that the options leave open.
 *
 *   fixed      five nodes, mostly, that stay; clocks seconds apart; tombstones are kept for days
 *   changing   three to five nodes with joins, departures and lost disks; tombstones are collected after seconds
 */
import { Prng } from "../base/prng.ts";
import type { Flags } from "./cluster-config.ts";
import { drawCounter } from "./counting.ts";
import { drawFaults } from "./draw-faults.ts";
import {
  CHANGE_KINDS,
  type Change,
  type ChangeKind,
  FAULT_KINDS,
  type FaultKind,
  GRAY_KINDS,
  PLAN_FORMAT,
  type Plan,
} from "./plan.ts";
import { DEFAULT_WORKLOAD, type Workload, drawClient } from "./workload.ts";

export interface DrawOptions {
  /** The number of founding nodes. */
  readonly nodes?: number;
  readonly racks?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  /** Clients that increment shared counters, only with a fixed layout. If omitted, the seed decides. */
  readonly counters?: number;
  /** Overrides the workload's value. */
  readonly keysPerBucket?: number;
  /** The kinds that may occur, all of them in this run; the seed picks of all kinds where left out. */
  readonly faults?: readonly FaultKind[];
  /** If empty, the layout is fixed. If omitted, the seed decides. */
  readonly changes?: readonly ChangeKind[];
  readonly knobs?: Flags;
  readonly workload?: Workload;
}

const CHANGING_CHANCE = 0.5;
/** The share of fixed-layout runs that have only gray failures, and are checked for progress. */
const GRAY_CHANCE = 0.15;
/** The longest fault, as a share of the run. */
const LONG_SHARE = 0.3;
/** The least that the relations of the settings allow. */
const CHANGING_SETTINGS: Flags = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  scrubIntervalMs: "3s",
  hintBytesMax: "64KiB",
};
const FIXED_SETTINGS: Flags = { hintBytesMax: "64KiB" };
/**
 * By design, a node that was down for longer than max-absence, here 7 s, is refused. A disk that accepts no writes also
 * blocks the liveness mark, and a crash may follow.
 */
const ABSENCES = { diskForMsMax: 2000, forMsMax: 3500 };
/** Two clocks are never further apart than `drift-max`: beyond it merges are refused, by design. */
const CLOCK_OFFSET_MS_MAX = { fixed: 4800, changing: 400 };

export function drawPlan(seed: number | string, options: DrawOptions = {}): Plan {
  const prng = new Prng(`plan/${seed}`);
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
    ...(counters > 0 && {
      counters: Array.from({ length: counters }, (_, i) =>
        drawCounter(counting.fork(`${i}`), `count${i + 1}`, durationMs),
      ),
    }),
    changes: isChanging ? drawChanges(prng.fork("changes"), options.changes ?? CHANGE_KINDS) : [],
    faults: drawFaults(prng.fork("faults"), {
      nodes,
      durationMs,
      ...(isChanging ? ABSENCES : { diskForMsMax: longMs, forMsMax: longMs }),
      clockOffsetMsMax: CLOCK_OFFSET_MS_MAX[isChanging ? "changing" : "fixed"],
      kinds: options.faults ?? (isGray ? GRAY_KINDS : FAULT_KINDS),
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
export function drawOutagePlan(seed: number): Plan {
  const prng = new Prng(`outages/${seed}`);
  const hasFaults = seed % 2 === 1;
  const small = prng.pick([3, 4, 5, 5]);
  // Above eight nodes, progress is spread through an aggregator.
  const nodes = seed % 10 >= 8 ? 10 : small;
  const plan = drawPlan(seed, {
    nodes,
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
function possibleKind(kind: ChangeKind, size: number, sizeMax: number): ChangeKind {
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
