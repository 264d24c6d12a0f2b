/**
 * How far an unfinished backup has come, in a file of its place. The next `save` to that place continues there.
 *
 * The files of a bucket are kept only while they describe it (`transfer/witnesses.ts`). Any other bucket is saved anew,
 * which is valid in a chain too, because its marker only has to precede the scan.
 *
 * The file names the run that wrote it last. A run that finds another name there has been taken over, and ends.
 */

import { HutchError } from "../../base/errors.ts";
import { visible } from "../../base/text/visible.ts";
import type { Client } from "../../client/client.ts";
import { observer } from "../observer/observer.ts";
import { fateOf } from "../transfer/witnesses.ts";
import {
  type BackupSubject,
  type BucketCheckpoint,
  type Checkpoint,
  PROGRESS,
  checkpointIn,
  parseCheckpoint,
  whyNotResumed,
  writeCheckpoint,
} from "../format/checkpoint.ts";
import { type BucketContents, keysFileOf } from "../format/manifest.ts";
import { isDamage } from "../format/saved-file.ts";
import { witnessesIn } from "../format/saved-witnesses.ts";
import { type Place, isRefused, removeIfAllowed } from "../places/place.ts";
import type { BucketSaver, SaveObserver } from "./bucket-saver.ts";

const CHECKPOINT_EVERY_MS = 5000;
/** The endings of a bucket's files. A new backup would not overwrite all of them. */
const LEFT_OVER = /\.ndjson(?:\.\d{6}\.gz|\.hutch-part(?:\.json)?)?$|\.large$/;

export class SaveProgress implements SaveObserver {
  readonly startedMs: number;
  /** A continued backup keeps the marker from before its first key. */
  readonly subject: BackupSubject;
  /** By bucket. */
  readonly done: Map<string, BucketContents>;
  /** The bucket in which the last run was interrupted. */
  interrupted: BucketCheckpoint | undefined;
  /** Another run has written some of the files. */
  readonly isResumed: boolean;
  /** All values that this run has saved were written before this time, by the clocks of the nodes. */
  writtenByMs = 0;
  readonly #run = crypto.randomUUID();
  readonly #place: Place;
  /** The buckets that the checkpoint of an earlier run names; `undefined` if there was no such run. */
  #earlierBuckets: readonly string[] | undefined;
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
    const why =
      found === undefined ? "its checkpoint is unreadable" : whyNotResumed(found, subject);
    const isResumed = found !== undefined && why === undefined;
    if (isResumed)
      observer.note(
        `going on with the backup that began at ${new Date(found.startedMs).toISOString()}`,
      );
    if (bytes !== undefined && why !== undefined) noteNotContinued(why);
    const fresh = { ...subject, startedMs, savedMs: 0, done: [] };
    const progress = new SaveProgress(place, isResumed ? found : fresh);
    const earlier = found === undefined ? [] : contentsIn(found.done, found.current);
    progress.#earlierBuckets = bytes && earlier.map(({ bucket }) => bucket);
    await progress.#save(progress.interrupted);
    return progress;
  }

  /**
   * Discards the files of an earlier run that this one cannot use, as those of a bucket that was dropped.
   *
   * @param names the buckets whose keys belong into the backup now
   */
  async discardOutdated(client: Client, names: readonly string[]): Promise<void> {
    if (this.#earlierBuckets === undefined) return;
    const wanted = new Set(names);
    const discarded = new Set([...this.#earlierBuckets, ...names]);
    for (const contents of contentsIn(this.done.values(), this.interrupted))
      if (wanted.has(contents.bucket) && (await this.#isCurrent(client, contents)))
        discarded.delete(contents.bucket);
      else if (!this.done.delete(contents.bucket)) this.interrupted = undefined;
    // The checkpoint goes first, so that it never names a file that is removed.
    await this.expectOwn();
    await this.#save(this.interrupted);
    await removeFilesOf(this.#place, discarded).catch((error: unknown) => {
      if (!isRefused(error)) throw error;
      observer.warn(`files that the backup does not use stay: ${visible(error.message)}`);
    });
  }

  async #isCurrent(client: Client, contents: BucketContents): Promise<boolean> {
    const { bucket, keys } = contents;
    if (keys === 0) return false;
    let why = "its saved keys were deleted or replaced since the interruption";
    try {
      if ((await fateOf(client, bucket, witnessesIn(this.#place, contents))) === "kept")
        return true;
    } catch (error) {
      if (!isDamage(error)) throw error;
      why = `its files are damaged (${visible(error.message)})`;
    }
    observer.note(`bucket ${bucket}: starting over, because ${why}`);
    return false;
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
      observer.note(`the backup goes on without checkpoints: ${visible(error.message)}`);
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

export function noteNotContinued(why: string): void {
  observer.note(`the unfinished backup is not continued: ${visible(why)}`);
}

function contentsIn(
  done: Iterable<BucketContents>,
  current: BucketCheckpoint | undefined,
): readonly BucketContents[] {
  return current === undefined ? [...done] : [...done, current.contents];
}

/** Other files stay, because a directory may also hold exports of its owner. */
async function removeFilesOf(place: Place, buckets: ReadonlySet<string>): Promise<void> {
  const stemOf = (name: string): string => name.replace(LEFT_OVER, "");
  const stems = new Set(Array.from(buckets, (bucket) => stemOf(keysFileOf(bucket))));
  for (const { name, isFolder } of await Array.fromAsync(place.list()))
    if (LEFT_OVER.test(name) && stems.has(stemOf(name)))
      await (isFolder ? place.child(name).removeAll() : place.remove(name));
}
