/**
 * Draws the plans of `hutch sim`: one of `draw-strain.ts`, with workloads of some features, the rarer changes, sick
 * nodes, and small bounds. As in swarm testing, each seed leaves most features out, because one can hide the bugs of
 * another.
 *
 * All of this comes from a random stream of its own, so a seed of `drawStrainedPlan` keeps its meaning. The options of
 * the caller always hold.
 */
import { Prng } from "../base/prng.ts";
import { drawFaults, type FaultDraws } from "./draw-faults.ts";
import {
  BRIEF_FAULTS,
  CLOCK_OFFSET_MS_MAX,
  type DrawOptions,
  ORDERLY_CHANGES,
  possibleKind,
} from "./draw-plan.ts";
import { drawStrainedPlan } from "./draw-strain.ts";
import {
  BASIC_CHANGES,
  BOUND_NAMES,
  type Change,
  type ChangeKind,
  FEATURE_NAMES,
  type FaultKind,
  type FeatureName,
  GRAY_KINDS,
  LOSING_CHANGES,
  type Plan,
  SICK_KINDS,
} from "./plan.ts";
import { CHANGE_TRIGGERS } from "./triggers.ts";

const FEATURE_COUNTS = [1, 2, 2, 3, 3, 3, 4];
const ALL_FEATURES_CHANCE = 0.02;
/** More than any client reaches. */
const ROUNDS_MAX = 100_000;
/** A third of the other plans change the layout anyway, so that half of all do. */
const CHANGING_CHANCE = 0.3;
/** The share of a plan's changes that become one of the rarer kinds. */
const RARE_CHANGE_CHANCE = 0.45;
const NODES_MAX = 6;
const STEP_FAULTS: readonly FaultKind[] = ["crash", "power loss", "torn", "pause", "isolate"];
const DISTANCES_MS = [2, 4, 8, 20];
const SMALL_BOUNDS = [1, 2, 5];
/** A strong bucket needs a `gc-delay` of at least ten seconds. */
const STRONG_GC_DELAY = "12s";
const LINK_KNOBS = { linkCheckMs: "1s", linkTimeoutMs: "1s" };
/** With these, a run has several levels and blobs, and its disks can exceed their bound. */
const SMALL_FILE_KNOBS = { tableBytes: "16KiB", levelBaseBytes: "64KiB", blobValueBytes: "1KiB" };

export function drawComposedPlan(
  seed: number | string,
  { features: wanted, ...options }: DrawOptions = {},
): Plan {
  const prng = new Prng(`features/${seed}`);
  // Such options describe an experiment with ordinary keys.
  const isOwn = [options.workload, options.clients, options.knobs].some((one) => one !== undefined);
  const changes = options.changes ?? drawChangeKinds(prng.fork("kinds"));
  const base = drawStrainedPlan(seed, { ...options, ...(changes !== undefined && { changes }) });
  const features = wanted ?? (isOwn ? undefined : drawFeatures(prng.fork("names"), isGray(base)));
  const changing =
    options.changes === undefined ? withRareChanges(prng.fork("changes"), base, features) : base;
  const faulty = withMoreFaults(prng.fork("faults"), changing, options);
  const placed = withPlacement(prng.fork("placement"), faulty, options);
  const plan = features === undefined ? placed : withFeatures(prng, placed, features);
  return { ...plan, knobs: { ...plan.knobs, ...knobsFor(prng, plan), ...options.knobs } };
}

/** Such a run is checked for the progress of its ordinary keys, which a sick node would excuse. */
function isGray({ faults, changes }: Plan): boolean {
  return changes.length === 0 && faults.every(({ kind }) => GRAY_KINDS.includes(kind));
}

function drawFeatures(prng: Prng, needsKeys: boolean): readonly FeatureName[] {
  if (prng.chance(ALL_FEATURES_CHANCE)) return FEATURE_NAMES;
  const drawn = new Set<FeatureName>(needsKeys ? ["keys"] : []);
  // The checkers of ordinary keys see the most, so these keys are drawn more often.
  for (const count = prng.pick(FEATURE_COUNTS); drawn.size < count;)
    drawn.add(prng.pick(["keys", ...FEATURE_NAMES]));
  return FEATURE_NAMES.filter((name) => drawn.has(name));
}

function drawChangeKinds(prng: Prng): readonly ChangeKind[] | undefined {
  return prng.chance(CHANGING_CHANCE) ? prng.pick([ORDERLY_CHANGES, BASIC_CHANGES]) : undefined;
}

/** Also replaces the changes that the size of the cluster rules out, which would only wait. */
function withRareChanges(
  prng: Prng,
  plan: Plan,
  features: readonly FeatureName[] | undefined,
): Plan {
  // The bounds of the counters allow for no lost increment.
  const mayLose = (plan.counters ?? []).length === 0;
  const rare: readonly ChangeKind[] = [
    ...(["revert", "pass over"] as const),
    ...(mayLose && prng.chance(0.5) ? (["lose disk", "lose disk"] as const) : []),
    ...(features === undefined ? [] : (["change n", "change n", "change kind"] as const)),
  ];
  let size = plan.nodes;
  const changes = plan.changes.map((change): Change => {
    const drawn = prng.chance(RARE_CHANGE_CHANCE) ? prng.pick(rare) : change.kind;
    const isStuck = (drawn === "remove" || drawn === "fence") && size <= 3;
    const kind = isStuck ? "replace" : possibleKind(drawn, size, NODES_MAX);
    size += Number(kind === "join") - Number(["leave", "remove", "fence"].includes(kind));
    return { ...change, kind };
  });
  return { ...plan, changes };
}

/** Adds sick nodes, and faults that strike in the phases of a layout change. */
function withMoreFaults(prng: Prng, plan: Plan, { faults: kinds }: DrawOptions): Plan {
  const common: Omit<FaultDraws, "kinds"> = {
    nodes: plan.nodes,
    durationMs: plan.durationMs,
    ...BRIEF_FAULTS,
    clockOffsetMsMax: CLOCK_OFFSET_MS_MAX.changing,
    areAll: false,
    timedChance: 1,
    triggeredMax: 0,
  };
  const sick = drawFaults(prng.fork("sick"), {
    ...common,
    kinds: kinds || isGray(plan) ? [] : SICK_KINDS,
  });
  const steps = drawFaults(prng.fork("steps"), {
    ...common,
    kinds: STEP_FAULTS.filter((kind) => plan.changes.length > 0 && (kinds?.includes(kind) ?? true)),
    timedChance: 0,
    triggeredMax: 4,
    triggers: CHANGE_TRIGGERS,
  });
  return { ...plan, faults: [...plan.faults, ...sick, ...steps] };
}

/** Draws a distance, older members, and racks or shared hosts for a layout that changes. */
function withPlacement(prng: Prng, plan: Plan, options: DrawOptions): Plan {
  const isFar = prng.chance(0.15) && options.distanceMs === undefined;
  const hasOlder = prng.chance(0.15);
  const placed = {
    ...plan,
    ...(isFar && plan.faults.length > 0 && { distanceMs: prng.pick(DISTANCES_MS) }),
    ...(hasOlder && { olderNodes: [prng.below(plan.nodes)] }),
  };
  const isOpen = options.nodes === undefined && options.racks === undefined;
  const shape = prng.pick(["racks", "hosts", "", "", "", ""]);
  if (plan.changes.length === 0 || !isOpen || shape === "") return placed;
  if (shape === "racks") return { ...placed, racks: prng.between(2, 3) };
  // Two hosts have no majority against a wrong clock or a faulty host.
  const { faultyHost: _, faults, ...rest } = placed;
  return { ...rest, nodesPerHost: 2, faults: faults.filter(({ kind }) => kind !== "wrong clock") };
}

function withFeatures(prng: Prng, plan: Plan, names: readonly FeatureName[]): Plan {
  const { clients, scans, counters, faultyHost, ...rest } = plan;
  const own = prng.fork("parts");
  const hasKeys = names.includes("keys");
  const bounds = BOUND_NAMES.filter(() => own.chance(0.5));
  const losesDisks = plan.changes.some(({ kind }) => LOSING_CHANGES.includes(kind));
  return {
    ...rest,
    features: names.map((name) => ({ name, roundsMax: ROUNDS_MAX, chance: `${own.u32()}` })),
    parameters: Object.fromEntries(bounds.map((name) => [name, own.pick(SMALL_BOUNDS)])),
    buckets: hasKeys ? plan.buckets : plan.buckets.slice(0, 1),
    // Beside other workloads, the third and the fourth client only cost time.
    clients: hasKeys
      ? clients.filter(({ name }) => names.length === 1 || !/^c[34]$/.test(name))
      : [],
    ...(hasKeys && scans !== undefined && { scans }),
    ...(names.includes("crdts") && !losesDisks && counters !== undefined && { counters }),
    ...(faultyHost !== undefined && (hasKeys || own.chance(0.25)) && { faultyHost }),
  };
}

function knobsFor(prng: Prng, { features, changes, knobs }: Plan): Plan["knobs"] {
  const own = prng.fork("knobs");
  const has = (name: string): boolean =>
    changes.some(({ kind }) => kind === name) || (features ?? []).some((one) => one.name === name);
  const hasSmallFiles = features !== undefined && own.chance(0.4);
  const needsStrong = (has("strong") || has("change kind")) && knobs.gcDelayMs === "7s";
  return {
    ...(hasSmallFiles && SMALL_FILE_KNOBS),
    ...(has("links") && LINK_KNOBS),
    ...(needsStrong && { gcDelayMs: STRONG_GC_DELAY }),
    ...(has("pass over") && { passOverAfterMs: own.pick(["200ms", "1s", "2s"]) }),
  };
}
