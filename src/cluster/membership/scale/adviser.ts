/**
 * Advises how many nodes the cluster should have. It is a pure function of the nodes' own measurements over the last 30
 * spans of time, by default a minute each.
 *
 *   load    the target is 1: the highest of busy, requests, memory and disk, each as a fraction of its limit
 *   up      above 1.1 in each of the last 7 spans: as many nodes as bring it back to 1
 *   down    with one node less below 0.8 in each of the 30: one node less, if it could be added again
 *   hold    the reason why a change has to wait
 *
 * A joining node costs the others time, and takes its share only after rebalancing. So a five-minute spike changes
 * nothing, and load caused by a layout change does not count. All members count, up or not: a node that is down is no
 * reason to add one.
 */
import { loadPercent } from "../../../base/text/load-text.ts";
import { formatDurationMs } from "../../../base/text/spellings.ts";
import type { ScaleAdvice, ScaleLimits, ScaleSignal } from "../../../administration/scaling.ts";
import { SHARE_MIN } from "../../peers/pacing/background-pace.ts";

export const SPAN_COUNT = 30;
/** A load that lasts for 5 spans touches 6 of them. */
const SPANS_UP = 7;

const LOAD_HIGH = 1.1;
const LOAD_LOW = 0.8;
/**
 * The fraction of CPU time, memory or disk space above which a node counts as full. At 0.8 of its memory it refuses
 * work.
 */
const FULL = 0.6;
/** The cluster grows by at most half in one step. */
const GROWTH_MAX = 1.5;
/** Other autoscalers ignore a change of a tenth or less. */
const GROWTH_MIN = 1.1;
/** A cautious rate at which one idle node fills another; `bench recovery --rows idle` measures more. */
const FILL_BYTES_PER_SECOND = 35 * 1024 * 1024;
/** An operator has to decide on longer changes, unless the disks are filling up. */
const DEFAULT_CHANGE_MS_MAX = 7_200_000;

/** A node's average load in one span. */
export interface LoadSpan {
  /** The busy fraction of its main thread. */
  readonly busy: number;
  /** Client requests per second. */
  readonly requests: number;
  /** The lowest fraction of its memory in use, without mapped files. Anything above that was garbage. */
  readonly memory: number;
}

export interface NodeLoad {
  /** Newest first; fewer than `SPAN_COUNT` if the node has not been measured for that long. */
  readonly spans: readonly LoadSpan[];
  /** The size of its stored data. */
  readonly bytes: number;
  /** That size plus the free disk space. */
  readonly diskBytes: number;
  /** The size of its largest partition, if a large group is in it. */
  readonly partitionBytes?: number;
}

export interface ClusterLoad {
  readonly spanMs: number;
  /** One for each member of the layout. */
  readonly nodes: readonly NodeLoad[];
  /** Whole spans since the last layout change. */
  readonly settledSpans: number;
  /** Why the layout may not change now, whatever the load; "" if it may. */
  readonly obstacle: string;
  /** Why no node may leave now, although one may join; "" if one may. */
  readonly shrinkObstacle: string;
  /** The number of hints for nodes that were down. */
  readonly hints: number;
  /** The highest replication factor of any bucket. Each replica needs its own node. */
  readonly copies: number;
  /** All nodes run on one machine that has no core to spare. */
  readonly isMachineFull: boolean;
}

type Signals = Readonly<Record<ScaleSignal, number>>;

export function advise(cluster: ClusterLoad, limits: ScaleLimits): ScaleAdvice {
  const { nodes } = cluster;
  const [load, signal] = highest(newestSignals(nodes, limits));
  const isOutside = nodes.length < limits.min || nodes.length > limits.max;
  const target = isOutside ? towards(nodes.length, limits) : targetOf(cluster, limits, load);
  const moves = movesBetween(nodes.length, target, nodes);
  const hold =
    target === nodes.length
      ? overloadHold(cluster, limits, load)
      : holdOf(cluster, limits, { target, isOutside });
  return {
    nodes: nodes.length,
    wanted: hold === "" ? target : nodes.length,
    load: rounded(load),
    because: isOutside ? "limits" : signal,
    hold,
    moves,
  };
}

/** The load of one node, by the same measure. */
export function loadOf(node: NodeLoad, limits: ScaleLimits): number {
  return rounded(highest(newestSignals([node], limits))[0]);
}

function rounded(load: number): number {
  return Math.round(load * 100) / 100;
}

/** Nodes are added all at once, but removed one by one. */
function towards(count: number, { min }: ScaleLimits): number {
  return count < min ? min : count - 1;
}

function targetOf({ nodes, copies }: ClusterLoad, limits: ScaleLimits, load: number): number {
  const count = nodes.length;
  const isHigh = eachSpan(SPANS_UP, (at) => highest(signalsAt(nodes, at, limits))[0] > LOAD_HIGH);
  if (isHigh) return stepTowards(Math.min(limits.max, grown(count, load)), nodes, limits);
  if (count <= Math.max(limits.min, copies)) return count;
  const share = count / (count - 1);
  const isLow = eachSpan(SPAN_COUNT, (at) => {
    // Stored data grows over months, so it needs space but no headroom for the next hour's peak.
    const { busy, requests, memory, disk } = signalsAt(nodes, at, limits);
    return Math.max(memory, disk) * share <= 1 && Math.max(busy, requests) * share < LOAD_LOW;
  });
  return isLow ? count - 1 : count;
}

/** The largest step that ends in time, or else the smallest one. Disks that fill up get the whole step. */
function stepTowards(wanted: number, nodes: readonly NodeLoad[], limits: ScaleLimits): number {
  if (fullestDisk(nodes) > LOAD_HIGH) return wanted;
  const count = nodes.length;
  let target = wanted;
  while (target > count + 1 && isTooLong(movesBetween(count, target, nodes), limits)) target--;
  return target;
}

function grown(count: number, load: number): number {
  const least = Math.floor(count * GROWTH_MIN) + 1;
  const most = Math.max(least, Math.floor(count * GROWTH_MAX));
  return Math.min(most, Math.max(least, Math.ceil(count * load)));
}

function eachSpan(count: number, holds: (at: number) => boolean): boolean {
  return Array.from({ length: count }, (_, at) => at).every(holds);
}

/** Requests spread over the nodes, so they are averaged. Memory and disk use are those of the fullest node. */
function signalsAt(nodes: readonly NodeLoad[], at: number, { perNode }: ScaleLimits): Signals {
  const spans = nodes.flatMap((node) => node.spans[at] ?? []);
  return {
    // A capacity per node that the operator has given overrides the measured CPU load.
    busy: perNode > 0 ? 0 : mean(spans.map(({ busy }) => busy)) / FULL,
    requests: perNode > 0 ? mean(spans.map(({ requests }) => requests)) / perNode : 0,
    memory: Math.max(0, ...spans.map(({ memory }) => memory)) / FULL,
    disk: fullestDisk(nodes),
  };
}

function fullestDisk(nodes: readonly NodeLoad[]): number {
  const shares = nodes.map(({ bytes, diskBytes }) => bytes / Math.max(1, diskBytes));
  return Math.max(0, ...shares) / FULL;
}

/** The mean over as many spans as a load has to last. */
function newestSignals(nodes: readonly NodeLoad[], limits: ScaleLimits): Signals {
  const known = Math.min(SPANS_UP, Math.max(1, ...nodes.map(({ spans }) => spans.length)));
  const signals = Array.from({ length: known }, (_, at) => signalsAt(nodes, at, limits));
  const meanOf = (name: ScaleSignal): number => mean(signals.map((each) => each[name]));
  return {
    busy: meanOf("busy"),
    requests: meanOf("requests"),
    memory: meanOf("memory"),
    disk: meanOf("disk"),
  };
}

function highest(signals: Signals): readonly [load: number, signal: ScaleSignal] {
  const all = Object.entries(signals) as [ScaleSignal, number][];
  const [signal, load] = all.reduce((most, each) => (each[1] > most[1] ? each : most));
  return [load, signal];
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}

/** Estimates the bytes that rebalancing moves, and how long its slowest node takes. */
function movesBetween(
  count: number,
  target: number,
  nodes: readonly NodeLoad[],
): ScaleAdvice["moves"] {
  const stored = nodes.reduce((sum, { bytes }) => sum + bytes, 0);
  const change = target - count;
  // Each joining node will have an equal share of the data, and each leaving node has one now.
  const share = stored / Math.max(1, target, count);
  // Nodes are added under load, when each sender has only its least share of time for all of them.
  const rate = FILL_BYTES_PER_SECOND * (change > 0 ? Math.min(1, (count * SHARE_MIN) / change) : 1);
  const seconds = change === 0 ? 0 : Math.round(share / rate);
  return { bytes: Math.round(share * Math.abs(change)), seconds };
}

interface Plan {
  readonly target: number;
  /** The number of nodes is outside the allowed range, regardless of load. */
  readonly isOutside: boolean;
}

/** Why a cluster gets no further node although its load is high; "" if it is not. */
function overloadHold({ nodes, spanMs }: ClusterLoad, { max }: ScaleLimits, load: number): string {
  if (load <= LOAD_HIGH) return "";
  if (nodes.length >= max) return `more nodes are needed, but the maximum is ${max}`;
  return `the load has to stay above ${loadPercent(LOAD_HIGH)} for ${formatDurationMs(SPANS_UP * spanMs)}`;
}

/** Why the cluster should not change to `target` nodes yet; "" if nothing has to wait. */
function holdOf(cluster: ClusterLoad, limits: ScaleLimits, plan: Plan): string {
  const { nodes, obstacle, copies, settledSpans, spanMs } = cluster;
  const { target, isOutside } = plan;
  const isMore = target > nodes.length;
  const disk = fullestDisk(nodes);
  if (obstacle !== "") return obstacle;
  if (!isMore && cluster.shrinkObstacle !== "") return cluster.shrinkObstacle;
  // Overloaded nodes cause hints too, so hints do not hold back scaling up.
  if (!isMore && cluster.hints > 0) return `${cluster.hints} writes still wait for their replicas`;
  if (!isMore && target < copies) return `${copies} replicas of a key need ${copies} nodes`;
  if (!isMore && (disk * nodes.length) / target > 1) return "the other nodes lack disk space";
  if (isOutside) return "";
  if (isMore && isOnePartitionTheCause(nodes, limits))
    return "one partition fills a disk, and further nodes cannot share it; split its largest group";
  const wantedSpans = isMore ? SPANS_UP : SPAN_COUNT;
  const told = isMore ? [] : nodes.map(({ spans }) => spans.length);
  const knownSpans = Math.min(settledSpans, ...told);
  if (knownSpans < wantedSpans) {
    const [known, wanted] = [knownSpans, wantedSpans].map((count) =>
      formatDurationMs(count * spanMs),
    );
    return `only ${known} of the required ${wanted} have passed since the nodes were started or changed`;
  }
  if (isMore && disk > LOAD_HIGH) return "";
  if (isMore && cluster.isMachineFull && limits.perNode === 0)
    return "all nodes run on one machine, which has no idle core for another one";
  if (isMore) return durationHold("it", movesBetween(nodes.length, target, nodes), limits);
  // The way back is never the faster one.
  return durationHold("adding the node again", movesBetween(target, nodes.length, nodes), limits);
}

/** No load is high but on the disks whose data is mostly one partition. */
function isOnePartitionTheCause(nodes: readonly NodeLoad[], limits: ScaleLimits): boolean {
  const isOne = ({ bytes, partitionBytes = 0 }: NodeLoad): boolean => 2 * partitionBytes > bytes;
  const rest = nodes.map((node) => (isOne(node) ? { ...node, bytes: 0 } : node));
  return nodes.some(isOne) && highest(newestSignals(rest, limits))[0] <= LOAD_HIGH;
}

function isTooLong({ seconds }: ScaleAdvice["moves"], { changeMsMax }: ScaleLimits): boolean {
  return seconds * 1000 > (changeMsMax ?? DEFAULT_CHANGE_MS_MAX);
}

function durationHold(what: string, moves: ScaleAdvice["moves"], limits: ScaleLimits): string {
  if (!isTooLong(moves, limits)) return "";
  const time = formatDurationMs(Math.ceil(moves.seconds / 60) * 60_000);
  return `${what} would take about ${time}, which is above --max-change-time`;
}
