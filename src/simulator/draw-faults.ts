/**
 * Draws the faults of one run: some at fixed times, and some at the n-th occurrence of an event. Every fault has its
 * own random stream, so that omitting a kind does not shift the others. Each seed omits some kinds, because faults can
 * also mask one another.
 */
import type { Prng } from "../base/prng.ts";
import { GC_DELAY_MS, type Outline } from "./draw-outline.ts";
import {
  FAULT_KINDS,
  type Fault,
  type FaultKind,
  FIREWALL_RULES,
  LONG_KINDS,
  SICK_KINDS,
  SYNC_KINDS,
} from "./plan.ts";
import { CHANGE_TRIGGERS, drawTrigger, type TriggerName, TRIGGERS } from "./triggers.ts";

interface FaultDraws {
  readonly nodes: number;
  readonly durationMs: number;
  /** How long a fault of a disk, and any other, lasts. */
  readonly diskForMsMax: number;
  readonly forMsMax: number;
  /** How far any clock may be set from the right time. */
  readonly clockOffsetMsMax: number;
  /** The kinds that may occur; the seed leaves some of them out unless `areAll`. */
  readonly kinds: readonly FaultKind[];
  readonly areAll: boolean;
  /** The chance of a kind to strike at instants. */
  readonly timedChance: number;
  /** The maximum number of faults that an event triggers. */
  readonly triggeredMax: number;
  /** The events that may do so; all if omitted. */
  readonly triggers?: readonly TriggerName[];
}

/** Where tombstones are collected, only the long faults outlast gc-delay. */
const BRIEF_FAULTS = { diskForMsMax: 2000, forMsMax: 3500 };
/** Elsewhere, the longest fault lasts for this share of the run. */
const LONGEST_SHARE = 0.3;
/** These also wait for the phases of a layout change. */
const STEP_KINDS: readonly FaultKind[] = ["crash", "power loss", "torn", "pause", "isolate"];
/** During these, another node may have one of the `SECOND_KINDS`. */
const FIRST_KINDS: readonly FaultKind[] = ["firewall", "isolate", "long outage", "long partition"];
const SECOND_KINDS: readonly FaultKind[] = ["crash", "pause"];
const SECOND_CHANCE = 0.5;
/** A node notices a pause of more than a second. */
const SECOND_FOR_MS = 1200;
const ALL_CRASH_CHANCE = 0.15;
/** A cluster that is never up for longer than its startup serves no requests, and proves nothing. */
const ALL_CRASH_EVERY_MS_MIN = 4000;
/**
 * These strike once in a run, at an instant, and last for seconds: a node needs so long to notice them. A flood costs
 * as much real time as all the rest of a run, so it is rare.
 */
const LASTING_CHANCES: Partial<Record<FaultKind, number>> = {
  stutter: 0.3,
  "cut link": 0.3,
  flood: 0.1,
  firewall: 0.4,
  "lossy node": 0.1,
  "far node": 0.1,
  "wrong mtu": 0.1,
};
/** The duration, in percent of the run. */
const STUTTER_PERCENT = [40, 80] as const;
const TIMED_PER_KIND_MAX = 3;
const FOR_MS_MIN = 100;
/** A transient fault at one step hardly affects that step, unless it kills the node. */
const DEADLY: readonly FaultKind[] = ["crash", "power loss", "torn"];
const DEADLY_CHANCE = 0.6;
/** A node dies at one of its next calls of the disk, or the call fails. */
const CALLS_MAX = 40;
/** Somewhat worse than any real oscillator. With the offsets, skew stays within `drift-max`. */
const DRIFT_PPM_MAX = 2000;
const JOURNALED_CHANCE = 0.25;
/** Most syncs are of the write-ahead log. These are the others, on which more depends. */
const RARE_SYNCS = ["manifest-sync", "flush-install", "compaction-install", "dir-sync"] as const;
const RARE_SYNC_CHANCE = 0.3;
/** The chance that a timed fault repeats instead of striking once. */
const EVERY_CHANCE = 0.05;
/** The chance of each long fault besides the one that a long run always has. */
const SECOND_LONG_CHANCE = 0.3;
const HOUR_MS = 3_600_000;
const SOUND_PATHS = {
  lossChance: 0,
  duplicateChance: 0,
  reorderChance: 0,
  corruptChance: 0,
  delayMs: 0,
  jitterMs: 0,
};

export function drawFaults(prng: Prng, outline: Outline): Fault[] {
  const { nodes, durationMs, isLong, collectsTombstones, faultKinds: kinds } = outline;
  const longestMs = Math.round(durationMs * LONGEST_SHARE);
  const draws: FaultDraws = {
    nodes,
    durationMs,
    ...(collectsTombstones ? BRIEF_FAULTS : { diskForMsMax: longestMs, forMsMax: longestMs }),
    // Two clocks are never further apart than `drift-max`: beyond it merges are refused, by design.
    clockOffsetMsMax: collectsTombstones ? 400 : 4800,
    kinds,
    areAll: outline.options.faults !== undefined || outline.isGray,
    timedChance: collectsTombstones ? 0.1 : 0.5,
    triggeredMax: isLong ? 4 : 8,
  };
  const drawLong = outline.ending === "always down" ? drawRelay : drawLongFaults;
  const timed = [
    ...(isLong ? drawLong(prng.fork("long"), draws) : []),
    ...FAULT_KINDS.flatMap((kind) =>
      LONG_KINDS.includes(kind) ? [] : drawTimed(kind, prng.fork(kind), draws),
    ),
  ];
  const stepKinds = STEP_KINDS.filter((kind) => kinds.includes(kind));
  const steps = { ...draws, kinds: stepKinds, triggeredMax: 4, triggers: CHANGE_TRIGGERS };
  return [
    ...timed,
    ...drawTriggered(prng.fork("triggered"), draws),
    ...drawRareSync(prng.fork("rare sync"), draws),
    ...timed.flatMap((first) => drawSecond(prng.fork(`second/${first.chance}`), first, draws)),
    ...(outline.changeKinds.length > 0 ? drawTriggered(prng.fork("steps"), steps) : []),
  ];
}

/** In the second half of a lasting fault, another node crashes or pauses. */
function drawSecond(prng: Prng, first: Fault, { nodes, kinds }: FaultDraws): Fault[] {
  const { when, forMs, chance } = first;
  const kind = prng.pick(SECOND_KINDS);
  const isDrawn = FIRST_KINDS.includes(first.kind) && prng.chance(SECOND_CHANCE);
  if (!isDrawn || !kinds.includes(kind) || !("atMs" in when)) return [];
  const atMs = when.atMs + prng.between(forMs >> 1, forMs);
  const other = ((first.nodes[0] ?? 0) + prng.between(1, Math.max(1, nodes - 1))) % nodes;
  return [{ kind, when: { atMs }, forMs: SECOND_FOR_MS, nodes: [other], chance }];
}

/** Each long fault comes at most once. An outage and a partition may strike the same node, one after the other. */
function drawLongFaults(prng: Prng, draws: FaultDraws): Fault[] {
  const kinds = draws.kinds.filter((kind) => LONG_KINDS.includes(kind));
  if (kinds.length === 0) return [];
  const certain = prng.pick(kinds);
  const shared = shuffle(prng, draws.nodes);
  return kinds.flatMap((kind): Fault[] => {
    const own = prng.fork(kind);
    if (!own.chance(SECOND_LONG_CHANCE) && kind !== certain && !draws.areAll) return [];
    const order = own.chance(0.5) ? shared : shuffle(own, draws.nodes);
    const fault = { kind, nodes: order.slice(0, 1), chance: `${own.u32()}` };
    if (kind === "wrong clock") {
      const offsetMs = own.pick([-1, 1]) * own.between(HOUR_MS, 3 * HOUR_MS);
      const when = { atMs: own.below(draws.durationMs / 2) };
      return [{ ...fault, when, forMs: own.between(1000, GC_DELAY_MS), offsetMs }];
    }
    const forMs = own.between(2 * GC_DELAY_MS, 3 * GC_DELAY_MS);
    const when = { atMs: own.between(0, Math.max(0, draws.durationMs - forMs - GC_DELAY_MS / 2)) };
    const count = kind === "long partition" ? own.between(1, Math.max(1, draws.nodes >> 1)) : 1;
    return [{ ...fault, when, forMs, nodes: order.slice(0, count) }];
  });
}

/** One node after the other is down for the whole run. Each returns only when the next has died. */
function drawRelay(prng: Prng, { nodes, durationMs }: FaultDraws): Fault[] {
  const turnMs = 2 * GC_DELAY_MS;
  return shuffle(prng, nodes)
    .slice(0, Math.ceil(durationMs / turnMs))
    .map((node, turn) => ({
      kind: "long outage",
      when: { atMs: turn * turnMs },
      forMs: turnMs + prng.between(FOR_MS_MIN, GC_DELAY_MS / 2),
      nodes: [node],
      chance: `${prng.u32()}`,
    }));
}

function drawRareSync(prng: Prng, draws: FaultDraws): Fault[] {
  if (!draws.kinds.includes("sync error") || !prng.chance(RARE_SYNC_CHANCE)) return [];
  const on = prng.pick(RARE_SYNCS);
  const nth = prng.between(1, TRIGGERS[on].nthMax);
  const sync = on === "dir-sync" ? "syncDirectory" : "sync";
  const details = detailsOf("sync error", prng, draws);
  return [{ kind: "sync error", when: { on, nth }, ...details, sync, calls: 1 }];
}

function drawLasting(kind: FaultKind, chance: number, prng: Prng, draws: FaultDraws): Fault[] {
  const { durationMs, forMsMax, timedChance } = draws;
  const isDrawn = prng.chance(draws.areAll ? 1 : Math.min(chance, timedChance));
  if (!draws.kinds.includes(kind) || !isDrawn) return [];
  // Such a node is never absent, so `forMsMax` does not bind it.
  const forMs =
    kind === "stutter" || SICK_KINDS.includes(kind)
      ? prng.between(...STUTTER_PERCENT) * (durationMs / 100)
      : prng.between(forMsMax >> 1, forMsMax);
  const when = { atMs: prng.between(0, Math.max(0, Math.floor(durationMs - forMs))) };
  return [{ kind, when, ...detailsOf(kind, prng, draws), forMs }];
}

function drawTimed(kind: FaultKind, prng: Prng, draws: FaultDraws): Fault[] {
  const lastingChance = LASTING_CHANCES[kind];
  if (lastingChance !== undefined) return drawLasting(kind, lastingChance, prng, draws);
  const chance =
    kind === "all crash" ? Math.min(ALL_CRASH_CHANCE, draws.timedChance) : draws.timedChance;
  const isDrawn = prng.chance(draws.areAll ? 1 : chance);
  if (!draws.kinds.includes(kind) || !isDrawn) return [];
  const count = kind === "all crash" ? 1 : prng.between(1, TIMED_PER_KIND_MAX);
  return Array.from({ length: count }, (_, i) => {
    const own = prng.fork(`${i}`);
    const atMs = own.below(draws.durationMs * 0.85);
    const leastMs = kind === "all crash" ? ALL_CRASH_EVERY_MS_MIN : 0;
    const everyMs = Math.max(leastMs, own.between(500, draws.durationMs));
    const when = own.chance(EVERY_CHANCE) ? { everyMs, fromMs: atMs } : { atMs };
    return { kind, when, ...detailsOf(kind, own, draws) };
  });
}

function drawTriggered(prng: Prng, draws: FaultDraws): Fault[] {
  const kinds = draws.kinds.filter(
    (kind) => kind !== "all crash" && !(kind in LASTING_CHANCES) && !LONG_KINDS.includes(kind),
  );
  if (kinds.length === 0) return [];
  const deadly = kinds.filter((kind) => DEADLY.includes(kind));
  return Array.from({ length: prng.between(0, draws.triggeredMax) }, (_, i) => {
    const own = prng.fork(`${i}`);
    const isDeadly = deadly.length > 0 && own.chance(DEADLY_CHANCE);
    const kind = own.pick(isDeadly ? deadly : kinds);
    return { kind, when: drawTrigger(own, draws.triggers), ...detailsOf(kind, own, draws) };
  });
}

function detailsOf(kind: FaultKind, prng: Prng, draws: FaultDraws): Omit<Fault, "kind" | "when"> {
  const { nodes, clockOffsetMsMax } = draws;
  const order = shuffle(prng, nodes);
  const forMsMax = kind.endsWith("disk") ? draws.diskForMsMax : draws.forMsMax;
  const forMs = prng.between(FOR_MS_MIN, Math.max(FOR_MS_MIN, forMsMax));
  const common = { forMs, nodes: order.slice(0, 1), chance: `${prng.u32()}` };
  switch (kind) {
    case "all crash":
    case "bridge":
      return { ...common, nodes: order };
    case "partition":
      return { ...common, nodes: order.slice(0, prng.between(1, Math.max(1, nodes >> 1))) };
    case "one way":
    case "flap":
    case "cut link":
      return { ...common, nodes: order.slice(0, 2) };
    case "firewall":
      return { ...common, ...drawFirewall(prng, order) };
    case "link":
      return { ...common, nodes: [], paths: drawPaths(prng) };
    case "lossy node":
      return { ...common, paths: { ...SOUND_PATHS, lossChance: prng.pick([0.05, 0.25]) } };
    case "far node":
      return { ...common, paths: { ...SOUND_PATHS, delayMs: 35 } };
    case "wrong mtu":
      return { ...common, paths: { ...SOUND_PATHS, packetBytesMax: 1450 } };
    case "clock step":
      return { ...common, offsetMs: prng.between(-clockOffsetMsMax, clockOffsetMsMax) };
    case "clock drift":
      return { ...common, driftPpm: prng.between(-DRIFT_PPM_MAX, DRIFT_PPM_MAX) };
    case "power loss":
      return { ...common, isJournaled: prng.chance(JOURNALED_CHANCE) };
    case "torn":
      return { ...common, calls: prng.between(1, CALLS_MAX) };
    case "sync error":
      return { ...common, calls: prng.between(1, CALLS_MAX), ...drawSync(prng) };
    case "slow disk":
      return { ...common, delayMs: prng.pick([20, 100, 400]) };
    case "slow node":
      return { ...common, delayMs: prng.pick([1, 3]) };
    case "stutter":
      return { ...common, delayMs: prng.pick([100, 200, 400]) };
    case "flood":
      return { ...common, delayMs: prng.pick([5, 10]) };
    default:
      return common;
  }
}

/** Half of the firewalls stand between their node and all others. */
function drawFirewall(prng: Prng, order: number[]): Pick<Fault, "nodes" | "drops"> {
  const ruleBits = prng.between(1, 2 ** FIREWALL_RULES.length - 1);
  const drops = FIREWALL_RULES.filter((_, at) => (ruleBits >> at) % 2 === 1);
  const count = prng.chance(0.5) ? order.length : prng.between(2, Math.max(2, order.length));
  return { nodes: order.slice(0, count), drops };
}

function drawSync(prng: Prng): Pick<Fault, "sync" | "error"> {
  return { sync: prng.pick(SYNC_KINDS), error: prng.pick(["io", "no-space"]) };
}

function drawPaths(prng: Prng): NonNullable<Fault["paths"]> {
  return {
    lossChance: Math.round(prng.float() * 20) / 100,
    duplicateChance: prng.pick([0, 0.1, 0.5]),
    reorderChance: prng.pick([0, 0.1, 0.5]),
    delayMs: prng.pick([0, 0, 5, 50]),
    jitterMs: prng.pick([0, 2, 30]),
    corruptChance: prng.pick([0, 0, 0.02]),
    bytesPerSecond: prng.pick([0, 0, 0, 32_000, 200_000]),
  };
}

function shuffle(prng: Prng, count: number): number[] {
  const order = Array.from({ length: count }, (_, i) => i);
  for (let i = count - 1; i > 0; i--) {
    const j = prng.below(i + 1);
    [order[i], order[j]] = [order[j]!, order[i]!];
  }
  return order;
}
