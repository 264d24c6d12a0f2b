/**
 * Checks durability (S1): from its response on, a write is on as many disks as the response has counted.
 *
 * `X-Acks: ok=3` says that three nodes have the write on disk, as a replica or as a hint. That number never falls
 * through a restart, a hinted handoff or rebalancing, only by the number of lost disks. So the disks are inspected
 * during a run, above all right after a node restarts. At the end, repair has hidden any violation.
 *
 * A disk has a write if it covers its dot, because a version that replaced the write there replaces it everywhere.
 * These cases are not violations:
 *
 *   a node that is down        its disk cannot be inspected, and is assumed to have everything
 *   garbage-collected data     as decided by the amnesty
 *   fewer nodes than copies    after a reverted join, the cluster may be smaller than the number
 *
 * Four more cases lower the number for a write, but only until all its replicas have it again:
 *
 *   a lost disk                if that disk had the write
 *   a hint for one that left   it goes to the replicas, and is dropped when a majority of them has it
 *   a hint for a full replica  the same once it is old, if its value is dead or the layout changes (hint delivery)
 *   a member is passed over    it gets no handover, so only a majority of the new replicas has a key that moves
 */
import type { Amnesty } from "./amnesty.ts";
import {
  type History,
  NOTHING_SEEN,
  type Operation,
  type Seen,
  type Violation,
  covers,
  isWrite,
  quorumOf,
} from "./history.ts";

/** The contents of a cluster's disks at one moment. */
export interface Holdings {
  readonly atMs: number;
  /** The versions on each running node, by node name and key. */
  readonly known: ReadonlyMap<string, ReadonlyMap<string, Seen>>;
  /** Nodes of the cluster that could not be asked. */
  readonly downCount: number;
  /** The replicas of the write's key. It is `undefined` unless all nodes serve in one layout, with intact disks. */
  readonly replicasOf?: ((write: Operation) => readonly string[]) | undefined;
  /** Does the write's key move? It is `undefined` unless a layout change has passed over a member. */
  readonly movesBesideAbsent?: ((write: Operation) => boolean) | undefined;
  /** Has a replica of the write's key had a full disk since the last look? It is `undefined` if no node has. */
  readonly hasFullReplica?: ((write: Operation) => boolean) | undefined;
  readonly isChanging?: boolean;
}

export interface AcknowledgedOptions {
  /** In order of time. */
  readonly looks: readonly Holdings[];
  readonly amnesty?: Amnesty;
  readonly losses?: readonly LostCopies[];
  /** The periods in which nodes were leaving the layout. */
  readonly departures?: readonly Period[];
  readonly hintTtlMs?: number;
}

/** A disk that was lost, wiped, corrupted or rolled back. */
export interface LostCopies {
  readonly atMs: number;
  /** The latest time at which the loss can show. A cache may hide a corrupt table for a while. */
  readonly untilMs: number;
  /** The versions of each key on that disk; `undefined` if they are unknown. */
  readonly held: ReadonlyMap<string, Seen> | undefined;
}

export interface Period {
  readonly fromMs: number;
  /** `Infinity` while it has not ended. */
  readonly untilMs: number;
}

/** For each write that ever has too few replicas, reports the first snapshot that shows it. */
export function checkAcknowledged(history: History, options: AcknowledgedOptions): Violation[] {
  return [...history.byKey()].flatMap(([place, operations]) => {
    const writes = operations.filter(isWrite);
    const answered = writes.filter(({ outcome, dot }) => outcome === "ok" && dot !== "");
    return answered.flatMap((write) => {
      const broken = firstBroken(write, place, options);
      return broken === undefined ? [] : [violationOf(write, place, broken)];
    });
  });
}

function firstBroken(
  write: Operation,
  place: string,
  options: AcknowledgedOptions,
): Holdings | undefined {
  // Only the events since this time can have cost the write a copy.
  let sinceMs = write.startMs;
  let isPassedOver = false;
  let isBypassed = false;
  let fewestNodes = Infinity;
  for (const look of options.looks) {
    if (look.atMs < write.startMs) continue;
    isPassedOver ||= look.movesBesideAbsent?.(write) === true;
    if (look.atMs < write.endMs) continue;
    isBypassed ||= mayBypass(write, look, options);
    const holders = holdersOf(write, place, look);
    if (look.replicasOf?.(write).every((name) => holders.includes(name)) === true) {
      sinceMs = look.atMs;
      isPassedOver = isBypassed = false;
    }
    const count = holders.length + look.downCount;
    fewestNodes = Math.min(fewestNodes, Math.max(1, look.known.size + look.downCount));
    if (count >= Math.min(write.ok, fewestNodes)) continue;
    const period = { fromMs: sinceMs, untilMs: look.atMs };
    const isRerouted = isBypassed || options.departures?.some((own) => overlap(own, period));
    const counted = isPassedOver ? majorityOf(write) : countedOf(write, isRerouted === true);
    if (count >= counted - lostCountOf(write, place, period, options)) continue;
    if (options.amnesty?.covers(place, write.dot, look.atMs) !== true) return look;
  }
  return undefined;
}

const majorityOf = ({ ok, bucket }: Operation): number => Math.min(ok, quorumOf(bucket));

const overlap = (a: Period, b: Period): boolean => a.fromMs <= b.untilMs && b.fromMs <= a.untilMs;

function mayBypass(write: Operation, look: Holdings, options: AcknowledgedOptions): boolean {
  const ageMs = look.atMs - write.startMs;
  const isDead = write.kind === "delete" || (write.ttlMs > 0 && ageMs >= write.ttlMs);
  const isOld = ageMs > (options.hintTtlMs ?? Infinity);
  return isOld && (isDead || look.isChanging === true) && look.hasFullReplica?.(write) === true;
}

function countedOf(write: Operation, isRerouted: boolean): number {
  return isRerouted ? Math.max(write.primary, majorityOf(write)) : write.ok;
}

function lostCountOf(
  { dot, startMs }: Operation,
  place: string,
  period: Period,
  { losses = [] }: AcknowledgedOptions,
): number {
  return losses.filter(
    ({ atMs, untilMs, held }) =>
      atMs >= startMs &&
      overlap({ fromMs: atMs, untilMs }, period) &&
      (held === undefined || covers(held.get(place) ?? NOTHING_SEEN, dot)),
  ).length;
}

/** @param place the write's key, precomputed because this runs for every write and every snapshot */
function holdersOf({ dot }: Operation, place: string, { known }: Holdings): string[] {
  const holders: string[] = [];
  for (const [name, places] of known) {
    const seen = places.get(place);
    if (seen !== undefined && covers(seen, dot)) holders.push(name);
  }
  return holders;
}

function violationOf(write: Operation, place: string, look: Holdings): Violation {
  const { id, client, kind, level, ok, endMs } = write;
  const holders = holdersOf(write, place, look).join(" and ") || "nobody";
  const down = look.downCount === 0 ? "" : `, with ${look.downCount} down`;
  return {
    invariant: "S1",
    message:
      `#${id} ${client} ${kind} ${level} was acknowledged by ${ok} at ${endMs.toFixed(0)}; at ` +
      `${look.atMs.toFixed(0)} ${holders} had it${down}`,
    key: place,
  };
}
