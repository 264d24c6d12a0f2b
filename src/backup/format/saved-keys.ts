/** The keys of one bucket of a backup, in any format (`manifest.ts`). A chain is one stream. */

import { compareBytes, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { LineReader } from "../../base/encoding/line-reader.ts";
import { firstFormatLargeKeys } from "./first-format.ts";
import {
  type Backup,
  type BucketContents,
  type NamedBucket,
  keysFileOf,
  spanOf,
} from "./manifest.ts";
import { type Place, shownIn } from "../places/place.ts";
import { type SavedFile, isDamage, readSavedFile } from "./saved-file.ts";
import { LINE_BYTES_MAX, type SavedLine, parseSavedLine } from "./saved-line.ts";
import { RUN_CHUNK_BYTES, latestLines } from "./sorted-runs.ts";

const RUNS = ["file", "largeIndex"] as const;
type Run = (typeof RUNS)[number];

export interface SavedKey {
  /** The line that a node gets, with its newline. */
  readonly line: Uint8Array;
  /** The large values that follow the line. Each call reads one anew. */
  readonly large: readonly (() => AsyncIterable<Uint8Array>)[];
}

/** The files of a bucket in a full backup or in one recovery point. */
export interface Layer {
  readonly place: Place;
  readonly contents: BucketContents;
  /** For a recovery point: the end of the one that it builds on. */
  readonly previousAt?: string | undefined;
}

export class SavedKeys {
  /** `undefined` in the first format. In a chain the counts are upper bounds, because keys repeat. */
  readonly contents: BucketContents | undefined;
  readonly #backup: Backup;
  readonly #bucket: string;
  /** The latest is last; `undefined` in the first format. */
  readonly #layers: readonly Layer[] | undefined;

  constructor(backup: Backup, bucket: string, layers: readonly Layer[] | undefined) {
    this.#backup = backup;
    this.#bucket = bucket;
    this.#layers = layers;
    this.contents = layers && totalOf(bucket, layers);
  }

  /** By bucket; a cache has none. */
  static of(backup: Backup): ReadonlyMap<string, SavedKeys> {
    const layers = backup.manifest.contents && layersOf(backup);
    return new Map(
      durableNames(backup.manifest.buckets).map((name) => [
        name,
        new SavedKeys(backup, name, layers && (layers.get(name) ?? [])),
      ]),
    );
  }

  /** The ordinary keys, then those with large values. Damage is reported at the end of a file at the latest. */
  [Symbol.asyncIterator](): AsyncGenerator<SavedKey> {
    const layers = this.#layers;
    if (layers === undefined) return this.#firstFormat();
    return layers.length === 1 ? keysIn(layers[0]!) : bothRuns(layers);
  }

  /** All keys in key order, with or without large values. */
  sorted(): AsyncGenerator<SavedKey> {
    const layers = this.#layers;
    if (layers === undefined) return this.#sortedFirstFormat();
    return layers.some(hasLargeIndex) ? merged(layers) : this[Symbol.asyncIterator]();
  }

  async *#firstFormat(): AsyncGenerator<SavedKey> {
    const { place, manifest } = this.#backup;
    const name = keysFileOf(this.#bucket);
    for await (const line of linesIn(place.stream(name), shownIn(place, name)))
      yield { line, large: [] };
    yield* firstFormatLargeKeys(place, this.#bucket, spanOf(manifest).untilMs);
  }

  async *#sortedFirstFormat(): AsyncGenerator<SavedKey> {
    const { place, manifest } = this.#backup;
    const name = keysFileOf(this.#bucket);
    const keyOf = (line: Uint8Array): Uint8Array => parseSavedLine(line, 0).key;
    const others = firstFormatLargeKeys(place, this.#bucket, spanOf(manifest).untilMs, "key");
    let other = await others.next();
    for await (const line of linesIn(place.stream(name), shownIn(place, name))) {
      while (other.done !== true && compareBytes(other.value.key, keyOf(line)) < 0) {
        yield other.value;
        other = await others.next();
      }
      yield { line, large: [] };
    }
    if (other.done !== true) yield other.value;
    yield* others;
  }

  /** Reads every file to its end. Returns the number of lines, tombstones included. */
  async verify(onKey?: () => void): Promise<number> {
    let count = 0;
    for (const layer of this.#layers ?? []) count += await verifyLayer(layer, onKey);
    if (this.#layers !== undefined) return count;
    const name = shownIn(this.#backup.place, keysFileOf(this.#bucket));
    for await (const { line, large } of this) {
      // Without a sum, the form of the line is all that can be checked.
      parsedAt(line, name, ++count);
      for (const read of large) for await (const _ of read());
    }
    return count;
  }
}

export function durableNames(buckets: readonly NamedBucket[]): string[] {
  return buckets.filter(({ cache }) => !cache).map(({ name }) => name);
}

function layersOf({ place, manifest, layers }: Backup): ReadonlyMap<string, readonly Layer[]> {
  const byBucket = new Map<string, Layer[]>();
  let previousAt: string | undefined;
  for (const layer of layers ?? [{ ...manifest, place }]) {
    // A point has no tombstones of a bucket that was deleted, so its earlier keys end here.
    const names = layer.buckets && new Set(durableNames(layer.buckets));
    for (const name of byBucket.keys()) if (names?.has(name) === false) byBucket.delete(name);
    for (const contents of layer.contents ?? [])
      byBucket.getOrInsert(contents.bucket, []).push({ place: layer.place, contents, previousAt });
    previousAt = layer.at;
  }
  return byBucket;
}

function totalOf(bucket: string, layers: readonly Layer[]): BucketContents {
  if (layers.length === 1) return layers[0]!.contents;
  const sum = (of: (one: BucketContents) => number): number =>
    layers.reduce((all, { contents }) => all + of(contents), 0);
  return {
    bucket,
    keys: sum((one) => one.keys),
    tombstones: sum((one) => one.tombstones),
    largeValues: sum((one) => one.largeValues),
    largeBytes: sum((one) => one.largeBytes),
    file: { name: keysFileOf(bucket), bytes: sum((one) => one.file.bytes), sha256: "" },
  };
}

/** Returns the number of its lines. The error of a damaged recovery point has `lastGoodAt` in its data. */
export async function verifyLayer(layer: Layer, onKey?: () => void): Promise<number> {
  const { keys, tombstones, file } = layer.contents;
  let count = 0;
  try {
    for await (const { large } of keysIn(layer)) {
      count++;
      onKey?.();
      for (const read of large) for await (const _ of read());
    }
    if (count === keys + tombstones) return count;
    const why = `it has ${count} keys, want ${keys + tombstones}`;
    throw new HutchError("data-corrupt", `Cannot use "${shownIn(layer.place, file.name)}": ${why}`);
  } catch (cause) {
    if (!isDamage(cause) || layer.previousAt === undefined) throw cause;
    throw new HutchError(cause.code, cause.message, {
      cause,
      data: { lastGoodAt: layer.previousAt },
    });
  }
}

export async function* keysIn({ place, contents }: Layer): AsyncGenerator<SavedKey> {
  const { file, largeIndex } = contents;
  for await (const line of linesIn(readSavedFile(place, file), shownIn(place, file.name)))
    yield { line, large: [] };
  if (largeIndex === undefined) return;
  for await (const saved of largeKeysIn(place, largeIndex)) yield largeKey(place, saved);
}

const hasLargeIndex = ({ contents }: Layer): boolean => contents.largeIndex !== undefined;

async function* bothRuns(layers: readonly Layer[]): AsyncGenerator<SavedKey> {
  yield* merged(layers, "file");
  if (layers.some(hasLargeIndex)) yield* merged(layers, "largeIndex");
}

/** @param run only the keys whose latest line is in this kind of file */
async function* merged(layers: readonly Layer[], run?: Run): AsyncGenerator<SavedKey> {
  const files = layers.flatMap(({ place, contents, previousAt }) =>
    RUNS.flatMap((kind) => {
      const file = contents[kind];
      if (file === undefined) return [];
      const chunks = readSavedFile(
        place,
        file,
        previousAt === undefined ? undefined : RUN_CHUNK_BYTES,
      );
      return { place, kind, shown: shownIn(place, file.name), chunks };
    }),
  );
  for await (const { file, line } of latestLines(files))
    if (run === undefined || file.kind === run)
      yield file.kind === "file"
        ? { line, large: [] }
        : largeKey(file.place, parseSavedLine(line, 0));
}

function largeKey(place: Place, { exported, files }: SavedLine): SavedKey {
  return {
    line: utf8(`${JSON.stringify(exported)}\n`),
    large: files.map((file) => () => readSavedFile(place, file)),
  };
}

export async function* largeKeysIn(place: Place, index: SavedFile): AsyncGenerator<SavedLine> {
  const name = shownIn(place, index.name);
  let number = 0;
  for await (const line of linesIn(readSavedFile(place, index), name))
    yield parsedAt(line, name, ++number);
}

export async function* linesIn(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<Uint8Array> {
  await using reader = new LineReader(chunks, LINE_BYTES_MAX);
  for (;;) {
    const line = await reader.line().catch((cause: unknown) => {
      if (
        !(cause instanceof HutchError) ||
        !["bad-request", "value-too-large"].includes(cause.code)
      )
        throw cause;
      throw new HutchError("data-corrupt", `Cannot use "${name}": a line has no end`, { cause });
    });
    if (line === undefined) return;
    yield line;
  }
}

function parsedAt(line: Uint8Array, name: string, number: number): SavedLine {
  try {
    return parseSavedLine(line, Date.now());
  } catch (cause) {
    if (!(cause instanceof HutchError)) throw cause;
    throw new HutchError(cause.code, `Cannot use "${name}": line ${number} is damaged`, { cause });
  }
}
