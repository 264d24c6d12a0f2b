/**
 * Checks the ordering guarantees between responses: sessions and quorum reads.
 *
 *   session      every read covers what the session has read of the key (monotonic reads) and the dots that it has
 *                written (read your writes); in lww: that, or a later timestamp
 *   quorum       a version that a quorum of *replicas* has returned or acknowledged is covered by every later quorum of
 *                replicas; a value that such a quorum has deleted is never returned by one again, even after the
 *                tombstone is garbage-collected
 *   writes       a key ends with the writes of a session in order (monotonic writes), and with all that the session had
 *                read of the key before it wrote (writes follow reads). In between, an isolated coordinator proceeds
 *                without the session's versions, and reads may show the later write alone for a while; reads of the
 *                session itself may not. In lww the greatest timestamp stays, whatever its writer has seen
 *
 * "Later" means real time: an operation starts after the other has ended. The quorum rule applies if at least
 * floor(n/2)+1 replies of each response came from serving replicas (`primary` in `X-Replies` and `X-Acks`), and none of
 * the earlier read's came from a fallback node, which overlaps with no quorum. In a strict bucket that always holds.
 */
import {
  type History,
  type Operation,
  type Seen,
  type Violation,
  covers,
  isWrite,
  placeOf,
  quorumOf,
} from "./history.ts";
import type { Amnesty } from "./amnesty.ts";
import { name, replacedBy } from "./versions.ts";

export function checkSessions(history: History, amnesty?: Amnesty): Violation[] {
  const answered = history.operations.filter(
    ({ session, outcome }) => session !== "" && outcome === "ok",
  );
  const sessions = Map.groupBy(answered, ({ session }) => session);
  return [...sessions.values()].flatMap((operations) => checkSession(operations, amnesty));
}

/** One session has one operation at a time, so the order of its operations is that of the history. */
function checkSession(operations: readonly Operation[], amnesty?: Amnesty): Violation[] {
  const violations: Violation[] = [];
  const written = new Map<string, Operation[]>();
  const read = new Map<string, Operation>();
  for (const operation of operations) {
    const key = placeOf(operation);
    if (isWrite(operation)) {
      written.set(key, [...(written.get(key) ?? []), operation]);
      continue;
    }
    for (const write of written.get(key) ?? [])
      if (!knowsDot(operation, write.dot, amnesty) && !hasWon(operation, write))
        violations.push({
          invariant: "session",
          message: `${name(operation)} does not cover its own ${name(write)}`,
          key,
        });
    const before = read.get(key);
    if (
      before !== undefined &&
      !knowsAll(operation, before.seen, amnesty) &&
      !hasWon(operation, before)
    )
      violations.push({
        invariant: "session",
        message: `${name(operation)} goes back behind ${name(before)} of its session`,
        key,
      });
    read.set(key, operation);
  }
  return violations;
}

/**
 * Under last write wins, a write with a greater timestamp hides another without covering it, so the session's version
 * stays lost.
 */
function hasWon(read: Operation, before: Operation): boolean {
  return read.bucket.conflicts === "lww" && read.seen.hlc >= before.seen.hlc && read.seen.hlc > 0;
}

/** Does the response cover the dot, or may the dot legitimately be lost? */
export function knowsDot(read: Operation, dot: string, amnesty: Amnesty | undefined): boolean {
  if (covers(read.seen, dot)) return true;
  return amnesty?.covers(placeOf(read), dot, read.endMs) ?? false;
}

/** Does the response cover all of `before`, apart from dots that may legitimately be lost? */
export function knowsAll(read: Operation, before: Seen, amnesty: Amnesty | undefined): boolean {
  for (const [actor, counter] of before.vector)
    if (!knowsDot(read, `${actor}.${counter}`, amnesty)) return false;
  for (const dot of before.dots) if (!knowsDot(read, dot, amnesty)) return false;
  return true;
}

/** Does the read cover all versions that the earlier response reported? */
function knowsOf(read: Operation, before: Operation, amnesty: Amnesty | undefined): boolean {
  return isWrite(before)
    ? knowsDot(read, before.dot, amnesty)
    : knowsAll(read, before.seen, amnesty);
}

/** @param finals reads at ALL of every key, after everything has healed */
export function checkSessionWrites(
  history: History,
  finals: readonly Operation[],
  amnesty?: Amnesty,
): Violation[] {
  const byKey = history.byKey();
  return finals
    .filter(({ outcome, bucket }) => outcome === "ok" && bucket.conflicts !== "lww")
    .flatMap((final) => checkFinal(final, byKey.get(placeOf(final)) ?? [], amnesty));
}

function checkFinal(
  final: Operation,
  operations: readonly Operation[],
  amnesty: Amnesty | undefined,
): Violation[] {
  const violations: Violation[] = [];
  const sessions = new Map<string, Operation[]>();
  for (const operation of operations) {
    const { session, outcome } = operation;
    if (session === "" || outcome !== "ok") continue;
    const earlier = sessions.get(session) ?? [];
    sessions.set(session, earlier);
    if (isWrite(operation) && covers(final.seen, operation.dot))
      for (const before of earlier)
        if (!knowsOf(final, before, amnesty))
          violations.push({
            invariant: isWrite(before) ? "monotonic writes" : "writes follow reads",
            message: `${name(final)} knows of ${name(operation)} and not of ${name(before)} before it in its session`,
            key: placeOf(final),
          });
    earlier.push(operation);
  }
  return violations;
}

export function checkQuorumReads(history: History, amnesty?: Amnesty): Violation[] {
  return [...history.byKey()].flatMap(([key, operations]) => checkKey(key, operations, amnesty));
}

function checkKey(
  key: string,
  operations: readonly Operation[],
  amnesty: Amnesty | undefined,
): Violation[] {
  const earlier = operations.filter(isSettled).toSorted((a, b) => a.endMs - b.endMs);
  const later = operations.filter(isQuorumRead);
  const violations: Violation[] = [];
  const known: Operation[] = [];
  let ended = 0;
  for (const read of later) {
    while (ended < earlier.length && earlier[ended]!.endMs < read.startMs)
      known.push(earlier[ended++]!);
    for (const before of known) {
      if (amnesty?.breaksQuorums(before.startMs, read.endMs) === true) continue;
      if (!knowsOf(read, before, amnesty))
        violations.push({
          invariant: isWrite(before) ? "quorum read" : "no step back",
          message: `${name(read)} at a quorum misses a version that ${name(before)} returned before`,
          key,
        });
      if (before.kind === "delete" && read.versions.some(({ dot }) => isResurrected(before, dot)))
        violations.push({
          invariant: "no resurrection",
          message: `${name(read)} at a quorum shows what ${name(before)} has deleted`,
          key,
        });
    }
  }
  return violations;
}

/** Does a quorum of replicas hold the versions that this response reported? */
function isSettled(operation: Operation): boolean {
  if (operation.outcome !== "ok" || operation.primary < quorumOf(operation.bucket)) return false;
  if (isWrite(operation)) return true;
  // A read at ONE returns one replica's state, even if it contacted others for its session.
  return !asksOne(operation) && operation.primary === operation.ok && !operation.isRepairIncomplete;
}

function asksOne({ level }: Operation): boolean {
  return level === "ONE" || /\br=1\b/.test(level);
}

function isQuorumRead(operation: Operation): boolean {
  return (
    operation.kind === "get" &&
    operation.outcome === "ok" &&
    operation.primary >= quorumOf(operation.bucket)
  );
}

const isResurrected = (deletion: Operation, dot: string): boolean =>
  dot !== deletion.dot && covers(replacedBy(deletion), dot);
