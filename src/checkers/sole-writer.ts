/**
 * Checks the keys of clients that share them with nobody, and call one after another at `QUORUM` in a default bucket.
 *
 *   sole writer   while all writes of a key were acknowledged and at most one replica fails, no read shows siblings
 *
 * One case remains (docs/limitations.md#what-a-failure-can-do): a blind put at a steady first replica reads no quorum,
 * so it leaves a value that another node has coordinated, and that has not arrived yet.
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
  /** Was the coordinator of that write the first replica of its key, with no start or pause shortly before? */
  wasSteadyFirst(write: Operation): boolean;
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
    wasMissed(stale, writes[at + 1]!, circumstances);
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

function wasMissed(stale: Operation, next: Operation, circumstances: Circumstances): boolean {
  if (next.kind !== "put" || next.given !== undefined || covers(next.seen, stale.dot)) return false;
  return coordinatorOf(stale) !== coordinatorOf(next) && circumstances.wasSteadyFirst(next);
}

const NODE_ID_DIGITS = 16;

/** The id of the node that has assigned the dot of an acknowledged write. */
export function coordinatorOf({ dot }: Operation): string {
  return dot.slice(0, NODE_ID_DIGITS);
}
