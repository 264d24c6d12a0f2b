/**
 * How far an unfinished backup has come, in a file of its place. The next `save` to that place continues there.
 *
 * The file names the run that wrote it last. A run that finds another name there has been taken over, and ends.
 */

import { HutchError } from "../../../base/errors.ts";
import { note, visible } from "../../console/terminal.ts";
import {
  type BackupSubject,
  type BucketCheckpoint,
  type Checkpoint,
  PROGRESS,
  canResume,
  checkpointIn,
  parseCheckpoint,
  writeCheckpoint,
} from "../format/checkpoint.ts";
import type { BucketContents } from "../format/manifest.ts";
import { type Place, isRefused, removeIfAllowed } from "../places/place.ts";
import type { BucketSaver, SaveObserver } from "./bucket-saver.ts";

const CHECKPOINT_EVERY_MS = 5000;
/** The files of an unfinished backup that a new one would not overwrite. */
const LEFT_OVER = /\.ndjson(?:\.\d{6}\.gz|\.hutch-part(?:\.json)?)?$|\.large$/;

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
  /** A storage with a retention lock takes only the first checkpoint. */
  #canOverwrite = true;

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
    if (!this.#canOverwrite || Date.now() - this.#savedMs < CHECKPOINT_EVERY_MS) return;
    await this.expectOwn();
    const current = await saver?.checkpoint();
    try {
      await this.#save(current);
    } catch (error) {
      if (!isRefused(error)) throw error;
      this.#canOverwrite = false;
      note(`the backup goes on without checkpoints: ${visible(error.message)}`);
    }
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
    await writeCheckpoint(this.#place, checkpoint);
    this.#savedMs = Date.now();
  }
}

async function removeLeftOvers(place: Place): Promise<void> {
  for (const { name, isFolder } of await Array.fromAsync(place.list()))
    if (LEFT_OVER.test(name)) await (isFolder ? place.child(name).removeAll() : place.remove(name));
}
