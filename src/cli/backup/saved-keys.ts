/** The keys of one bucket of a backup, in either format (`manifest.ts`). */

import { compareBytes, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { LineReader } from "../../base/line-reader.ts";
import { counted, sizeText } from "../console/table.ts";
import { firstFormatLargeKeys } from "./first-format.ts";
import { type Backup, type BucketContents, keysFileOf, spanOf } from "./manifest.ts";
import { type Place, shownIn } from "./place.ts";
import { type SavedFile, readSavedFile } from "./saved-file.ts";
import { LINE_BYTES_MAX, type SavedLine, parseSavedLine } from "./saved-line.ts";
import { latestLines } from "./sorted-runs.ts";

const RUNS = ["file", "largeIndex"] as const;
type Run = (typeof RUNS)[number];

export interface SavedKey {
  /** The line that a node gets, with its newline. */
  readonly line: Uint8Array;
  /** The large values that follow the line. Each call reads one anew. */
  readonly large: readonly (() => AsyncIterable<Uint8Array>)[];
}

export class SavedKeys {
  /** `undefined` in the first format. */
  readonly contents: BucketContents | undefined;
  readonly #backup: Backup;
  readonly #bucket: string;

  constructor(backup: Backup, bucket: string, contents: BucketContents | undefined) {
    this.#backup = backup;
    this.#bucket = bucket;
    this.contents = contents;
  }

  /** By bucket; a cache has none. */
  static of(backup: Backup): ReadonlyMap<string, SavedKeys> {
    const { buckets, contents = [] } = backup.manifest;
    const byBucket = new Map(contents.map((one) => [one.bucket, one]));
    const stored = buckets.filter(({ cache }) => !cache);
    return new Map(
      stored.map(({ name }) => [name, new SavedKeys(backup, name, byBucket.get(name))]),
    );
  }

  /** Always in the same order. Damage is reported at the end of a file at the latest. */
  async *[Symbol.asyncIterator](): AsyncGenerator<SavedKey> {
    const { place, manifest } = this.#backup;
    const { contents } = this;
    const name = contents?.file.name ?? keysFileOf(this.#bucket);
    const chunks =
      contents === undefined ? place.stream(name) : readSavedFile(place, contents.file);
    for await (const line of linesIn(chunks, shownIn(place, name))) yield { line, large: [] };
    if (contents === undefined)
      yield* firstFormatLargeKeys(place, this.#bucket, spanOf(manifest).untilMs);
    if (contents?.largeIndex === undefined) return;
    for await (const saved of largeKeysIn(place, contents.largeIndex)) yield largeKey(place, saved);
  }

  /** All keys in key order, with or without large values. */
  sorted(): AsyncGenerator<SavedKey> {
    const { contents } = this;
    if (contents === undefined) return this.#sortedFirstFormat();
    if (contents.largeIndex === undefined) return this[Symbol.asyncIterator]();
    return merged([{ place: this.#backup.place, contents }]);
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

  /** Reads every file to its end. Returns the number of keys, tombstones included. */
  async verify(): Promise<number> {
    const { place } = this.#backup;
    const name = shownIn(place, keysFileOf(this.#bucket));
    let count = 0;
    for await (const { line, large } of this) {
      count++;
      // Without a sum, the form of the line is all that can be checked.
      if (this.contents === undefined) parsedAt(line, name, count);
      for (const read of large) for await (const _ of read());
    }
    const { keys = count, tombstones = 0 } = this.contents ?? {};
    if (count === keys + tombstones) return count;
    throw new HutchError(
      "data-corrupt",
      `Cannot use "${name}": it has ${count} keys, want ${keys + tombstones}`,
    );
  }
}

/** The files of a bucket in one folder. */
interface Layer {
  readonly place: Place;
  readonly contents: BucketContents;
}

/** @param run only the keys whose latest line is in this kind of file */
async function* merged(layers: readonly Layer[], run?: Run): AsyncGenerator<SavedKey> {
  const files = layers.flatMap(({ place, contents }) =>
    RUNS.flatMap((kind) => {
      const file = contents[kind];
      if (file === undefined) return [];
      return { place, kind, shown: shownIn(place, file.name), chunks: readSavedFile(place, file) };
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

async function* linesIn(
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

/** `20,000 keys, 12 tombstones, 3 large values, 24 MiB` */
export function contentsText(contents: readonly BucketContents[]): string {
  const sum = (of: (one: BucketContents) => number): number =>
    contents.reduce((all, one) => all + of(one), 0);
  const [tombstones, large] = [sum((one) => one.tombstones), sum((one) => one.largeValues)];
  return [
    counted(
      sum(({ keys }) => keys),
      "key",
    ),
    ...(tombstones > 0 ? [counted(tombstones, "tombstone")] : []),
    ...(large > 0 ? [counted(large, "large value")] : []),
    sizeText(sum(({ file, largeBytes }) => file.bytes + largeBytes)),
  ].join(", ");
}
