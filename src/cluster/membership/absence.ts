/**
 * Decides whether this node may rejoin with its data (maximum downtime). A node that was down for longer than
 * `max-absence` while others ran may hold keys whose tombstones have been garbage-collected. A cluster that was stopped
 * as a whole restarts normally: only the time that other nodes ran without this one counts, by their own clocks. If no
 * other node responds, the node starts.
 *
 *   refuse     the default: the node does not start, and says why
 *   rebuild    the node starts as after data loss: it has a new incarnation, holds its partitions since now, and serves
 *              only after a comparison with a quorum of the other replicas. Its own records are either vouched for by
 *              them or quarantined
 *
 * This is the second line of defence. The first is that no tombstone is collected without the consent of every replica,
 * so this check only matters for partitions that a layout took from the node meanwhile. A clock that is off by an hour
 * is therefore harmless. If it is behind, the absence looks shorter and the first line holds. If it is ahead, at worst
 * a safe node is refused, with the reason.
 *
 * In a single-node cluster, no other node can have deleted anything.
 */
import { HutchError } from "../../base/errors.ts";
import type { LifeTimes } from "./formation.ts";

export interface Absence {
  /** Unix ms; 0 if unreadable; `undefined` if it was never recorded. */
  readonly lastAliveMs: number | undefined;
  readonly nowMs: number;
  /** The longest time that any other node has run since `lastAliveMs`; 0 if none responds. */
  readonly othersAliveMs: number;
  /** 0: as long as `gcDelayMs`. */
  readonly maxAbsenceMs: number;
  readonly gcDelayMs: number;
  readonly rejoin: "refuse" | "rebuild";
  /** The only member of its cluster. */
  readonly isAlone: boolean;
}

/** Returns true if the node has to rebuild before it serves. Throws `data-refused`. */
export function mustRebuild(absence: Absence): boolean {
  const { lastAliveMs, nowMs, othersAliveMs, rejoin, isAlone } = absence;
  if (isAlone || lastAliveMs === undefined) return false;
  const limitMs = limitOf(absence);
  if (!wasAwayLong(absence) || othersAliveMs <= limitMs) return false;
  if (rejoin === "rebuild") return true;
  const since =
    lastAliveMs === 0
      ? "when this node was last alive cannot be read"
      : `this node was last alive ${durationText(nowMs - lastAliveMs)} ago, unless its clock is wrong`;
  throw new HutchError(
    "data-refused",
    `Cannot start: ${since}, and more than ${durationText(limitMs)} (max-absence) is too ` +
      "long to come back with old data, " +
      "which may hold what has been deleted since; use --rejoin rebuild, which compares all " +
      "of it with the other nodes before it serves, " +
      `or an empty data directory and --replace with this node's name`,
    { data: { lastAliveMs, limitMs } },
  );
}

/** The other nodes have to be asked only if this is true. */
export function wasAwayLong(absence: Omit<Absence, "othersAliveMs">): boolean {
  const { lastAliveMs, nowMs, isAlone } = absence;
  return !isAlone && lastAliveMs !== undefined && nowMs - lastAliveMs > limitOf(absence);
}

/** The longest allowed absence. */
export function limitOf({
  maxAbsenceMs,
  gcDelayMs,
}: Pick<Absence, "maxAbsenceMs" | "gcDelayMs">): number {
  return maxAbsenceMs === 0 ? gcDelayMs : maxAbsenceMs;
}

/** How long another node has run after `sinceMs`, in its current process and the previous one. */
export function aliveSince(sinceMs: number, { beforeMs, startedMs, nowMs }: LifeTimes): number {
  return Math.max(0, beforeMs - sinceMs) + Math.max(0, nowMs - Math.max(startedMs, sinceMs));
}

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
] as const;

/** Formats a duration in its two largest units. */
function durationText(ms: number): string {
  const parts: string[] = [];
  let left = ms;
  for (const [name, unitMs] of UNITS) {
    const count = Math.floor(left / unitMs);
    left -= count * unitMs;
    if (count > 0 && parts.length < 2) parts.push(`${count} ${name}${count === 1 ? "" : "s"}`);
    else if (parts.length > 0) break;
  }
  return parts.length === 0 ? "0 seconds" : parts.join(" ");
}
