/**
 * Chooses a backup from a catalogue. It reads and prints nothing.
 *
 *   the backups that had ended by the time -> those with the buckets -> those of one cluster -> the latest state
 */

import { HutchError } from "../../base/errors.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { type Backup, isSameSelection, spanOf } from "../format/manifest.ts";
import { type Catalogue, UNDATED, timeOfName } from "./catalogue.ts";
import type { Chain } from "./chain.ts";

export interface Wanted {
  /** `Infinity` for the newest. */
  readonly atMs: number;
  /** Empty for all. */
  readonly buckets: readonly string[];
  /** The cluster that gets the keys, if any. */
  readonly clusterId?: string;
  /** The restore replaces live values, so an older state than necessary loses writes. */
  readonly isReplacing?: boolean;
}

/** A full backup, with the span of its last state by the wanted time: a recovery point, or else its own scan. */
export interface Candidate extends Backup {
  readonly name: string;
  readonly chain: Chain | undefined;
  readonly isPoint: boolean;
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface Choice {
  readonly chosen: Candidate;
  /** The last backup of another cluster with the same buckets. */
  readonly foreign: Candidate | undefined;
  readonly notes: readonly string[];
}

/**
 * Returns `undefined` without any finished backup.
 *
 * @throws HutchError `no-such-snapshot` if all are later, `usage` if the choice is ambiguous, and the fault of a backup
 * that may be the wanted one
 */
export function choose(catalogue: Catalogue, shown: string, wanted: Wanted): Choice | undefined {
  const { atMs } = wanted;
  const all = candidatesOf(catalogue, atMs);
  const hasEnded = ({ untilMs }: Candidate): boolean => untilMs <= atMs;
  if (all[0]?.name === UNDATED && hasEnded(all[0]))
    return { chosen: all[0], foreign: undefined, notes: [] };
  const suitable = withBuckets(all, shown, wanted.buckets);
  const ended = suitable.filter(hasEnded);
  const own = ended.filter(({ manifest }) => manifest.clusterId === wanted.clusterId);
  const newest = own[0] ?? ended[0];
  const passed = catalogue.filter(
    ({ name }) => name === UNDATED || (name > (newest?.name ?? "") && timeOfName(name) <= atMs),
  );
  for (const { fault } of passed) if (fault !== undefined) throw fault;
  if (newest === undefined) {
    if (suitable.length === 0) return undefined;
    throw noneBy(shown, atMs, suitable.at(-1)!);
  }
  if (own.length === 0 && wanted.clusterId !== undefined)
    expectOneSource(candidatesOf(catalogue, Infinity), newest, suitable);
  const chosen = latestOf(
    ended.filter((one) => isSameCluster(one, newest)),
    atMs,
  );
  const notes = passed
    .filter(({ state }) => state === "unfinished")
    .map(({ name }) => `skipping ${name}, which is unfinished`);
  if (own.length > 0) notes.push(...skipLaterForeign(ended, chosen));
  const partial = all.filter((one) => hasEnded(one) && !suitable.includes(one));
  notes.push(...skipLaterParts(partial, chosen, wanted));
  const foreign = ended.find(
    (one) => !isSameCluster(one, chosen) && isSameSelection(one.manifest, chosen.manifest),
  );
  return { chosen, foreign, notes };
}

function candidatesOf(catalogue: Catalogue, atMs: number): readonly Candidate[] {
  return catalogue.flatMap(({ name, backup, chain }) => {
    if (backup === undefined) return [];
    const point = chain?.lastBy(atMs);
    const span = point ? { fromMs: point.startedMs, untilMs: point.atMs } : spanOf(backup.manifest);
    return { ...backup, name, chain, isPoint: point !== undefined, ...span };
  });
}

/** Partial backups stand in for a whole one only if the place has no other, and they are of the same buckets. */
function withBuckets(
  all: readonly Candidate[],
  shown: string,
  buckets: readonly string[],
): readonly Candidate[] {
  const suitable = all.filter(
    ({ manifest: { only } }) =>
      only === undefined || (buckets.length > 0 && buckets.every((name) => only.includes(name))),
  );
  if (suitable.length > 0) return suitable;
  if (all.every(({ manifest }) => isSameSelection(manifest, all[0]!.manifest))) return all;
  throw ambiguous(`those in "${shown}" are of different buckets; name one of its folders`);
}

/** A cluster may have replaced another of its name. Clusters that saved side by side have different data. */
function expectOneSource(
  whole: readonly Candidate[],
  newest: Candidate,
  suitable: readonly Candidate[],
): void {
  const names = new Set(suitable.map(({ name }) => name));
  const periodOf = (cluster: Candidate): readonly [number, number] => {
    const backups = whole.filter((one) => isSameCluster(one, cluster));
    return [
      spanOf(backups.at(-1)!.manifest).fromMs,
      Math.max(...backups.map(({ untilMs }) => untilMs)),
    ];
  };
  const [firstMs, lastMs] = periodOf(newest);
  const rival = whole.find((one) => {
    if (!names.has(one.name) || isSameCluster(one, newest)) return false;
    const [fromMs, untilMs] = periodOf(one);
    return (
      fromMs < lastMs && (untilMs > firstMs || one.manifest.cluster !== newest.manifest.cluster)
    );
  });
  if (rival !== undefined)
    throw ambiguous(
      `"${newest.place.shown}" and "${rival.place.shown}" are of different clusters; name one of them`,
    );
}

/**
 * The names decide, because a clock may have been wrong. But an older chain goes on during the scan of a full backup,
 * and beside plain and partial ones, so it may have later writes. A time that was printed selects its own state.
 */
function latestOf(candidates: readonly Candidate[], atMs: number): Candidate {
  return (
    candidates.find(({ untilMs }) => untilMs === atMs) ??
    candidates.reduce((best, older) => {
      const isReplaced = best.isPoint && isSameSelection(best.manifest, older.manifest);
      return older.isPoint && !isReplaced && older.fromMs > best.fromMs ? older : best;
    })
  );
}

/** A staging cluster that has once saved to production's place would get its own old data unnoticed. */
function skipLaterForeign(ended: readonly Candidate[], own: Candidate): readonly string[] {
  const later = ended.find(
    (one) => !isSameCluster(one, own) && (one.name > own.name || one.untilMs > own.untilMs),
  );
  if (later === undefined) return [];
  return [
    `hutch: warning: this cluster gets its own data of ${rfc3339(own.untilMs)}, although ` +
      `${later.place.shown} is a later backup of another cluster; name that folder to restore it instead`,
  ];
}

/**
 * A restore has one source, so it cannot use a later state of only some of its buckets. Only the cluster that has saved
 * that state would lose writes by it.
 */
function skipLaterParts(
  partial: readonly Candidate[],
  chosen: Candidate,
  { atMs, buckets, clusterId, isReplacing }: Wanted,
): readonly string[] {
  const wantedIn = ({ manifest: { only = [] } }: Candidate): readonly string[] =>
    only.filter((name) => buckets.length === 0 || buckets.includes(name));
  const later = partial.filter(
    (one) => isSameCluster(one, chosen) && one.fromMs > chosen.fromMs && wantedIn(one).length > 0,
  );
  const isForeign = !!clusterId && (chosen.manifest.clusterId ?? clusterId) !== clusterId;
  if (later[0] === undefined || isReplacing !== true || isForeign || chosen.untilMs === atMs)
    return later.map(({ place }) => `skipping ${place.shown}, which has only some buckets`);
  const names = wantedIn(later[0]).join();
  throw ambiguous(
    `"${later[0].place.shown}" has a later state of ${names} than "${chosen.place.shown}"; ` +
      `restore --bucket ${names} separately, or name one of the folders`,
  );
}

function isSameCluster(a: Backup, b: Backup): boolean {
  return a.manifest.clusterId === b.manifest.clusterId;
}

export function ambiguous(why: string): HutchError {
  return new HutchError("usage", `Cannot choose a backup: ${why}`);
}

function noneBy(shown: string, atMs: number, earliest: Backup): HutchError {
  return new HutchError(
    "no-such-snapshot",
    `Cannot find a backup as of ${rfc3339(atMs)}: the earliest in "${shown}" ended at ` +
      `${earliest.manifest.at}; use that time or a later one`,
  );
}
