/**
 * Saves the keys of one bucket. Lines of the export go to the bucket's file as they come. Keys with large values are
 * noted, and fetched one by one when enough of them are waiting, since the export would time out meanwhile.
 *
 * A checkpoint names only durable content, so a later run continues from it.
 */

import { base64url, fromBase64url, joinBytes } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { LineReader } from "../../../base/encoding/line-reader.ts";
import type { Client } from "../../../client/client.ts";
import { readStream } from "../../../client/wire/readings.ts";
import { isAwayOrBusy } from "../../../client/transport/retry.ts";
import { failureText } from "../../console/no-answer.ts";
import { note } from "../../console/terminal.ts";
import { withRetries } from "../../console/with-retries.ts";
import { wholeExport, wholeLines } from "../../keys/export-lines.ts";
import {
  type BucketContents,
  keysFileOf,
  largeFolderOf,
  largeIndexOf,
} from "../format/manifest.ts";
import type { Place } from "../places/place.ts";
import { type SavedFile, SavedFileWriter, writeSavedFile } from "../format/saved-file.ts";
import { LINE_BYTES_MAX, indexLine, parseSavedLine } from "../format/saved-line.ts";

/** With so many keys waiting for their large values the export is left, and continued after them. */
const WAITING_KEYS_MAX = 1000;
const NEWLINE = 0x0a;

/** How far a bucket has been saved. Keys are in base64url. */
export interface BucketCheckpoint {
  readonly contents: BucketContents;
  readonly lastKey: string;
  readonly waiting: readonly string[];
}

export interface SaveObserver {
  /** Called between keys; it may ask for a checkpoint. */
  advanced(saver: BucketSaver): Promise<void>;
}

export class BucketSaver implements AsyncDisposable {
  readonly counts = { keys: 0, tombstones: 0, largeValues: 0, largeBytes: 0 };
  /** The latest `SavedLine.writtenByMs` of this run. */
  writtenByMs = 0;
  readonly #client: Client;
  readonly #place: Place;
  readonly #bucket: string;
  readonly #file: SavedFileWriter;
  #index: SavedFileWriter | undefined;
  #lastKey: Uint8Array | undefined;
  #waiting: Uint8Array[] = [];

  private constructor(client: Client, place: Place, bucket: string, file: SavedFileWriter) {
    this.#client = client;
    this.#place = place;
    this.#bucket = bucket;
    this.#file = file;
  }

  static async create(client: Client, place: Place, bucket: string): Promise<BucketSaver> {
    const file = await SavedFileWriter.create(place, keysFileOf(bucket));
    return new BucketSaver(client, place, bucket, file);
  }

  /** Rejects with `data-corrupt` or `no-such-snapshot` if the files do not match the checkpoint. */
  static async resume(client: Client, place: Place, from: BucketCheckpoint): Promise<BucketSaver> {
    const { bucket, file, largeIndex, ...counts } = from.contents;
    const saver = new BucketSaver(client, place, bucket, await SavedFileWriter.resume(place, file));
    Object.assign(saver.counts, counts);
    saver.#lastKey = fromBase64url(from.lastKey);
    saver.#waiting = from.waiting.flatMap((key) => fromBase64url(key) ?? []);
    try {
      saver.#index = largeIndex && (await SavedFileWriter.resume(place, largeIndex));
      return saver;
    } catch (error) {
      await saver[Symbol.asyncDispose]();
      throw error;
    }
  }

  async save(observer: SaveObserver): Promise<BucketContents> {
    for (let isDone = false; !isDone;) {
      isDone = await withRetries(() => this.#export(observer), "going on", isOfCluster);
      while (this.#waiting.length > 0) {
        await withRetries(() => this.#saveLarge(this.#waiting[0]!), "trying again", isOfCluster);
        this.#waiting.shift();
        await observer.advanced(this);
      }
    }
    return (await this.checkpoint()).contents;
  }

  async checkpoint(): Promise<BucketCheckpoint> {
    const file = await this.#file.sync();
    const largeIndex = await this.#index?.sync();
    return {
      contents: { bucket: this.#bucket, ...this.counts, file, ...(largeIndex && { largeIndex }) },
      lastKey: base64url(this.#lastKey ?? new Uint8Array(0)),
      waiting: this.#waiting.map(base64url),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file[Symbol.asyncDispose]();
    await this.#index?.[Symbol.asyncDispose]();
  }

  /** Returns whether the export has ended. A failure after some progress does not count against the retries. */
  async #export(observer: SaveObserver): Promise<boolean> {
    const before = this.#lastKey;
    try {
      for await (const { bytes } of wholeLines(
        await wholeExport(this.#client, this.#bucket, before),
      )) {
        await this.#take(bytes);
        await observer.advanced(this);
        if (this.#waiting.length >= WAITING_KEYS_MAX) return false;
      }
      return true;
    } catch (error) {
      if (this.#lastKey === before || !isOfCluster(error)) throw error;
      note(`${failureText(error)}; going on`);
      return false;
    }
  }

  async #take(lines: Uint8Array): Promise<void> {
    const nowMs = Date.now();
    const waitingBefore = this.#waiting.length;
    const plain: Uint8Array[] = [];
    for (let start = 0; start < lines.length;) {
      const line = lines.subarray(start, lines.indexOf(NEWLINE, start) + 1);
      const { key, isLive, writtenByMs, largeSizes } = parseSavedLine(line, nowMs);
      this.writtenByMs = Math.max(this.writtenByMs, writtenByMs);
      if (largeSizes.length > 0) this.#waiting.push(key);
      else {
        plain.push(line);
        this.counts[isLive ? "keys" : "tombstones"]++;
      }
      this.#lastKey = key;
      start += line.length;
    }
    await this.#file.write(this.#waiting.length === waitingBefore ? lines : joinBytes(plain));
  }

  /** The key is read anew together with its values, so a write in between does no harm. */
  async #saveLarge(key: Uint8Array): Promise<void> {
    const request = { method: "GET", path: `/v1/backup/${this.#bucket}`, query: { key } } as const;
    const stream = await this.#client.exchange(request, readStream).catch(undefinedIfAbsent);
    if (stream === undefined) return;
    await using reader = new LineReader(stream, LINE_BYTES_MAX);
    const line = parseSavedLine((await reader.line()) ?? new Uint8Array(0), Date.now());
    this.writtenByMs = Math.max(this.writtenByMs, line.writtenByMs);
    const files: SavedFile[] = [];
    for (const size of line.largeSizes) {
      const name = `${largeFolderOf(this.#bucket)}/${this.counts.largeValues + files.length}`;
      files.push(await writeSavedFile(this.#place, name, reader.bytes(size)));
    }
    this.#index ??= await SavedFileWriter.create(this.#place, largeIndexOf(this.#bucket));
    await this.#index.write(indexLine(line, files));
    this.counts[line.isLive ? "keys" : "tombstones"]++;
    this.counts.largeValues += files.length;
    for (const { bytes } of files) this.counts.largeBytes += bytes;
  }
}

/** Whether a retry may help. A place has retried by itself. */
export function isOfCluster(error: unknown): boolean {
  return isAwayOrBusy(error) && !(error instanceof HutchError && "place" in error.data);
}

/** A key whose tombstone was collected since the export has nothing to save. */
function undefinedIfAbsent(error: unknown): undefined {
  if (!(error instanceof HutchError)) throw error;
  if (error.code === "key-not-found") return undefined;
  throw error.code === "no-such-route" ? olderNode("save large values", error) : error;
}

export function olderNode(action: string, cause: unknown): HutchError {
  return new HutchError(
    "not-implemented",
    `Cannot ${action}: the node runs an older version; upgrade it, or use the hutch of its version`,
    { cause },
  );
}
