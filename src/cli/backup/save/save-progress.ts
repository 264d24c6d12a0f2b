/**
 * How far an unfinished backup has come, in a file of its place. The next `save` to that place continues there.
 *
 * The file names the run that wrote it last. A run that finds another name there has been taken over, and ends.
 */

import { utf8, utf8Text } from "../../../base/bytes.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import { note } from "../../console/terminal.ts";
import type { BucketCheckpoint, BucketSaver, SaveObserver } from "./bucket-saver.ts";
import {
  type BackupScope,
  type BucketContents,
  isContents,
  isSameSelection,
  isScope,
} from "../format/manifest.ts";
import { type Place, removeIfAllowed } from "../places/place.ts";

const PROGRESS = "snapshot.hutch-progress";
const CHECKPOINT_EVERY_MS = 5000;
/** An older backup starts anew: a nightly run must not pass off the buckets of last night as its own. */
const RESUMED_AGE_MS_MAX = 20 * 3_600_000;
/** The files of an unfinished backup that a new one would not overwrite. */
const LEFT_OVER = /\.ndjson(?:\.\d{6}\.gz|\.hutch-part(?:\.json)?)?$|\.large$/;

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

export class SaveProgress implements SaveObserver {
  readonly startedMs: number;
  /** A continued backup keeps the marker from before its first key. */
  readonly subject: BackupSubject;
  /** By bucket. */
  readonly done: Map<string, BucketContents>;
  /** The bucket in which the last run was interrupted. */
  readonly interrupted: BucketCheckpoint | undefined;
  /** Another run has written some of the files. */
  readonly isResumed: boolean;
  /** All values that this run has saved were written before this time, by the clocks of the nodes. */
  writtenByMs = 0;
  readonly #run = crypto.randomUUID();
  readonly #place: Place;
  #savedMs: number;

  private constructor(place: Place, checkpoint: Omit<Checkpoint, "run">) {
    this.isResumed = checkpoint.savedMs > 0;
    this.#place = place;
    const { clusterId, chain, only } = checkpoint;
    this.subject = { clusterId, chain, only };
    this.#savedMs = Date.now();
    this.startedMs = checkpoint.startedMs;
    this.done = new Map(checkpoint.done.map((contents) => [contents.bucket, contents]));
    this.interrupted = checkpoint.current;
  }

  /** Also finds out early whether the place takes files. */
  static async open(
    place: Place,
    subject: BackupSubject,
    startedMs: number,
  ): Promise<SaveProgress> {
    const bytes = await place.read(PROGRESS);
    const found = bytes && parseCheckpoint(bytes);
    const isResumed = found !== undefined && canResume(found, subject);
    if (isResumed)
      note(`going on with the backup that began at ${new Date(found.startedMs).toISOString()}`);
    else if (bytes !== undefined) await removeLeftOvers(place);
    const fresh = { ...subject, startedMs, savedMs: 0, done: [] };
    const progress = new SaveProgress(place, isResumed ? found : fresh);
    await progress.#save(progress.interrupted);
    return progress;
  }

  async advanced(saver?: BucketSaver): Promise<void> {
    if (Date.now() - this.#savedMs < CHECKPOINT_EVERY_MS) return;
    await this.expectOwn();
    await this.#save(await saver?.checkpoint());
  }

  async expectOwn(): Promise<void> {
    const found = await checkpointIn(this.#place);
    if (found?.run === this.#run) return;
    const why = found === undefined ? "its files were removed" : "another `save` has taken it over";
    throw new HutchError("io-error", `Cannot finish the backup in "${this.#place.shown}": ${why}`);
  }

  remove(): Promise<void> {
    return removeIfAllowed(this.#place, PROGRESS);
  }

  async #save(current: BucketCheckpoint | undefined): Promise<void> {
    const { startedMs } = this;
    const done = [...this.done.values()];
    const checkpoint = {
      ...this.subject,
      run: this.#run,
      startedMs,
      savedMs: Date.now(),
      done,
      current,
    };
    await this.#place.write(PROGRESS, utf8(JSON.stringify(checkpoint satisfies Checkpoint)));
    this.#savedMs = Date.now();
  }
}

export async function checkpointIn(place: Place): Promise<Checkpoint | undefined> {
  const bytes = await place.read(PROGRESS);
  return bytes && parseCheckpoint(bytes);
}

export function canResume(checkpoint: Checkpoint, subject: BackupSubject): boolean {
  const { chain, startedMs, savedMs } = checkpoint;
  // The points of a chain bring its first buckets up to date, so only its marker has to be valid.
  const untilMs =
    chain === undefined ? startedMs + RESUMED_AGE_MS_MAX : savedMs + chain.lifetimeMs / 2;
  return (
    checkpoint.clusterId === subject.clusterId &&
    isSameSelection(checkpoint, subject) &&
    (chain === undefined) === (subject.chain === undefined) &&
    Date.now() < untilMs
  );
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

async function removeLeftOvers(place: Place): Promise<void> {
  for (const { name, isFolder } of await Array.fromAsync(place.list()))
    if (LEFT_OVER.test(name)) await (isFolder ? place.child(name).removeAll() : place.remove(name));
}
