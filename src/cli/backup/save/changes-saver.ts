/** Saves the changed keys of one bucket for a recovery point, page by page. The lines are stored as they come. */

import type { ChangedPageHead } from "../../../administration/recovery-points.ts";
import { EMPTY_BYTES, fromBase64url, joinBytes, utf8Text } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { LineReader } from "../../../base/encoding/line-reader.ts";
import type { Client } from "../../../client/client.ts";
import { readStream } from "../../../client/wire/readings.ts";
import { withRetries } from "../../console/with-retries.ts";
import { isOfCluster } from "./bucket-saver.ts";
import {
  type BucketContents,
  keysFileOf,
  largeFolderOf,
  largeIndexOf,
} from "../format/manifest.ts";
import type { Place } from "../places/place.ts";
import { type SavedFile, SavedFileWriter, writeSavedFile } from "../format/saved-file.ts";
import { LINE_BYTES_MAX, indexLine, parseSavedLine } from "../format/saved-line.ts";
import { RUN_CHUNK_BYTES } from "../format/sorted-runs.ts";

const NEWLINE = 0x0a;

export interface ChangeSource {
  /** Its requests have a time limit. */
  readonly client: Pick<Client, "exchange" | "post">;
  /** Without one, for large values. */
  readonly patientClient: Pick<Client, "exchange">;
  nowMs(): number;
}

export class ChangesSaver implements AsyncDisposable {
  readonly counts = { keys: 0, tombstones: 0, largeValues: 0, largeBytes: 0 };
  /** The latest one that the cluster has sent. */
  marker: string;
  /** All saved values were written before this time, by the clocks of the nodes. */
  writtenByMs = 0;
  readonly #source: ChangeSource;
  readonly #place: Place;
  readonly #bucket: string;
  #after = "";
  #file: SavedFileWriter | undefined;
  #index: SavedFileWriter | undefined;

  constructor(source: ChangeSource, place: Place, bucket: string, marker: string) {
    this.#source = source;
    this.#place = place;
    this.#bucket = bucket;
    this.marker = marker;
  }

  /** Returns whether another page follows. */
  async savePage(): Promise<boolean> {
    const { head, lines } = await withRetries(() => this.#fetchPage(), "trying again");
    this.marker = head.marker;
    this.#after = head.next;
    this.writtenByMs = Math.max(this.writtenByMs, head.writtenByMs);
    this.counts.keys += head.keys;
    this.counts.tombstones += head.tombstones;
    if (lines.length > 0 || head.large.length > 0) {
      this.#file ??= await this.#create(keysFileOf(this.#bucket));
      await this.#file.write(lines);
    }
    for (const key of head.large)
      await withRetries(() => this.#saveLarge(fromBase64url(key)), "trying again", isOfCluster);
    return head.next !== "";
  }

  /** Makes the files durable. Returns `undefined` if no key has changed. */
  async finish(): Promise<BucketContents | undefined> {
    const file = await this.#file?.sync();
    const largeIndex = await this.#index?.sync();
    return (
      file && { bucket: this.#bucket, ...this.counts, file, ...(largeIndex && { largeIndex }) }
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.[Symbol.asyncDispose]();
    await this.#index?.[Symbol.asyncDispose]();
  }

  async #fetchPage(): Promise<{ readonly head: ChangedPageHead; readonly lines: Uint8Array }> {
    const request = {
      method: "POST",
      path: `/v1/backup/${this.#bucket}`,
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ marker: this.marker, after: this.#after }),
    } as const;
    const bytes = joinBytes(
      await Array.fromAsync(await this.#source.client.exchange(request, readStream)),
    );
    const start = bytes.indexOf(NEWLINE) + 1;
    const head: ChangedPageHead = JSON.parse(utf8Text(bytes.subarray(0, start)) ?? "");
    let count = 0;
    for (let at = start; (at = bytes.indexOf(NEWLINE, at) + 1) > 0;) count++;
    if (count === head.keys + head.tombstones) return { head, lines: bytes.subarray(start) };
    throw new HutchError("unavailable", "Cannot read a page of changes: the response broke off");
  }

  /** The key is read anew together with its values, so a write in between does no harm. */
  async #saveLarge(key: Uint8Array | undefined): Promise<void> {
    const request = { method: "GET", path: `/v1/backup/${this.#bucket}`, query: { key } } as const;
    const stream = await this.#source.patientClient
      .exchange(request, readStream)
      .catch(undefinedIfAbsent);
    if (stream === undefined) return;
    await using reader = new LineReader(stream, LINE_BYTES_MAX);
    const line = parseSavedLine((await reader.line()) ?? EMPTY_BYTES, this.#source.nowMs());
    this.writtenByMs = Math.max(this.writtenByMs, line.writtenByMs);
    const files: SavedFile[] = [];
    for (const size of line.largeSizes) {
      const name = `${largeFolderOf(this.#bucket)}/${this.counts.largeValues + files.length}`;
      files.push(await writeSavedFile(this.#place, name, reader.bytes(size)));
    }
    this.#index ??= await this.#create(largeIndexOf(this.#bucket));
    await this.#index.write(indexLine(line, files));
    this.counts[line.isLive ? "keys" : "tombstones"]++;
    this.counts.largeValues += files.length;
    for (const { bytes } of files) this.counts.largeBytes += bytes;
  }

  #create(name: string): Promise<SavedFileWriter> {
    return SavedFileWriter.create(this.#place, name, RUN_CHUNK_BYTES);
  }
}

/** Only a minority of the replicas has the new key. The others report it to a later point. */
function undefinedIfAbsent(error: unknown): undefined {
  if (error instanceof HutchError && error.code === "key-not-found") return undefined;
  throw error;
}
