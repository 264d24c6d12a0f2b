/**
 * A file of a backup with its length and SHA-256 sum, which a manifest keeps. Both describe the content before
 * compression, so they hold in every kind of place.
 */

import { HutchError } from "../../base/errors.ts";
import { partName, unpacked } from "../places/packed-file.ts";
import { type Extent, type FileSink, type Place, shownIn } from "../places/place.ts";

export interface SavedFile extends Extent {
  readonly name: string;
  /** In hexadecimal digits. */
  readonly sha256: string;
}

/** Path components of letters, digits and a few signs: a manifest cannot name a file outside its place. */
const FILE_NAME = /^[\w~][\w.~-]*(?:\/[\w~][\w.~-]*)*$/;

export class SavedFileWriter implements AsyncDisposable {
  readonly #name: string;
  readonly #sink: FileSink;
  readonly #hasher: Bun.CryptoHasher;

  private constructor(name: string, sink: FileSink, hasher: Bun.CryptoHasher) {
    this.#name = name;
    this.#sink = sink;
    this.#hasher = hasher;
  }

  static async create(place: Place, name: string): Promise<SavedFileWriter> {
    const sink = await place.create(name);
    return new SavedFileWriter(name, sink, new Bun.CryptoHasher("sha256"));
  }

  /**
   * Continues after the content that an earlier `sync` described. Reads that content again, and
   * rejects as `readSavedFile`.
   */
  static async resume(place: Place, kept: SavedFile): Promise<SavedFileWriter> {
    const hasher = new Bun.CryptoHasher("sha256");
    const writer = new SavedFileWriter(kept.name, await place.create(kept.name, kept), hasher);
    try {
      for await (const chunk of readSavedFile(place, kept)) hasher.update(chunk);
      return writer;
    } catch (error) {
      await writer[Symbol.asyncDispose]();
      throw error;
    }
  }

  write(bytes: Uint8Array): Promise<void> {
    this.#hasher.update(bytes);
    return this.#sink.write(bytes);
  }

  /** Makes the content so far durable and describes it; writing may go on. */
  async sync(): Promise<SavedFile> {
    const extent = await this.#sink.sync();
    return { name: this.#name, ...extent, sha256: this.#hasher.copy().digest("hex") };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#sink.close();
  }
}

/** Stores a whole file durably. A failure may leave a part of it, which no manifest names. */
export async function writeSavedFile(
  place: Place,
  name: string,
  content: AsyncIterable<Uint8Array>,
): Promise<SavedFile> {
  await using writer = await SavedFileWriter.create(place, name);
  for await (const chunk of content) await writer.write(chunk);
  return await writer.sync();
}

/**
 * Streams the content. After the last chunk it rejects with `data-corrupt` where the length or the sum differs, so the
 * content counts only when the stream has ended. A missing file rejects with `no-such-snapshot`.
 */
export async function* readSavedFile(
  place: Place,
  file: SavedFile,
  chunkBytesMax?: number,
): AsyncGenerator<Uint8Array> {
  const { name, parts } = file;
  const hasher = new Bun.CryptoHasher("sha256");
  let bytes = 0;
  for await (const chunk of parts === undefined
    ? place.stream(name, chunkBytesMax)
    : unpacked(place, name, parts, chunkBytesMax)) {
    hasher.update(chunk);
    bytes += chunk.length;
    yield chunk;
  }
  const tried = `Cannot use "${shownIn(place, name)}"`;
  if (bytes !== file.bytes)
    throw new HutchError("data-corrupt", `${tried}: it has ${bytes} bytes, want ${file.bytes}`);
  if (hasher.digest("hex") !== file.sha256)
    throw new HutchError("data-corrupt", `${tried}: its SHA-256 sum differs from the saved one`);
}

/** Whether reading has failed because a file is damaged or missing, and not because its place is unreachable. */
export function isDamage(error: unknown): error is HutchError {
  return error instanceof HutchError && ["data-corrupt", "no-such-snapshot"].includes(error.code);
}

/** The names in the place that hold the file. */
export function storedNamesOf({ name, parts }: SavedFile): readonly string[] {
  if (parts === undefined) return [name];
  return Array.from({ length: parts }, (_, index) => partName(name, index));
}

/** Checks a value that was read from a manifest. */
export function isSavedFile(json: unknown): json is SavedFile {
  const { name, bytes, parts, sha256 }: Record<string, unknown> = Object(json);
  return (
    typeof name === "string" &&
    FILE_NAME.test(name) &&
    isCount(bytes) &&
    (parts === undefined || (isCount(parts) && parts <= bytes)) &&
    typeof sha256 === "string" &&
    /^[0-9a-f]{64}$/.test(sha256)
  );
}

export function isCount(json: unknown): json is number {
  return typeof json === "number" && Number.isSafeInteger(json) && json >= 0;
}
