/**
 * A long file as a series of gzip parts, each of which is a small object of its own.
 *
 *   users.ndjson  ->  users.ndjson.000000.gz  users.ndjson.000001.gz  ...
 *
 * `cat users.ndjson.*.gz | gunzip` gives the content back. One part is uploaded while the next one fills.
 */

import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { HutchError, messageOf } from "../../base/errors.ts";
import { type Extent, type FileSink, type Place, shownIn } from "./place.ts";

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
  /** The buffer of the part that is being uploaded. */
  #sent = Buffer.allocUnsafe(0);
  #upload: Promise<void> = Promise.resolve();

  constructor(place: Place, name: string, kept?: Extent) {
    this.#place = place;
    this.#name = name;
    this.#bytes = kept?.bytes ?? 0;
    this.#parts = kept?.parts ?? 0;
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let start = 0; start < bytes.length;) {
      const piece = bytes.subarray(start, start + PackedSink.PART_BYTES - this.#filledBytes);
      this.#reserve(this.#filledBytes + piece.length);
      this.#filling.set(piece, this.#filledBytes);
      this.#filledBytes += piece.length;
      start += piece.length;
      if (this.#filledBytes === PackedSink.PART_BYTES) await this.#sendPart();
    }
  }

  async sync(): Promise<Extent> {
    if (this.#filledBytes > 0) await this.#sendPart();
    await this.#upload;
    return { bytes: this.#bytes, parts: this.#parts };
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#upload]);
  }

  /** The buffer grows by doubling, so that thousands of short files do not take a whole part each. */
  #reserve(bytes: number): void {
    if (bytes <= this.#filling.length) return;
    const larger = Buffer.allocUnsafe(Math.min(PackedSink.PART_BYTES, 2 * bytes));
    larger.set(this.#filling.subarray(0, this.#filledBytes));
    this.#filling = larger;
  }

  async #sendPart(): Promise<void> {
    await this.#upload;
    const content = this.#filling.subarray(0, this.#filledBytes);
    const name = partName(this.#name, this.#parts++);
    [this.#filling, this.#sent] = [this.#sent, this.#filling];
    this.#filledBytes = 0;
    this.#bytes += content.length;
    this.#upload = promisify(gzip)(content, { level: LEVEL }).then((packed) =>
      this.#place.write(name, packed),
    );
    // The next part, or `sync`, reports a failure; until then it is not an unhandled rejection.
    void Promise.allSettled([this.#upload]);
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
