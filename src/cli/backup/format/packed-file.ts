/**
 * A long file as a series of gzip parts, each of which is a small object of its own.
 *
 *   users.ndjson  ->  users.ndjson.000000.gz  users.ndjson.000001.gz  ...
 *
 * `cat users.ndjson.*.gz | gunzip` gives the content back. Parts are uploaded while the next one fills.
 */

import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { HutchError, messageOf } from "../../../base/errors.ts";
import { type Extent, type FileSink, type Place, shownIn } from "../places/place.ts";

/** The fastest level: higher ones cost several times the CPU for a few per cent. */
const LEVEL = 1;

export class PackedSink implements FileSink {
  /** The most content that one part holds. */
  static readonly PART_BYTES = 8 * 1024 * 1024;

  readonly #place: Place;
  readonly #name: string;
  #bytes: number;
  #parts: number;
  #filling = Buffer.allocUnsafe(0);
  #filledBytes = 0;
  readonly #partBytes: number;
  /** The oldest first. Each resolves with its buffer, and together they have at most `PART_BYTES`. */
  readonly #uploads: Promise<Buffer<ArrayBuffer>>[] = [];

  constructor(place: Place, name: string, kept?: Extent, partBytes = PackedSink.PART_BYTES) {
    this.#partBytes = partBytes;
    this.#place = place;
    this.#name = name;
    this.#bytes = kept?.bytes ?? 0;
    this.#parts = kept?.parts ?? 0;
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let start = 0; start < bytes.length;) {
      const piece = bytes.subarray(start, start + this.#partBytes - this.#filledBytes);
      this.#reserve(this.#filledBytes + piece.length);
      this.#filling.set(piece, this.#filledBytes);
      this.#filledBytes += piece.length;
      start += piece.length;
      if (this.#filledBytes === this.#partBytes) await this.#sendPart();
    }
  }

  async sync(): Promise<Extent> {
    if (this.#filledBytes > 0) await this.#sendPart();
    await Promise.all(this.#uploads);
    return { bytes: this.#bytes, parts: this.#parts };
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#uploads);
  }

  /** The buffer grows by doubling, so that thousands of short files do not take a whole part each. */
  #reserve(bytes: number): void {
    if (bytes <= this.#filling.length) return;
    const larger = Buffer.allocUnsafe(Math.min(this.#partBytes, 2 * bytes));
    larger.set(this.#filling.subarray(0, this.#filledBytes));
    this.#filling = larger;
  }

  async #sendPart(): Promise<void> {
    const isBusy = this.#uploads.length * this.#partBytes >= PackedSink.PART_BYTES;
    // A failed upload stays in the list, so that no later `sync` succeeds.
    const free = isBusy ? await this.#uploads[0]! : Buffer.allocUnsafe(0);
    if (isBusy) void this.#uploads.shift();
    const sent = this.#filling;
    const content = sent.subarray(0, this.#filledBytes);
    const name = partName(this.#name, this.#parts++);
    this.#filling = free;
    this.#filledBytes = 0;
    this.#bytes += content.length;
    const upload = promisify(gzip)(content, { level: LEVEL })
      .then((packed) => this.#place.write(name, packed))
      .then(() => sent);
    this.#uploads.push(upload);
    // A later part, or `sync`, reports a failure; until then it is not an unhandled rejection.
    void Promise.allSettled([upload]);
  }
}

export function partName(name: string, index: number): string {
  return `${name}.${String(index).padStart(6, "0")}.gz`;
}

/** The content of a file of `count` parts. Rejects with `no-such-snapshot` or `data-corrupt` for a bad part. */
export async function* unpacked(
  place: Place,
  name: string,
  count: number,
): AsyncGenerator<Uint8Array> {
  for (let index = 0; index < count; index++) {
    const part = partName(name, index);
    const tried = `Cannot read "${shownIn(place, part)}"`;
    const packed = await place.read(part);
    if (packed === undefined)
      throw new HutchError("no-such-snapshot", `${tried}: the file is missing`);
    yield await promisify(gunzip)(packed, { maxOutputLength: PackedSink.PART_BYTES }).catch(
      (cause: unknown) => {
        const message = `${tried}: the file is damaged (${messageOf(cause)})`;
        throw new HutchError("data-corrupt", message, { cause });
      },
    );
  }
}
