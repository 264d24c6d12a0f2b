/**
 * Decides how to restore one key, as a pure function of the cluster's state and the saved state.
 *
 * A saved state keeps its version vector, so the usual merge decides most cases: a restore is idempotent, a later write
 * or tombstone in the cluster wins, and a later backup wins over an earlier one. Three cases need more:
 *
 * - A key that was deleted, garbage-collected and written again between two backups has two unrelated vectors. The
 *   later backup supersedes the values that the earlier one brought (`staleEntries`).
 * - A tombstone in the cluster that is later than the saved value wins, although it has never seen that value.
 * - An absent key may have been deleted and garbage-collected. The plan says so (`mayBeCollected`), and the caller
 *   compares the time of the saved value with the floors of the bucket.
 *
 * The first case supersedes only restored or imported values. Those that clients wrote become siblings, or merge if
 * they are CRDTs. Nothing is superseded in a linked bucket.
 */
import { type Actor, parseActor } from "./actor.ts";
import { distinctValues, isDead } from "./distinct.ts";
import { shownValues } from "./fold.ts";
import { isManifest } from "./large-value.ts";
import { collapse, maxHlc, newestFirst } from "./lww.ts";
import type { Payload } from "./payload.ts";
import type { Dotted, Record } from "./record.ts";
import { entryOf, knowsAll, merge } from "./siblings.ts";
import { lacksTouch } from "./touch.ts";

/**
 * The actor of saved values that have no version, which are the large values in the first backup format. A restore
 * cannot tell whether a live value has replaced them, so they never become its siblings.
 */
export const UNVERSIONED: Actor = parseActor("0".repeat(24));

/**
 * `undelete` also brings back deleted keys, and `overwrite` also replaces live values. `exact` also deletes a key whose
 * saved state is dead, however old that state is.
 */
export type RestoreMode = "merge" | "undelete" | "overwrite" | "exact";

export type RestoreOutcome =
  /** The key was absent or older, and has the saved value now. */
  | "restored"
  /** The saved value is a sibling of a concurrent value in the cluster. */
  | "siblings"
  /** The saved value has replaced a live one. */
  | "overwritten"
  /** A tombstone of the backup has deleted an older value, or in the mode `exact` any value. */
  | "removed"
  | "unchanged"
  /** The cluster has a later value, which stays. */
  | "newer"
  /** The cluster has a later tombstone, which stays. */
  | "deleted"
  /** The key is absent, and its tombstone may have been garbage-collected. */
  | "maybeDeleted"
  /** The backup has no live value of the key. */
  | "expired";

export interface RestoreSetting {
  readonly mode: RestoreMode;
  readonly nowMs: number;
  /** The start of the backup; 0 where values of other clusters must not be superseded. */
  readonly savedFromHlc: number;
  /** The Unix time at which the backup began. A saved value with a later expiry was live then. */
  readonly savedFromMs?: number | undefined;
  /** A strong bucket orders the writes of a key itself, so only their times are compared. */
  readonly conflicts: "siblings" | "lww" | "strong";
  /** Whether a client of this bucket has made the last write of the actor, and no restore or import. */
  readonly isOwnWrite: (actor: Actor, counter: number) => boolean;
}

export interface RestorePlan {
  readonly outcome: RestoreOutcome;
  /** The state to store with its versions; `rewrite` for the saved values as new writes; absent for no change. */
  readonly write?: Record | "rewrite";
  /** The state to rewrite in place of the saved one. An empty state deletes the key. */
  readonly wanted?: Record;
  /** Nothing in the cluster proves that the key has not been deleted since the backup. */
  readonly mayBeCollected?: boolean;
}

/** Reduces a state to the siblings that a bucket keeps. */
const KEPT_SIBLINGS = {
  siblings: (record: Record): Record => record,
  lww: collapse,
  strong: newestSiblingOf,
} as const;

export function planRestore(held: Record, saved: Record, setting: RestoreSetting): RestorePlan {
  const kept = KEPT_SIBLINGS[setting.conflicts];
  return planKept(kept(held), kept(saved), setting);
}

function planKept(held: Record, saved: Record, setting: RestoreSetting): RestorePlan {
  const { mode, nowMs } = setting;
  const rewrite = { write: "rewrite", wanted: saved } as const;
  if (mode === "exact") return planExact(held, withRenewals(saved, held, setting), setting);
  if (mode === "overwrite") {
    if (!isLive(saved, nowMs)) return { outcome: "expired" };
    if (hasSameSiblings(held, saved, nowMs)) return { outcome: "unchanged" };
    return { outcome: isLive(held, nowMs) ? "overwritten" : "restored", ...rewrite };
  }
  const plan = planMerge(held, saved, setting);
  if (mode === "merge") return plan;
  if (plan.outcome === "deleted") return { outcome: "restored", ...rewrite };
  return isLive(held, nowMs) ? plan : { ...plan, mayBeCollected: false };
}

/** Invariant: afterwards a client sees the saved values and nothing else, and a second plan assigns no version. */
function planExact(held: Record, saved: Record, { nowMs, conflicts }: RestoreSetting): RestorePlan {
  const isHeldLive = isLive(held, nowMs);
  // An interrupted restore may have reached fewer replicas than a quorum.
  const again = conflicts === "strong" || knowsAll(saved, held) ? {} : { write: held };
  const isEqual = hasSameSiblings(held, saved, nowMs);
  if (isEqual && !isHeldLive) return { outcome: "expired", ...again };
  if (isEqual) return { outcome: "unchanged", ...again };
  if (!isLive(saved, nowMs)) return { outcome: "removed", write: "rewrite", wanted: [] };
  return { outcome: isHeldLive ? "overwritten" : "restored", write: "rewrite", wanted: saved };
}

/**
 * Gives each saved value the later expiry of an equal live one, so that a rollback ends no session that was renewed. An
 * expiry that was shortened or removed returns, unless that would delete the value.
 */
function withRenewals(saved: Record, held: Record, setting: RestoreSetting): Record {
  const { nowMs, savedFromMs = nowMs } = setting;
  // A saved sibling with the same content is no renewal.
  if (hasSameSiblings(held, saved, nowMs)) return saved;
  let renewed = saved;
  for (const value of shownValues(saved)) {
    const { isTombstone, expiresAtMs, hlc } = value.payload;
    if (isTombstone || expiresAtMs === 0) continue;
    const now = liveValues(held, nowMs).find((other) => hasSameContent(value, other))?.payload;
    if (now === undefined) continue;
    // A touch keeps the timestamp and revives nothing, so a touched value has been live throughout.
    const wasLive = expiresAtMs > savedFromMs || now.hlc === hlc;
    if (wasLive && (now.expiresAtMs > expiresAtMs || expiresAtMs <= nowMs))
      renewed = withExpiry(renewed, value.payload, now.expiresAtMs);
  }
  return renewed;
}

/** A CRDT expires with its longest-lived piece. After a touch that is a memo, so no part need have the shown expiry. */
function withExpiry(record: Record, shown: Payload, expiresAtMs: number): Record {
  const isShown = (payload: Payload): boolean =>
    shown.isMerged ? payload.piece === "part" : payload === shown;
  return record.map((entry) => ({
    ...entry,
    values: entry.values.map(({ counter, payload }) => ({
      counter,
      payload: isShown(payload) ? { ...payload, expiresAtMs } : payload,
    })),
  }));
}

/** Also compares the place of a delete or an expired value among live ones, which decides what Redis clients see. */
function hasSameSiblings(a: Record, b: Record, nowMs: number): boolean {
  const stateOf = ({ payload }: Dotted): string => {
    if (!isDead(payload, nowMs)) return "live";
    return payload.expiresAtMs === 0 ? "deleted" : "expired";
  };
  const orderOf = (record: Record): string =>
    distinctValues(shownValues(record), nowMs).map(stateOf).join();
  return looksSame(a, b, nowMs) && (!isLive(a, nowMs) || orderOf(a) === orderOf(b));
}

/** The outcome of an import, which merges the two states without the further rules of a restore. */
export function mergeOutcome(
  held: Record,
  saved: Record,
  { nowMs, conflicts }: Pick<RestoreSetting, "nowMs" | "conflicts">,
): RestoreOutcome {
  const isSavedLive = isLive(saved, nowMs);
  if (held.length === 0) return isSavedLive ? "restored" : "expired";
  const joined = conflicts === "lww" ? collapse(merge(held, saved)) : merge(held, saved);
  if (!isLive(joined, nowMs)) {
    if (isSavedLive) return "deleted";
    return isLive(held, nowMs) ? "removed" : "expired";
  }
  if (!isSavedLive) return "newer";
  if (looksSame(held, joined, nowMs)) return looksSame(held, saved, nowMs) ? "unchanged" : "newer";
  const isBeside = liveValues(joined, nowMs).length > liveValues(saved, nowMs).length;
  return isBeside ? "siblings" : "restored";
}

function planMerge(held: Record, saved: Record, setting: RestoreSetting): RestorePlan {
  const { nowMs, conflicts } = setting;
  const isStrong = conflicts === "strong";
  const [isHeldLive, isSavedLive] = [isLive(held, nowMs), isLive(saved, nowMs)];
  const isLater = maxHlc(held) >= maxHlc(saved);
  // An earlier backup has restored the same value, before a touch extended its life.
  if (isSavedLive && lacksTouch(held, saved, isStrong))
    return { outcome: "restored", write: isStrong ? saved : join(held, saved, setting) };
  if (isStrong ? isLater : knowsAll(held, saved)) {
    if (!isHeldLive) return { outcome: isSavedLive ? "deleted" : "expired" };
    if (!looksSame(held, saved, nowMs)) return { outcome: "newer" };
    // An interrupted restore may have reached fewer replicas than a quorum.
    return { outcome: "unchanged", ...(!isStrong && { write: held }) };
  }
  if (!isHeldLive && isSavedLive && isLater) return { outcome: "deleted" };
  const joined = isStrong ? saved : join(held, saved, setting);
  if (!isSavedLive) {
    if (!isHeldLive) return { outcome: "expired", write: joined };
    // Beside a concurrent value the tombstone would only make a conflict.
    return isLive(joined, nowMs) ? { outcome: "newer" } : { outcome: "removed", write: joined };
  }
  const [after, wanted] = [liveValues(joined, nowMs), liveValues(saved, nowMs)];
  const isBeside = after.length > wanted.length;
  const hasLost = isHeldLive && isLater && looksSame(held, joined, nowMs);
  if (hasLost || (isBeside && entryOf(saved, UNVERSIONED) !== undefined))
    return { outcome: "newer" };
  // The timestamp of a slow command is older than its dot.
  const savedHlc = newestFirst(saved).reduce(
    (max, { counter }) => Math.max(max, counter),
    maxHlc(saved),
  );
  // An old tombstone proves nothing: an earlier backup may have brought it after the key was collected.
  const isUnbroken =
    isHeldLive && (isStrong || held.some(({ counterMax }) => counterMax <= savedHlc));
  return {
    outcome: isBeside ? "siblings" : "restored",
    write: joined,
    mayBeCollected: !isUnbroken,
  };
}

function join(held: Record, saved: Record, setting: RestoreSetting): Record {
  const joined = merge(merge(held, saved), staleEntries(held, saved, setting));
  return setting.conflicts === "lww" ? collapse(joined) : joined;
}

/**
 * The vector that supersedes the entries which an earlier backup restored and this backup no longer has. These are
 * values of other clusters, and tombstones, that are older than the backup and than its value. A restored large value
 * has its own version (`rewritten-state.ts`), and is recognised by its timestamp.
 */
function staleEntries(held: Record, saved: Record, setting: RestoreSetting): Record {
  const { nowMs, savedFromHlc, isOwnWrite } = setting;
  const beforeHlc = Math.min(savedFromHlc, maxHlc(saved));
  const savedTimes = new Set(newestFirst(saved).map(({ payload }) => payload.hlc));
  const isHeldLive = isLive(held, nowMs);
  return held
    .filter(({ actor }) => entryOf(saved, actor) === undefined)
    .filter(({ actor, counterMax }) => !(isHeldLive && isOwnWrite(actor, counterMax)))
    .filter(({ values }) =>
      values.every(({ payload }) => payload.hlc < beforeHlc && !savedTimes.has(payload.hlc)),
    )
    .map((entry) => ({ ...entry, values: [] }));
}

/** The values that a GET shows, the newest first. */
export function liveValues(record: Record, nowMs: number): readonly Dotted[] {
  const live = shownValues(record).filter(({ payload }) => !isDead(payload, nowMs));
  return distinctValues(live, nowMs);
}

/**
 * Reduces siblings to the newest, for a bucket that has one value for each key. That may be a delete or an expired
 * value: it has hidden the older ones from Redis clients, and they must not return. A CRDT counts as one sibling.
 */
export function newestSiblingOf(record: Record): Record {
  const [newest, older] = shownValues(record);
  if (newest === undefined || older === undefined) return record;
  return record.map((entry) => ({
    ...entry,
    values: entry.values.filter(({ counter, payload }) =>
      newest.payload.isMerged === true
        ? payload.piece !== undefined
        : entry.actor === newest.actor && counter === newest.counter,
    ),
  }));
}

export function isLive(record: Record, nowMs: number): boolean {
  return shownValues(record).some(({ payload }) => !isDead(payload, nowMs));
}

/** Whether a client sees the same values with the same expiry. */
function looksSame(a: Record, b: Record, nowMs: number): boolean {
  const [left, right] = [liveValues(a, nowMs), liveValues(b, nowMs)];
  const isSame = (x: Dotted, y: Dotted): boolean =>
    x.payload.expiresAtMs === y.payload.expiresAtMs && hasSameContent(x, y);
  return left.length === right.length && left.every((value, i) => isSame(value, right[i]!));
}

/** Ignores the expiries. Large values are equal by time or by digest. */
function hasSameContent(x: Dotted, y: Dotted): boolean {
  if (x.payload.isMerged !== y.payload.isMerged) return false;
  if (isManifest(x.payload) && isManifest(y.payload) && x.payload.hlc === y.payload.hlc)
    return true;
  return distinctValues([x, y], 0).length === 1;
}
