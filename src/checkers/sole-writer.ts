/**
 * Checks the keys of clients that share them with nobody, and call one after another at `QUORUM` in a default bucket.
 *
 *   sole writer   while all writes of a key were acknowledged and at most one replica fails, no read shows siblings
 *
 * One case remains: a blind put drops a value that its coordinator has missed only if that value has an earlier
 * timestamp, so a clock that is behind can leave a sibling.
 */
import {
  type History,
  type Operation,
  type Version,
  type Violation,
  covers,
  isWrite,
  placeOf,
} from "./history.ts";
import { name } from "./versions.ts";

/** The clients whose names begin so are checked. */
export const SOLE_WRITER = "sole";

/** What happened to the cluster. */
export interface Circumstances {
  /** Did more than one node fail in that period? */
  wasWidespread(fromMs: number, untilMs: number): boolean;
}

export function checkSoleWriters(history: History, circumstances: Circumstances): Violation[] {
  return [...history.byKey().values()]
    .filter(([first]) => first!.client.startsWith(SOLE_WRITER))
    .flatMap((operations) => checkKey(operations, circumstances) ?? []);
}

/** Only the first siblings count, because later writes need not resolve them. */
function checkKey(
  operations: readonly Operation[],
  circumstances: Circumstances,
): Violation | undefined {
  const read = operations.find(({ outcome, versions }) => outcome === "ok" && versions.length > 1);
  if (read === undefined) return undefined;
  const writes = operations
    .slice(0, operations.indexOf(read))
    .filter((own) => isWrite(own) && own.outcome !== "fail");
  if (writes.some(({ outcome }) => outcome === "info")) return undefined;
  const isExcused = (stale: Operation, at: number): boolean =>
    circumstances.wasWidespread(stale.startMs, writes.at(-1)!.endMs) ||
    wasOutdated(stale, writes[at + 1]!);
  const staleVersions = read.versions.filter((version) => !mayBeOf(version, writes.at(-1)!));
  const unexcused = staleVersions.find(
    (version) => !writes.some((write, at) => mayBeOf(version, write) && isExcused(write, at)),
  );
  if (unexcused === undefined) return undefined;
  const shown = unexcused.value === undefined ? "a tombstone" : `"${unexcused.value}"`;
  const message = `${name(read)} shows ${shown} beside ${name(writes.at(-1)!)}`;
  return { invariant: "sole writer", message, key: placeOf(read) };
}

/** The tombstone of a second coordinator has a dot that no response has named. */
function mayBeOf({ value }: Version, write: Operation): boolean {
  return write.kind === "put" ? value === write.value : value === undefined;
}

function wasOutdated(stale: Operation, next: Operation): boolean {
  if (next.kind !== "put" || next.given !== undefined || covers(next.seen, stale.dot)) return false;
  return counterOf(stale.dot) >= counterOf(next.dot);
}

/** The counter of a dot is its coordinator's hybrid time. */
function counterOf(dot: string): number {
  return Number(dot.slice(dot.indexOf(".") + 1));
}
