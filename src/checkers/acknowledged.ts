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
 *   a hint for one that left   it goes to the replicas, and is dropped when a majority of them has it
 *   a change during an outage  an absent replica gets no handover, so only a majority of the new replicas has the write
 *   garbage-collected data     as decided by the amnesty
 */
import type { Amnesty } from "./amnesty.ts";
import {
  type History,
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
}

export interface AcknowledgedOptions {
  /** In order of time. */
  readonly looks: readonly Holdings[];
  readonly amnesty?: Amnesty;
  /** The times at which a disk was lost, wiped, corrupted or rolled back. */
  readonly lossesMs?: readonly number[];
  /** The periods in which nodes were leaving the layout. */
  readonly departures?: readonly Departure[];
  /** The times from which nodes were away for a whole layout change. */
  readonly outagesMs?: readonly number[];
}

export interface Departure {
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
      const broken = options.looks.find((look) => isBroken(write, place, look, options));
      return broken === undefined ? [] : [violationOf(write, place, broken)];
    });
  });
}

function isBroken(
  write: Operation,
  place: string,
  look: Holdings,
  options: AcknowledgedOptions,
): boolean {
  const { amnesty, lossesMs = [] } = options;
  if (look.atMs < write.endMs) return false;
  const counted = countedOf(write, look, options);
  const lost = lossesMs.filter((atMs) => atMs >= write.startMs && atMs <= look.atMs).length;
  if (holdersOf(write, place, look).length + look.downCount >= counted - lost) return false;
  return amnesty?.covers(place, write.dot, look.atMs) !== true;
}

function countedOf(
  { startMs, ok, primary, bucket }: Operation,
  { atMs }: Holdings,
  options: AcknowledgedOptions,
): number {
  const { departures = [], outagesMs = [] } = options;
  if (outagesMs.some((fromMs) => fromMs <= atMs)) return Math.min(ok, quorumOf(bucket));
  const isRerouted = departures.some(({ fromMs, untilMs }) => fromMs <= atMs && untilMs >= startMs);
  return isRerouted ? Math.max(primary, Math.min(ok, quorumOf(bucket))) : ok;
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
