/**
 * A last part of a run with `remove-dead-after`: hosts are cut off from their peers, but not from their clients or from
 * each other, until the others have removed them or are overdue.
 *
 * Invariant: every acknowledged write can be read afterwards. Only a removed host may take with it the writes that it
 * has admitted in the seconds of its lease (write lease).
 */
import type { Violation } from "../checkers/history.ts";
import { LEASE_MS } from "../cluster/membership/layout/write-lease.ts";
import type { SimCluster } from "./cluster.ts";

const WRITE_EVERY_MS = 500;
/** The time in which the others notice the outage and vote. */
const OVERDUE_MS = 15_000;
const AFTER_REMOVAL_MS = 3000;
/** A paused or slow process may admit a write somewhat later than it was sent. */
const LEASE_MARGIN_MS = 100;
const LEVELS = ["ONE", "QUORUM"] as const;

interface Acknowledged {
  readonly path: string;
  readonly node: number;
  /** Since the host was cut off. */
  readonly sentMs: number;
}

/**
 * @param nodes one node of each host
 * @param beforeWrite may strike a further fault, at this time since the hosts were cut off
 */
export function checkCutOffHost(
  cluster: SimCluster,
  nodes: readonly number[],
  beforeWrite?: (sinceMs: number, host: readonly number[]) => void,
): Violation[] {
  const { present, world } = cluster;
  const host = nodes.flatMap((node) => cluster.onHostOf(present[node % present.length]!));
  const other = present.find((index) => !host.includes(index));
  if (other === undefined) return [];
  const { id } = cluster.clusterOf(host[0]!).local;
  const isRemoved = (): boolean => cluster.clusterOf(other).layouts.isRemoved(id);
  const acknowledged: Acknowledged[] = [];
  const writes: Promise<void>[] = [];
  const write = async (index: number, level: string, sentMs: number): Promise<void> => {
    const path = `/v1/kv/parted/${index}-${level}-${sentMs}`;
    const init = { method: "PUT", body: "x", headers: { "X-Consistency": level } };
    const heard = await cluster.send(index, path, init);
    if (typeof heard !== "string" && heard.status === 204)
      acknowledged.push({ path, node: index, sentMs });
  };
  const heal = cluster.cutOff(host);
  let endMs = cluster.config.removeDeadAfterMs + OVERDUE_MS;
  for (let ms = 0; ms < endMs; ms += WRITE_EVERY_MS) {
    beforeWrite?.(ms, host);
    for (const index of [other, ...host])
      for (const level of LEVELS) writes.push(write(index, level, ms));
    world.run(WRITE_EVERY_MS);
    if (isRemoved()) endMs = Math.min(endMs, ms + AFTER_REMOVAL_MS);
  }
  world.runUntil(Promise.all(writes));
  const wasRemoved = isRemoved();
  if (wasRemoved) for (const index of host) cluster.goes(index);
  heal();
  cluster.quiesce();
  const isAtRisk = (one: Acknowledged): boolean =>
    wasRemoved && host.includes(one.node) && one.sentMs <= LEASE_MS + LEASE_MARGIN_MS;
  const headers = { "X-Consistency": "ALL" };
  const lost = acknowledged.filter(
    (one) => !isAtRisk(one) && cluster.request(other, one.path, { headers }).status !== 200,
  );
  return lost.slice(0, 1).map(({ node: index, sentMs }) => ({
    invariant: "automatic removal",
    message:
      `${lost.length} writes are lost, the first acknowledged by ` +
      `${cluster.names[index]} ${sentMs} ms into the partition`,
    key: "",
  }));
}
