/**
 * Draws the outline of a run: the few decisions on which all parts of its plan depend.
 *
 *   fixed      five nodes, mostly, that stay; clocks seconds apart; tombstones are kept for days
 *   changing   three to five nodes with joins, departures and lost disks; tombstones are collected after seconds
 *   long       outages of several times gc-delay and wrong clocks, with a fixed or a changing layout
 *   gray       a fixed layout and only gray failures, so the ordinary keys have to make progress
 *
 * A long run with the ending "always down" has nine nodes, of which one is down at every moment.
 */
import type { Prng } from "../base/prng.ts";
import type { Flags } from "./cluster-config.ts";
import {
  BASIC_CHANGES,
  type ChangeKind,
  FAULT_KINDS,
  FEATURE_NAMES,
  type FaultKind,
  type FeatureName,
  GRAY_KINDS,
  LONG_KINDS,
} from "./plan.ts";
import type { Workload } from "./workload.ts";

/** The seed decides whatever is omitted. */
export interface DrawOptions {
  /** The number of founding nodes. */
  readonly nodes?: number;
  readonly racks?: number;
  readonly distanceMs?: number;
  /** Without them, `clients`, `workload` and `knobs` describe an experiment with ordinary keys alone. */
  readonly features?: readonly FeatureName[];
  readonly clients?: number;
  readonly durationMs?: number;
  /** Clients that increment shared counters, only in a run that loses no disk. */
  readonly counters?: number;
  /** Overrides the workload's value. */
  readonly keysPerBucket?: number;
  /** Each of these kinds occurs, and no other. */
  readonly faults?: readonly FaultKind[];
  /** If empty, the layout is fixed. */
  readonly changes?: readonly ChangeKind[];
  /** Whether the run is one for the long faults. If omitted, `faults` decides, or else the seed. */
  readonly isLong?: boolean;
  readonly knobs?: Flags;
  readonly workload?: Workload;
}

export interface Outline {
  /** Those of the caller, and those that the ending needs. */
  readonly options: DrawOptions;
  readonly ending: (typeof ENDINGS)[number];
  readonly isLong: boolean;
  readonly isGray: boolean;
  /** Whether `gc-delay` is `GC_DELAY_MS`, so that tombstones are collected during the run. */
  readonly collectsTombstones: boolean;
  readonly durationMs: number;
  readonly nodes: number;
  readonly racks: number;
  readonly nodesPerHost: number;
  /** Whether the run may have only two hosts, which have no majority against a wrong clock or a faulty host. */
  readonly hasFewHosts: boolean;
  /** `undefined` for ordinary keys alone. */
  readonly features: readonly FeatureName[] | undefined;
  readonly counters: number;
  readonly changeKinds: readonly ChangeKind[];
  readonly faultKinds: readonly FaultKind[];
}

export const GC_DELAY_MS = 7000;
/** The longest outage, and some time before and after it. */
const LONG_RUN_MS = 4 * GC_DELAY_MS;
const ENDINGS = ["faulty host", "cut-off host", "full disks", "always down"] as const;
/** Such a run costs about three others. */
const ALWAYS_DOWN_CHANCE = 0.06;
/** The fewest hosts of which two are removed at once. */
const ALWAYS_DOWN: DrawOptions = { nodes: 9, racks: 3, isLong: true, changes: [] };
const OTHER_ENDING_CHANCE = 0.28;
const LONG_CHANCE = 0.25;
/** The other endings have a fixed layout, so half of all runs change it. */
const CHANGING_CHANCE = 0.72;
/** The share of the brief runs with a fixed layout. */
const GRAY_CHANCE = 0.15;
/** The changes that lose no disk. The bounds of a counter allow for no lost increment. */
const ORDERLY_CHANGES: readonly ChangeKind[] = ["join", "leave", "reweigh"];
const FEATURE_COUNTS = [1, 2, 2, 3, 3, 3, 4];
const ALL_FEATURES_CHANCE = 0.02;
/** The share of the runs with a fixed layout that have three hosts of two nodes. */
const SHARED_HOSTS_CHANCE = 0.3;
/** The only cluster with a host that is cut off and has two nodes. */
const CUT_OFF_PAIRS = 8;

export function drawOutline(prng: Prng, given: DrawOptions): Outline {
  const { ending, options } = drawEnding(prng.fork("ending"), given);
  const isLong = options.isLong ?? isLongRun(prng.fork("long run"), options);
  const changeKinds = options.changes ?? drawChangeKinds(prng.fork("kind"), isLong);
  const isChanging = changeKinds.length > 0;
  const isGray =
    !isLong &&
    !isChanging &&
    (options.faults?.every((kind) => GRAY_KINDS.includes(kind)) ??
      prng.fork("gray").chance(GRAY_CHANCE));
  const isOwn = (given.workload ?? given.clients ?? given.knobs) !== undefined;
  const features =
    given.features ?? (isOwn ? undefined : drawFeatures(prng.fork("features"), isGray));
  const keepsDisks = changeKinds.every((kind) => isLong && ORDERLY_CHANGES.includes(kind));
  const counters = options.counters ?? prng.fork("counters").pick(isLong ? [0, 2] : [0, 0, 0, 3]);
  const size = drawSize(prng.fork("size"), options, isLong, isChanging);
  const hasFewHosts = isChanging && size.nodesPerHost > 1;
  const kinds = FAULT_KINDS.filter((kind) => !hasFewHosts || kind !== "wrong clock");
  return {
    ...size,
    ...(ending === "cut-off host" && size.nodes === CUT_OFF_PAIRS && { nodesPerHost: 2 }),
    options,
    ending,
    isLong,
    isGray,
    collectsTombstones: isLong || isChanging,
    durationMs: options.durationMs ?? (isLong ? LONG_RUN_MS : isChanging ? 20_000 : 12_000),
    hasFewHosts,
    features,
    counters: keepsDisks && (features?.includes("crdts") ?? true) ? counters : 0,
    changeKinds,
    faultKinds: options.faults ?? (isGray ? GRAY_KINDS : kinds),
  };
}

/** The other endings decide the size of the cluster and some settings, so they need a run that leaves those open. */
function drawEnding(prng: Prng, options: DrawOptions): Pick<Outline, "ending" | "options"> {
  const { features: _features, distanceMs: _distanceMs, ...binding } = options;
  const isOpen = Object.values(binding).every((option) => option === undefined);
  if (isOpen && prng.fork("always down").chance(ALWAYS_DOWN_CHANCE))
    return { ending: "always down", options: { ...options, ...ALWAYS_DOWN } };
  if (!isOpen || !prng.chance(OTHER_ENDING_CHANCE)) return { ending: "faulty host", options };
  const ending = prng.pick(ENDINGS.slice(1, 3));
  const needed =
    ending === "full disks"
      ? { nodes: 3, isLong: true }
      : { nodes: prng.pick([3, 4, 5, CUT_OFF_PAIRS]), clients: 4 };
  return { ending, options: { ...options, ...needed, changes: [] } };
}

function isLongRun(prng: Prng, { faults, knobs, durationMs = LONG_RUN_MS }: DrawOptions): boolean {
  if (faults !== undefined) return faults.some((kind) => LONG_KINDS.includes(kind));
  // The caller's settings may contradict the short gc-delay.
  return knobs === undefined && durationMs >= LONG_RUN_MS && prng.chance(LONG_CHANCE);
}

function drawChangeKinds(prng: Prng, isLong: boolean): readonly ChangeKind[] {
  if (!prng.chance(CHANGING_CHANCE)) return [];
  return prng.chance(isLong ? 0.6 : 0.3) ? ORDERLY_CHANGES : BASIC_CHANGES;
}

/** As in swarm testing, each seed leaves most features out, because one can hide the bugs of another. */
function drawFeatures(prng: Prng, needsKeys: boolean): readonly FeatureName[] {
  if (prng.chance(ALL_FEATURES_CHANCE)) return FEATURE_NAMES;
  const drawn = new Set<FeatureName>(needsKeys ? ["keys"] : []);
  // The checkers of ordinary keys see the most, so these keys are drawn more often.
  for (const count = prng.pick(FEATURE_COUNTS); drawn.size < count;)
    drawn.add(prng.pick(["keys", ...FEATURE_NAMES]));
  return FEATURE_NAMES.filter((name) => drawn.has(name));
}

function drawSize(
  prng: Prng,
  options: DrawOptions,
  isLong: boolean,
  isChanging: boolean,
): Pick<Outline, "nodes" | "racks" | "nodesPerHost"> {
  const drawn = prng.pick(isLong ? [3, 4, 5, 5] : isChanging ? [3, 4, 4, 5] : [3, 5, 5, 5, 6]);
  const size = { nodes: options.nodes ?? drawn, racks: options.racks ?? 1, nodesPerHost: 1 };
  if ((options.nodes ?? options.racks) !== undefined) return size;
  if (!isChanging && prng.chance(SHARED_HOSTS_CHANCE))
    return { ...size, nodes: 6, nodesPerHost: 2 };
  if (!isChanging) return { ...size, racks: drawn === 6 ? 3 : 1 };
  const shape = prng.pick(["racks", "hosts", "", "", "", ""]);
  if (shape === "racks") return { ...size, racks: prng.between(2, 3) };
  const sharesHosts = shape === "hosts" && options.faults?.includes("wrong clock") !== true;
  return sharesHosts ? { ...size, nodesPerHost: 2 } : size;
}
