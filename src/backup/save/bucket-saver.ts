/**
 * Saves the keys of one bucket. Lines of the export go to the bucket's file as they come. Keys with large values are
 * noted, and fetched one by one when enough of them are waiting, since the export would time out meanwhile.
 *
 * A checkpoint names only durable content, so a later run continues from it.
 */

import { base64url, fromBase64url, joinBytes } from "../../base/bytes.ts";
import { failureText } from "../../base/text/failure-text.ts";
import type { Client } from "../../client/client.ts";
import { observer } from "../observer/observer.ts";
import { withRetries } from "../transfer/with-retries.ts";
import { wholeExport, wholeLines } from "../transfer/export-lines.ts";
import type { BucketCheckpoint } from "../format/checkpoint.ts";
import type { BucketContents } from "../format/manifest.ts";
import { parseSavedLine } from "../format/saved-line.ts";
import { type BucketWriter, isOfCluster } from "./bucket-writer.ts";

/** With so many keys waiting for their large values the export is left, and continued after them. */
const WAITING_KEYS_MAX = 1000;
const NEWLINE = 0x0a;

export interface SaveObserver {
  /** Called between keys; it may ask for a checkpoint. */
  advanced(saver: BucketSaver): Promise<void>;
}

export class BucketSaver {
  readonly #client: Client;
  readonly #writer: BucketWriter;
  #lastKey: Uint8Array | undefined;
  readonly #waiting: Uint8Array[];

  /** @param from the checkpoint at which the writer was resumed */
  constructor(client: Client, writer: BucketWriter, from?: BucketCheckpoint) {
    this.#client = client;
    this.#writer = writer;
    this.#lastKey = from && fromBase64url(from.lastKey);
    this.#waiting = from?.waiting.flatMap((key) => fromBase64url(key) ?? []) ?? [];
  }

  async save(progress: SaveObserver): Promise<BucketContents> {
    for (let isDone = false; !isDone;) {
      isDone = await withRetries(() => this.#export(progress), "going on", isOfCluster);
      while (this.#waiting.length > 0) {
        await this.#writer.saveLarge(this.#client, this.#waiting[0]!, Date.now());
        this.#waiting.shift();
        await progress.advanced(this);
      }
    }
    return this.#writer.sync();
  }

  async checkpoint(): Promise<BucketCheckpoint> {
    return {
      contents: await this.#writer.sync(),
      lastKey: base64url(this.#lastKey ?? new Uint8Array(0)),
      waiting: this.#waiting.map(base64url),
    };
  }

  /** Returns whether the export has ended. A failure after some progress does not count against the retries. */
  async #export(progress: SaveObserver): Promise<boolean> {
    const before = this.#lastKey;
    try {
      for await (const { bytes } of wholeLines(
        await wholeExport(this.#client, this.#writer.bucket, before),
      )) {
        await this.#take(bytes);
        await progress.advanced(this);
        if (this.#waiting.length >= WAITING_KEYS_MAX) return false;
      }
      return true;
    } catch (error) {
      if (this.#lastKey === before || !isOfCluster(error)) throw error;
      observer.note(`${failureText(error)}; going on`);
      return false;
    }
  }

  async #take(lines: Uint8Array): Promise<void> {
    const nowMs = Date.now();
    const waitingBefore = this.#waiting.length;
    const plain: Uint8Array[] = [];
    for (let start = 0; start < lines.length;) {
      const line = lines.subarray(start, lines.indexOf(NEWLINE, start) + 1);
      const saved = parseSavedLine(line, nowMs);
      const { key, largeSizes } = saved;
      if (largeSizes.length > 0) this.#waiting.push(key);
      else {
        plain.push(line);
        this.#writer.countLine(saved);
      }
      this.#lastKey = key;
      start += line.length;
    }
    await this.#writer.writeLines(
      this.#waiting.length === waitingBefore ? lines : joinBytes(plain),
    );
  }
}
