/**
 * Draws the plan of one run from a seed, which decides everything that the options leave open. The outline comes
 * first (`draw-outline.ts`). Each part is then drawn once, from a random stream of its own.
 */
import { Prng } from "../base/prng.ts";
import type { Flags } from "./cluster-config.ts";
import { VALUE_BYTES, drawClients } from "./draw-clients.ts";
import { drawFaults } from "./draw-faults.ts";
import { type DrawOptions, GC_DELAY_MS, type Outline, drawOutline } from "./draw-outline.ts";
import { drawCounter } from "./features/counting.ts";
import {
  AFTER_FULL_DISKS,
  type Change,
  type ChangeKind,
  DEAD_FATES,
  FIREWALL_RULES,
  type FeatureName,
  LOSING_CHANGES,
  PLAN_FORMAT,
  type Plan,
  SECOND_EVENTS,
  UPKEEP_BOUND_NAMES,
  WORKLOAD_BOUND_NAMES,
} from "./plan.ts";

export type { DrawOptions };

const KEY_CHANCE = 0.3;
const FAR_CHANCE = 0.15;
const DISTANCES_MS = [2, 4, 8, 20];
const OLDER_NODE_CHANCE = 0.15;
/** The share of the changes that are of the rarer kinds. */
const RARE_CHANGE_CHANCE = 0.45;
const NODES_MAX = 6;
/** More than any client reaches. */
const ROUNDS_MAX = 100_000;
const SMALL_BOUNDS = [1, 2, 5];
const UPKEEP_BOUND_CHANCE = 0.3;
/** Many partitions cost real time, so they are rare. */
const PARTITION_COUNTS = ["16", "16", "16", "32", "64", "256"];
/** The least that the relations of the settings allow. */
export const COLLECTING_KNOBS: Flags = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  scrubIntervalMs: "3s",
};
/** A strong bucket needs a `gc-delay` of at least ten seconds. */
const STRONG_GC_DELAY = "12s";
const SMALL_TABLE_KNOBS: Flags = { tableBytes: "16KiB", levelBaseBytes: "64KiB" };
/** Such a run has several levels and blobs, and its disks can exceed their bound. */
const SMALL_FILES_CHANCE = 0.4;
/** Longer than any fault before the last part. */
const REMOVE_DEAD_AFTER = "40s";
const ALWAYS_DOWN_KNOBS: Flags = {
  removeDeadAfterMs: REMOVE_DEAD_AFTER,
  passOverAfterMs: "2s",
  partitions: "16",
};

export function drawPlan(seed: number | string, options: DrawOptions = {}): Plan {
  const prng = new Prng(`plan/${seed}`);
  const outline = drawOutline(prng, options);
  const { durationMs, nodes, racks, nodesPerHost, features } = outline;
  const changes = drawChanges(prng.fork("changes"), outline);
  const faults = drawFaults(prng.fork("faults"), outline);
  const counters = Array.from({ length: outline.counters }, (_, i) =>
    drawCounter(prng.fork(`counting/${i}`), `count${i + 1}`, durationMs),
  );
  const [far, older] = [prng.fork("distance"), prng.fork("older")];
  const isAlwaysDown = outline.ending === "always down";
  const isFar = faults.length > 0 && far.chance(FAR_CHANCE);
  const distanceMs = options.distanceMs ?? (isFar ? far.pick(DISTANCES_MS) : undefined);
  return {
    format: PLAN_FORMAT,
    title: `seed ${seed}`,
    chance: String(seed),
    durationMs,
    nodes,
    racks,
    ...(nodesPerHost > 1 && { nodesPerHost }),
    ...(distanceMs !== undefined && { distanceMs }),
    ...(prng.fork("key").chance(KEY_CHANCE) && { hasKey: true }),
    // Several hosts are removed at once only after an upgrade.
    ...(older.chance(OLDER_NODE_CHANCE) &&
      !isAlwaysDown && {
        olderNodes: [older.below(nodes)],
      }),
    downAtOnceMax: prng.fork("down").pick(isAlwaysDown ? [2, 3] : [1, 1, 2]),
    knobs: drawKnobs(prng.fork("knobs"), outline, changes),
    ...(features !== undefined && drawWorkloads(prng.fork("workloads"), features)),
    ...drawClients(prng, outline, { changes, faults }),
    ...(counters.length > 0 && { counters }),
    changes,
    faults,
    ...drawLastPart(prng.fork("last part"), outline),
  };
}

function drawWorkloads(
  prng: Prng,
  names: readonly FeatureName[],
): Pick<Plan, "features" | "parameters"> {
  const bounds = WORKLOAD_BOUND_NAMES.filter(() => prng.chance(0.5));
  return {
    features: names.map((name) => ({ name, roundsMax: ROUNDS_MAX, chance: `${prng.u32()}` })),
    parameters: {
      ...Object.fromEntries(bounds.map((name) => [name, prng.pick(SMALL_BOUNDS)])),
      ...drawUpkeepBounds(prng.fork("upkeep")),
    },
  };
}

function drawUpkeepBounds(prng: Prng): Plan["parameters"] {
  const bounds = UPKEEP_BOUND_NAMES.flatMap((name) => {
    const own = prng.fork(name);
    return own.chance(UPKEEP_BOUND_CHANCE) ? [[name, own.pick(SMALL_BOUNDS)] as const] : [];
  });
  return Object.fromEntries(bounds);
}

function drawChanges(prng: Prng, outline: Outline): Change[] {
  const { changeKinds, counters, features, options } = outline;
  if (changeKinds.length === 0) return [];
  const mayLose = counters === 0 && prng.fork("lose").chance(0.5);
  const rare: readonly ChangeKind[] = [
    ...(["revert", "pass over"] as const),
    ...(mayLose ? (["lose disk", "lose disk"] as const) : []),
    ...(features === undefined ? [] : (["change n", "change n", "change kind"] as const)),
  ];
  let size = outline.nodes;
  const changes = Array.from({ length: prng.between(3, 7) }, (_, i) => {
    const own = prng.fork(`${i}`);
    let kind = own.pick(changeKinds);
    const pauseMs = own.between(0, 1500);
    const rest = { pauseMs, isAlongside: own.chance(0.25), chance: `${own.u32()}` };
    if (options.changes === undefined)
      kind = possibleKind(own.chance(RARE_CHANGE_CHANCE) ? own.pick(rare) : kind, size, NODES_MAX);
    size += Number(kind === "join") - Number(["leave", "remove", "fence"].includes(kind));
    return { kind, ...rest };
  });
  // With fewer than three nodes, one lost disk may take an acknowledged write.
  return changes.filter(({ kind }) => outline.nodes >= 3 || !LOSING_CHANGES.includes(kind));
}

/** A change that the size of the cluster rules out would only wait, and use up the run. */
export function possibleKind(kind: ChangeKind, size: number, sizeMax: number): ChangeKind {
  if ((kind === "remove" || kind === "fence") && size <= 3) return "replace";
  if (kind === "leave" && size <= 3) return "join";
  return kind === "join" && size >= sizeMax ? "leave" : kind;
}

/** Repair also hides what went wrong with replicas, so some runs have less of it: rare anti-entropy, or no hints. */
function drawKnobs(prng: Prng, outline: Outline, changes: readonly Change[]): Flags {
  const { features, ending } = outline;
  const has = (name: ChangeKind | FeatureName): boolean =>
    changes.some(({ kind }) => kind === name) || (features ?? []).some((own) => own === name);
  const hasSmallFiles = features !== undefined && prng.fork("files").chance(SMALL_FILES_CHANCE);
  return {
    partitions: prng.fork("partitions").pick(PARTITION_COUNTS),
    hintBytesMax: "64KiB",
    repairIntervalMs: prng.pick(["1s", "1s", "4s", "15s"]),
    ...(outline.collectsTombstones && {
      ...COLLECTING_KNOBS,
      gcDelayMs: (["strong", "crdts", "late", "change kind"] as const).some(has)
        ? STRONG_GC_DELAY
        : `${GC_DELAY_MS / 1000}s`,
      hintWindowMs: prng.pick(["3s", "3s", "0"]),
    }),
    ...(outline.isLong && { passOverAfterMs: prng.pick(["2s", "5m"]) }),
    ...(has("pass over") && { passOverAfterMs: prng.pick(["200ms", "1s", "2s"]) }),
    ...(has("links") && { linkCheckMs: "1s", linkTimeoutMs: "1s" }),
    ...(hasSmallFiles && { ...SMALL_TABLE_KNOBS, blobValueBytes: "1KiB" }),
    ...(ending === "full disks" && { ...SMALL_TABLE_KNOBS, diskReserveBytes: "256KiB" }),
    ...(ending === "cut-off host" && { removeDeadAfterMs: REMOVE_DEAD_AFTER }),
    ...(ending === "always down" && ALWAYS_DOWN_KNOBS),
    ...outline.options.knobs,
  };
}

function drawLastPart(
  prng: Prng,
  { ending, nodes, features, hasFewHosts, options }: Outline,
): Pick<Plan, "faultyHost" | "cutOffHost" | "fullDisks" | "alwaysDown"> {
  const node = prng.below(nodes);
  if (ending === "cut-off host") return { cutOffHost: node };
  if (ending === "always down")
    return { alwaysDown: { node, turns: [prng.pick(DEAD_FATES), "removed", "removed"] } };
  if (ending === "full disks") {
    const valueBytes = prng.pick(VALUE_BYTES.slice(0, 2));
    return { fullDisks: { node, valueBytes, after: prng.pick(AFTER_FULL_DISKS) } };
  }
  if (hasFewHosts || options.faults?.includes("firewall") === false) return {};
  if (features?.includes("keys") === false && !prng.chance(0.25)) return {};
  // Most firewalls have a single rule, because a host that loses more is simply declared down.
  const some = FIREWALL_RULES.filter(() => prng.chance(0.5));
  const drops = prng.pick([[], some, ...FIREWALL_RULES.map((rule) => [rule])]);
  return { faultyHost: { node, drops, second: prng.pick(SECOND_EVENTS) } };
}
