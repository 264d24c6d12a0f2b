/**
 * Plans with fewer faults, changes, clients, steps, nodes, buckets, keys or settings. The remaining items keep their
 * position and, as far as it is known in advance, their time. Each function takes the plan and the items to keep, in
 * order.
 */
import type { Fault, Plan, Step } from "./plan.ts";

export function indexesOf(items: readonly unknown[]): readonly number[] {
  return items.map((_, index) => index);
}

/** Each kept item inherits the waits of the items removed before it. */
function kept<Wait extends string, Item extends Readonly<Record<Wait, number>>>(
  items: readonly Item[],
  wait: Wait,
  isKept: (index: number) => boolean,
): Item[] {
  let owedMs = 0;
  return items.flatMap((item, index) => {
    owedMs += item[wait];
    if (!isKept(index)) return [];
    const whole = { ...item, [wait]: owedMs };
    owedMs = 0;
    return [whole];
  });
}

export function withChanges(plan: Plan, indexes: readonly number[]): Plan {
  return { ...plan, changes: kept(plan.changes, "pauseMs", (index) => indexes.includes(index)) };
}

/** Where a step is. */
export interface StepPlace {
  readonly client: number;
  readonly step: number;
}

export function stepsOf({ clients }: Plan): readonly StepPlace[] {
  return clients.flatMap(({ steps }, client) => steps.map((_, step) => ({ client, step })));
}

/** Removes everything that would begin after the end of the run. */
export function withoutTheRest(plan: Plan): Plan {
  const { durationMs } = plan;
  const clients = plan.clients.map((client) => {
    let beginsMs = 0;
    const steps = client.steps.filter(({ afterMs }) => (beginsMs += afterMs) < durationMs);
    return { ...client, steps };
  });
  const isInTime = ({ when }: Fault): boolean =>
    "on" in when || ("atMs" in when ? when.atMs : when.fromMs) < durationMs;
  return { ...plan, clients, faults: plan.faults.filter(isInTime) };
}

export function withSteps(plan: Plan, places: readonly StepPlace[]): Plan {
  const own = new Set(places.map(({ client, step }) => `${client}/${step}`));
  const clients = plan.clients.map((planned, client) => ({
    ...planned,
    steps: kept(planned.steps, "afterMs", (step) => own.has(`${client}/${step}`)),
  }));
  return { ...plan, clients };
}

/** The default replication factor. A cluster with fewer nodes behaves differently. */
const NODES_USUAL = 3;

/** Tries the usual number of nodes first. Below it, removes one node at a time. */
export function fewerNodes(nodes: number): readonly number[] {
  const least = nodes > NODES_USUAL ? NODES_USUAL : Math.max(1, nodes - 1);
  return Array.from({ length: nodes - least }, (_, more) => least + more);
}

/** Steps of buckets that are left out use the first that is kept. */
export function withBuckets(plan: Plan, kept: readonly number[]): Plan {
  const buckets = kept.map((index) => plan.buckets[index]!);
  const bucketOf = (bucket: number): number =>
    Math.max(0, kept.indexOf(bucket % plan.buckets.length));
  return { ...mapSteps(plan, (step) => ({ ...step, bucket: bucketOf(step.bucket) })), buckets };
}

/** In the order of their first use. */
export function keysOf({ clients }: Plan): readonly string[] {
  return [...new Set(clients.flatMap(({ steps }) => steps.map(({ key }) => key)))];
}

export function renamed(plan: Plan, keys: readonly string[], name: string): Plan {
  const gone = new Set(keys);
  return mapSteps(plan, (step) => (gone.has(step.key) ? { ...step, key: name } : step));
}

function mapSteps(plan: Plan, change: (step: Step) => Step): Plan {
  const clients = plan.clients.map((client) => ({ ...client, steps: client.steps.map(change) }));
  return { ...plan, clients };
}
