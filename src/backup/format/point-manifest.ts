/** The manifest of a recovery point, and its name, which has all that a choice by time needs (`chain.ts`). */

import { HutchError, attempt } from "../../base/errors.ts";
import {
  type BackupLayer,
  CHAIN_FORMAT,
  FORMAT,
  formatOf,
  type SavedMarker,
  isContents,
  isMarker,
  isNamed,
  isTime,
  sumOf,
  withSum,
} from "./manifest.ts";
import { isCount } from "./saved-file.ts";

const NAME = /^(\d{6,9})-(\d{1,15})-(\d{1,15})-([0-9a-f]{12})(-early)?\.json$/;

export interface PointEntry {
  readonly name: string;
  /** From 1, without gaps. Two commands that run at once may use the same one. */
  readonly number: number;
  readonly startedMs: number;
  readonly atMs: number;
  /** Random, and the name of the folder with its keys. */
  readonly id: string;
  /** It was taken during the scan of the full backup, which has later writes, so only later points are restored. */
  readonly isEarly: boolean;
}

export interface PointManifest extends SavedMarker, Omit<BackupLayer, "place"> {
  readonly name: string;
  readonly chainId: string;
  /** The name of the point since which it has the changes; "" for the full backup. */
  readonly parent: string;
  /** A point above level 0 covers a series of points of the level below. */
  readonly level: number;
  readonly startedAt: string;
}

export function pointName({
  number,
  startedMs,
  atMs,
  id,
  isEarly,
}: Omit<PointEntry, "name">): string {
  return `${String(number).padStart(6, "0")}-${startedMs}-${atMs}-${id}${isEarly ? "-early" : ""}.json`;
}

/** Returns `undefined` for any other file, such as a temporary one. */
export function entryNamed(name: string): PointEntry | undefined {
  const [, number, startedMs, atMs, id, early] = NAME.exec(name) ?? [];
  if (id === undefined) return undefined;
  const times = { startedMs: Number(startedMs), atMs: Number(atMs) };
  return { name, number: Number(number), ...times, id, isEarly: early !== undefined };
}

export function encodePoint(point: PointManifest): Uint8Array {
  return withSum({ format: formatOf(point, CHAIN_FORMAT), ...point });
}

/** @throws HutchError `data-corrupt`, and `data-refused` for a later format */
export function parsePoint(text: string): PointManifest {
  const { sha256, ...members }: Record<string, unknown> = Object(
    attempt(SyntaxError, () => JSON.parse(text)),
  );
  const { format } = members;
  if (typeof format === "number" && format > FORMAT)
    throw new HutchError("data-refused", `it has format ${format}; use a later version of hutch`);
  if (sha256 === sumOf(members) && isPoint(members)) return members;
  throw new HutchError("data-corrupt", "it is truncated or damaged");
}

function isPoint(json: object): json is PointManifest {
  const {
    name,
    chainId,
    parent,
    level,
    startedAt,
    at,
    buckets,
    contents,
  }: Record<string, unknown> = Object(json);
  return (
    [name, chainId, parent].every((text) => typeof text === "string") &&
    [startedAt, at].every(isTime) &&
    isCount(level) &&
    isMarker(json) &&
    (buckets === undefined ? parent !== "" : Array.isArray(buckets) && buckets.every(isNamed)) &&
    Array.isArray(contents) &&
    contents.every(isContents)
  );
}
