/**
 * A long file as a series of gzip parts, each of which is a small object of its own.
 *
 *   users.ndjson  ->  users.ndjson.000000.gz  users.ndjson.000001.gz  ...
 *
 * `cat users.ndjson.*.gz | gunzip` gives the content back. Parts are uploaded while the next one fills.
 */

import { Readable } from "node:stream";
import { promisify } from "node:util";
import { createGunzip, gunzip, gzip } from "node:zlib";
import { HutchError, messageOf } from "../../base/errors.ts";
import { type Extent, type FileSink, type Place, shownIn } from "./place.ts";

/** The fastest level: higher ones cost several times the CPU for a few per cent. */
const LEVEL = 1;
const UNPACKED_CHUNK_BYTES = 64 * 1024;

export class PackedSink implements FileSink {
  /** The most content that one part holds. */
  static readonly PART_BYTES = 8 * 1024 * 1024;

  readonly #place: Place;
  readonly #name: string;
  #bytes: number;
  #parts: number;
  #filling = Buffer.allocUnsafe(0);
  #filledBytes = 0;
  /** The part that is on its way. It resolves with its buffer. */
  #upload: Promise<Buffer<ArrayBuffer>> | undefined;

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
    // A failed upload stays, so that no later `sync` succeeds.
    const free = (await this.#upload) ?? Buffer.allocUnsafe(0);
    const sent = this.#filling;
    const content = sent.subarray(0, this.#filledBytes);
    const name = partName(this.#name, this.#parts++);
    this.#filling = free;
    this.#filledBytes = 0;
    this.#bytes += content.length;
    this.#upload = promisify(gzip)(content, { level: LEVEL })
      .then((packed) => this.#place.write(name, packed))
      .then(() => sent);
    // A later part, or `sync`, reports a failure; until then it is not an unhandled rejection.
    void Promise.allSettled([this.#upload]);
  }
}

export function partName(name: string, index: number): string {
  return `${name}.${String(index).padStart(6, "0")}.gz`;
}

/**
 * The content of a file of `count` parts. Rejects with `no-such-snapshot` or `data-corrupt` for a bad part.
 *
 * @param chunkBytes a reader of many files at once holds a few such chunks of each, instead of a whole part
 */
export async function* unpacked(
  place: Place,
  name: string,
  count: number,
  chunkBytes?: number,
): AsyncGenerator<Uint8Array> {
  for (let index = 0; index < count; index++) {
    const part = partName(name, index);
    try {
      if (chunkBytes === undefined) yield await wholePart(place, part);
      else yield* streamedPart(place.stream(part, chunkBytes));
    } catch (cause) {
      if (cause instanceof HutchError) throw cause;
      const message = `Cannot read "${shownIn(place, part)}": the file is damaged (${messageOf(cause)})`;
      throw new HutchError("data-corrupt", message, { cause });
    }
  }
}

async function wholePart(place: Place, part: string): Promise<Uint8Array> {
  const packed = await place.read(part);
  if (packed !== undefined)
    return promisify(gunzip)(packed, { maxOutputLength: PackedSink.PART_BYTES });
  throw new HutchError(
    "no-such-snapshot",
    `Cannot read "${shownIn(place, part)}": the file is missing`,
  );
}

async function* streamedPart(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const content = createGunzip({ chunkSize: UNPACKED_CHUNK_BYTES });
  const packed = Readable.from(chunks, { objectMode: false });
  packed.on("error", (error) => content.destroy(error));
  let bytes = 0;
  try {
    for await (const chunk of packed.pipe(content)) {
      bytes += chunk.length;
      if (bytes > PackedSink.PART_BYTES) throw new RangeError("the part is too long");
      yield chunk;
    }
  } finally {
    packed.destroy();
  }
}
