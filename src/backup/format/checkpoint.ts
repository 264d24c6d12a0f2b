/** The file that says how far an unfinished backup has come. */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import { RESUMED_AGE_MS_MAX } from "../transfer/bookmark.ts";
import type { Place } from "../places/place.ts";
import {
  type BackupScope,
  type BucketContents,
  isContents,
  isSameSelection,
  isScope,
} from "./manifest.ts";

export const PROGRESS = "snapshot.hutch-progress";

/** How far a bucket has been saved. Keys are in base64url. */
export interface BucketCheckpoint {
  readonly contents: BucketContents;
  readonly lastKey: string;
  readonly waiting: readonly string[];
}

/** A run continues only a backup of the same kind. */
export interface BackupSubject extends BackupScope {
  readonly clusterId: string;
}

export interface Checkpoint extends BackupSubject {
  readonly run: string;
  readonly startedMs: number;
  readonly savedMs: number;
  readonly done: readonly BucketContents[];
  readonly current?: BucketCheckpoint | undefined;
}

export function writeCheckpoint(place: Place, checkpoint: Checkpoint): Promise<void> {
  return place.write(PROGRESS, utf8(JSON.stringify(checkpoint)));
}

export async function checkpointIn(place: Place): Promise<Checkpoint | undefined> {
  const bytes = await place.read(PROGRESS);
  return bytes && parseCheckpoint(bytes);
}

/** `undefined` if the backup can be continued. */
export function whyNotResumed(checkpoint: Checkpoint, subject: BackupSubject): string | undefined {
  if (checkpoint.clusterId !== subject.clusterId) return "it is of another cluster";
  if (!isSameSelection(checkpoint, subject)) return "it is of other buckets";
  if ((checkpoint.chain === undefined) !== (subject.chain === undefined))
    return `it was begun ${checkpoint.chain === undefined ? "without" : "with"} --incremental`;
  return Date.now() < resumableUntilMs(checkpoint) ? undefined : "it is too old";
}

/** The points of a chain bring its first buckets up to date, so only its marker has to be valid. */
export function resumableUntilMs({ chain, startedMs, savedMs }: Checkpoint): number {
  return chain === undefined ? startedMs + RESUMED_AGE_MS_MAX : savedMs + chain.lifetimeMs / 2;
}

/** `undefined` for a file that is damaged or of another version: the backup starts anew then. */
export function parseCheckpoint(bytes: Uint8Array): Checkpoint | undefined {
  const json = Object(attempt(SyntaxError, () => JSON.parse(utf8Text(bytes) ?? "")));
  const { startedMs, savedMs, done, current } = json;
  const isCurrent =
    current === undefined ||
    (isContents(current?.contents) &&
      typeof current.lastKey === "string" &&
      Array.isArray(current.waiting));
  const isTimed = Number.isSafeInteger(startedMs) && Number.isSafeInteger(savedMs);
  const isDone = Array.isArray(done) && done.every(isContents);
  return isTimed && isCurrent && isDone && isScope(Object(json)) ? json : undefined;
}
