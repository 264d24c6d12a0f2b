/**
 * How far an unfinished backup has come, in a file of its place. The next `save` to that place continues there.
 *
 * The file names the run that wrote it last. A run that finds another name there has been taken over, and ends.
 */

import { utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { note } from "../console/terminal.ts";
import type { BucketCheckpoint, BucketSaver, SaveObserver } from "./bucket-saver.ts";
import { type BucketContents, isContents } from "./manifest.ts";
import { type Place, removeIfAllowed } from "./place.ts";

const PROGRESS = "snapshot.hutch-progress";
const CHECKPOINT_EVERY_MS = 5000;
/** An older backup starts anew: a nightly run must not pass off the buckets of last night as its own. */
const RESUMED_AGE_MS_MAX = 20 * 3_600_000;
/** The files of an unfinished backup that a new one would not overwrite. */
const LEFT_OVER = /\.ndjson(?:\.\d{6}\.gz|\.hutch-part(?:\.json)?)?$|\.large$/;

export interface Checkpoint {
  readonly clusterId: string;
  readonly run: string;
  readonly startedMs: number;
  readonly savedMs: number;
  readonly done: readonly BucketContents[];
  readonly current?: BucketCheckpoint | undefined;
}

export class SaveProgress implements SaveObserver {
  readonly startedMs: number;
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
  readonly #clusterId: string;
  #savedMs: number;

  private constructor(place: Place, checkpoint: Omit<Checkpoint, "run">) {
    this.isResumed = checkpoint.savedMs > 0;
    this.#place = place;
    this.#clusterId = checkpoint.clusterId;
    this.#savedMs = Date.now();
    this.startedMs = checkpoint.startedMs;
    this.done = new Map(checkpoint.done.map((contents) => [contents.bucket, contents]));
    this.interrupted = checkpoint.current;
  }

  /** Also finds out early whether the place takes files. */
  static async open(place: Place, clusterId: string, startedMs: number): Promise<SaveProgress> {
    const bytes = await place.read(PROGRESS);
    const found = bytes && parseCheckpoint(bytes);
    const isResumed = found !== undefined && canResume(found, clusterId);
    if (isResumed)
      note(`going on with the backup that began at ${new Date(found.startedMs).toISOString()}`);
    else if (bytes !== undefined) await removeLeftOvers(place);
    const fresh = { clusterId, startedMs, savedMs: 0, done: [] };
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
      clusterId: this.#clusterId,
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

export function canResume(checkpoint: Checkpoint, clusterId: string): boolean {
  return (
    checkpoint.clusterId === clusterId && Date.now() - checkpoint.startedMs < RESUMED_AGE_MS_MAX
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
  return isTimed && isCurrent && Array.isArray(done) && done.every(isContents) ? json : undefined;
}

async function removeLeftOvers(place: Place): Promise<void> {
  for (const { name, isFolder } of await Array.fromAsync(place.list()))
    if (LEFT_OVER.test(name)) await (isFolder ? place.child(name).removeAll() : place.remove(name));
}
