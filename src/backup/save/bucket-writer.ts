/** Writes the files of one bucket, for a full backup or a recovery point, and counts their keys. */

import { EMPTY_BYTES } from "../../base/bytes.ts";
import { LineReader } from "../../base/encoding/line-reader.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { isAwayOrBusy } from "../../client/transport/retry.ts";
import { readStream } from "../../client/wire/readings.ts";
import { withRetries } from "../transfer/with-retries.ts";
import {
  type BucketContents,
  keysFileOf,
  largeFolderOf,
  largeIndexOf,
} from "../format/manifest.ts";
import { type SavedFile, SavedFileWriter, writeSavedFile } from "../format/saved-file.ts";
import { LINE_BYTES_MAX, type SavedLine, indexLine, parseSavedLine } from "../format/saved-line.ts";
import type { Place } from "../places/place.ts";

export class BucketWriter implements AsyncDisposable {
  readonly bucket: string;
  readonly counts = { keys: 0, tombstones: 0, largeValues: 0, largeBytes: 0 };
  /** The values that this run has saved were written before this time, by the clocks of the nodes. */
  writtenByMs = 0;
  readonly #place: Place;
  #file: SavedFileWriter | undefined;
  #index: SavedFileWriter | undefined;

  /** No file is created before it is needed. */
  constructor(place: Place, bucket: string) {
    this.#place = place;
    this.bucket = bucket;
  }

  /** Rejects with `data-corrupt` or `no-such-snapshot` if the files do not match. */
  static async resume(place: Place, kept: BucketContents): Promise<BucketWriter> {
    const { bucket, file, largeIndex, ...counts } = kept;
    const writer = new BucketWriter(place, bucket);
    Object.assign(writer.counts, counts);
    try {
      writer.#file = await SavedFileWriter.resume(place, file);
      writer.#index = largeIndex && (await SavedFileWriter.resume(place, largeIndex));
      return writer;
    } catch (error) {
      await writer[Symbol.asyncDispose]();
      throw error;
    }
  }

  get lineCount(): number {
    return this.counts.keys + this.counts.tombstones;
  }

  count(keys: number, tombstones: number, writtenByMs: number): void {
    this.counts.keys += keys;
    this.counts.tombstones += tombstones;
    this.writtenByMs = Math.max(this.writtenByMs, writtenByMs);
  }

  countLine({ isLive, writtenByMs }: SavedLine): void {
    this.count(isLive ? 1 : 0, isLive ? 0 : 1, writtenByMs);
  }

  /** Appends whole lines without large values, which the caller counts. */
  async writeLines(lines: Uint8Array): Promise<void> {
    if (lines.length > 0) await (await this.#keysFile()).write(lines);
  }

  /** The key is read anew together with its values, so a write in between does no harm. */
  saveLarge(client: Pick<Client, "exchange">, key: Uint8Array, nowMs: number): Promise<void> {
    const request = { method: "GET", path: `/v1/backup/${this.bucket}`, query: { key } } as const;
    const save = async (): Promise<void> => {
      const stream = await client.exchange(request, readStream).catch(undefinedIfAbsent);
      if (stream === undefined) return;
      await using reader = new LineReader(stream, LINE_BYTES_MAX);
      await this.#writeLarge(parseSavedLine((await reader.line()) ?? EMPTY_BYTES, nowMs), reader);
    };
    return withRetries(save, "trying again", isOfCluster);
  }

  /** Makes the files durable and describes them; writing may go on. */
  async sync(): Promise<BucketContents> {
    const file = await (await this.#keysFile()).sync();
    const largeIndex = await this.#index?.sync();
    return { bucket: this.bucket, ...this.counts, file, ...(largeIndex && { largeIndex }) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.[Symbol.asyncDispose]();
    await this.#index?.[Symbol.asyncDispose]();
  }

  async #keysFile(): Promise<SavedFileWriter> {
    return (this.#file ??= await SavedFileWriter.create(this.#place, keysFileOf(this.bucket)));
  }

  async #writeLarge(line: SavedLine, values: LineReader): Promise<void> {
    const files: SavedFile[] = [];
    for (const size of line.largeSizes) {
      const name = `${largeFolderOf(this.bucket)}/${this.counts.largeValues + files.length}`;
      files.push(await writeSavedFile(this.#place, name, values.bytes(size)));
    }
    this.#index ??= await SavedFileWriter.create(this.#place, largeIndexOf(this.bucket));
    await this.#index.write(indexLine(line, files));
    this.countLine(line);
    this.counts.largeValues += files.length;
    for (const { bytes } of files) this.counts.largeBytes += bytes;
  }
}

/** Whether a retry may help. A place has retried by itself. */
export function isOfCluster(error: unknown): boolean {
  return isAwayOrBusy(error) && !(error instanceof HutchError && "place" in error.data);
}

/** The tombstone was collected meanwhile, or only a minority has the new key, which a later point then gets. */
function undefinedIfAbsent(error: unknown): undefined {
  if (error instanceof HutchError && error.code === "key-not-found") return undefined;
  throw error;
}
