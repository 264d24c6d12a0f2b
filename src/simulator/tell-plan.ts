/**
 * Describes a plan in readable form: the cluster in a line or two, then the faults and layout changes in order of time,
 * then the clients' steps.
 *
 *   3 nodes, 10 s, at most 1 down at once
 *   faults
 *     at 2.35 s                    crash 0 for 1.2 s
 *     at the 3rd log syncing       pause for 300 ms
 *   clients   puts  deletes  gets  keys
 *   c0           1        0     1     1
 */
import { formatDurationMs } from "../base/text/spellings.ts";
import { type Change, type Fault, type Plan, type PlannedClient, type Step } from "./plan.ts";

/** The sizes that shrinking reduces. */
export interface PlanSizes {
  readonly faults: number;
  readonly changes: number;
  readonly clients: number;
  readonly steps: number;
  readonly nodes: number;
  readonly durationMs: number;
}

export function sizesOf({ faults, changes, clients, nodes, durationMs }: Plan): PlanSizes {
  const steps = clients.reduce((sum, own) => sum + own.steps.length, 0);
  return {
    faults: faults.length,
    changes: changes.length,
    clients: clients.length,
    steps,
    nodes,
    durationMs,
  };
}

/** Up to this number, each step has its own line. */
const STEPS_TOLD_MAX = 30;

export function tellPlan(plan: Plan): readonly string[] {
  return [
    ...(plan.title === "" ? [] : [plan.title]),
    ...clusterLines(plan),
    ...featureLines(plan),
    ...shapeLines(plan),
    ...section("faults", plan.faults.toSorted(byTime).map(faultCells)),
    ...section("changes, one after the other", plan.changes.map(changeCells)),
    ...(sizesOf(plan).steps <= STEPS_TOLD_MAX
      ? plan.clients.flatMap((client) => clientLines(plan, client))
      : columns([CLIENT_TITLES, ...plan.clients.map(clientCells)])),
  ];
}

function clusterLines({ nodes, racks, durationMs, downAtOnceMax, buckets, knobs }: Plan): string[] {
  const where = racks > 1 ? ` in ${counted(racks, "rack")}` : "";
  const length = formatDurationMs(durationMs);
  const flags = Object.entries(knobs).map(([name, value]) => `${name}=${value}`);
  return [
    `${counted(nodes, "node")}${where}, ${length}, at most ${downAtOnceMax} down at once`,
    `buckets ${buckets.map(({ name }) => name).join(", ")}`,
    ...(flags.length === 0 ? [] : [`knobs ${flags.join(" ")}`]),
  ];
}

function featureLines({
  features = [],
  parameters = {},
  olderNodes = [],
  olderProtocol,
}: Plan): string[] {
  const bounds = Object.entries(parameters).map(([name, value]) => `${name}=${value}`);
  return [
    ...(features.length === 0 ? [] : [`features ${features.map(({ name }) => name).join(", ")}`]),
    ...(bounds.length === 0 ? [] : [`bounds ${bounds.join(" ")}`]),
    ...olderNodes.map(
      (index) => `node ${index + 1} announces the peer protocol of the previous release`,
    ),
    ...(olderProtocol === undefined
      ? []
      : ["warning: olderProtocol is retired, and has no effect"]),
  ];
}

function shapeLines({
  nodesPerHost = 1,
  hasKey,
  distanceMs,
  faultyHost,
  cutOffHost,
  fullDisks,
  alwaysDown,
}: Plan): string[] {
  const lines = nodesPerHost > 1 ? [`${nodesPerHost} nodes on each host`] : [];
  if (distanceMs !== undefined) lines.push(`the nodes are ${distanceMs} ms apart`);
  if (hasKey === true) lines.push("with a cluster key");
  if (alwaysDown !== undefined)
    return [
      ...lines,
      `at the end, the hosts in the rack of node ${alwaysDown.node + 1} fail one after the other`,
    ];
  if (fullDisks !== undefined)
    return [
      ...lines,
      `at the end, disks fill with values of ${fullDisks.valueBytes} bytes; then: ${fullDisks.after}`,
    ];
  if (cutOffHost !== undefined)
    return [
      ...lines,
      `at the end, the host of node ${cutOffHost + 1} is cut off for longer than remove-dead-after`,
    ];
  if (faultyHost === undefined) return lines;
  const { node, drops, second } = faultyHost;
  const fault = drops.length === 0 ? "is dead" : `drops ${drops.join(", ")}`;
  return [...lines, `at the end, the host of ${node} ${fault}, and another node has a ${second}`];
}

/** In order of time. Triggered faults come last, in the order of the plan. */
function byTime(one: Fault, other: Fault): number {
  const [from, to] = [beganMsOf(one), beganMsOf(other)];
  return from === to ? 0 : from - to;
}

function beganMsOf({ when }: Fault): number {
  if ("atMs" in when) return when.atMs;
  return "everyMs" in when ? when.fromMs : Infinity;
}

function faultCells(fault: Fault): string[] {
  const { kind, forMs, nodes, offsetMs, driftPpm, isJournaled, calls, delayMs, paths } = fault;
  const { sync, error, drops } = fault;
  const bad = Object.entries(paths ?? {}).filter(([, value]) => value !== 0 && value !== undefined);
  const told = [
    kind,
    nodes.join(" "),
    forMs > 0 ? `for ${formatDurationMs(forMs)}` : "",
    offsetMs === undefined ? "" : `off by ${formatDurationMs(offsetMs)}`,
    driftPpm === undefined ? "" : `by ${driftPpm} ppm`,
    isJournaled === true ? "of a journaled disk" : "",
    calls === undefined ? "" : `after ${counted(calls, "call")}`,
    delayMs === undefined ? "" : `${formatDurationMs(delayMs)} each`,
    sync === undefined ? "" : `of ${sync}`,
    error === undefined ? "" : `with ${error}`,
    drops === undefined ? "" : `drops ${drops.join(", ")}`,
    ...bad.map(([name, value]) => `${name} ${value}`),
  ];
  return [whenText(fault), told.filter((part) => part !== "").join(" ")];
}

function whenText({ when }: Fault): string {
  if ("atMs" in when) return `at ${formatDurationMs(when.atMs)}`;
  if ("everyMs" in when)
    return `every ${formatDurationMs(when.everyMs)} from ${formatDurationMs(when.fromMs)}`;
  return `at the ${ordinal(when.nth)} ${when.on}`;
}

function changeCells({ kind, pauseMs, isAlongside }: Change): string[] {
  const pause = formatDurationMs(pauseMs);
  return [isAlongside ? `${pause} after it began` : `after ${pause}`, kind];
}

function clientLines(plan: Plan, { name, usesSessions, steps }: PlannedClient): string[] {
  return section(
    `client ${name}${usesSessions ? " with sessions" : ""}`,
    steps.map((step) => [`after ${formatDurationMs(step.afterMs)}`, stepText(plan, step)]),
  );
}

function stepText({ buckets }: Plan, step: Step): string {
  const { kind, bucket, key, node, level, timeoutMs, ttlMs, bytes, retries } = step;
  const { name = "" } = buckets[bucket % buckets.length] ?? {};
  const told = [
    `${kind} ${name}/${key} at ${node}`,
    level,
    step.startsSession ? "in a new session" : "",
    step.isInformed ? "with context" : "",
    step.isConditional ? "if there is none" : "",
    ttlMs > 0 ? `for ${formatDurationMs(ttlMs)}` : "",
    bytes > 0 ? `of ${bytes} bytes` : "",
    retries.length > 0 ? `and again at ${retries.map((retry) => retry.node).join(" ")}` : "",
    step.isRepeated ? "whatever the response" : "",
    `within ${formatDurationMs(timeoutMs)}`,
  ];
  return told.filter((part) => part !== "").join(" ");
}

const CLIENT_TITLES = ["clients", "puts", "deletes", "gets", "keys"];

function clientCells({ name, steps }: PlannedClient): string[] {
  const ofKind = (kind: Step["kind"]): string =>
    String(steps.filter((step) => step.kind === kind).length);
  const keys = new Set(steps.map(({ bucket, key }) => `${bucket}/${key}`));
  return [name, ofKind("put"), ofKind("delete"), ofKind("get"), String(keys.size)];
}

function section(title: string, rows: readonly (readonly string[])[]): string[] {
  return rows.length === 0 ? [] : [title, ...columns(rows).map((line) => `  ${line}`)];
}

/** Two spaces between; each column as wide as its longest cell. */
function columns(rows: readonly (readonly string[])[]): string[] {
  const widthOf = (at: number): number => Math.max(...rows.map((row) => row[at]?.length ?? 0));
  const widths = (rows[0] ?? []).map((_, at) => widthOf(at));
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at]!))
      .join("  ")
      .trimEnd(),
  );
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

function ordinal(nth: number): string {
  const isTeen = nth % 100 >= 11 && nth % 100 <= 13;
  const ending = isTeen ? undefined : (["th", "st", "nd", "rd"] as const)[nth % 10];
  return `${nth}${ending ?? "th"}`;
}
