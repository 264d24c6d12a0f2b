/**
 * A k-way merge of files whose lines are in key order. Of several lines of a key, that of the latest file replaces the
 * others.
 *
 * Memory: one chunk of each file, and one line. A run reads only the key of its next line, and a replaced line is never
 * put together, because a long value may be in every file.
 */

import { Buffer } from "node:buffer";
import { bisect } from "../../base/collections/bisect.ts";
import { EMPTY_BYTES, compareBytes, joinBytes } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { LINE_BYTES_MAX, keyIn } from "./saved-line.ts";

/** The files of recovery points are read in such chunks, because many are open at once. */
export const RUN_CHUNK_BYTES = 256 * 1024;
const NEWLINE = 0x0a;
/** It follows the key. Within a string these quotes would be escaped. */
const RECORD_MARK = Buffer.from(',"record":');
/** More than the longest key with every byte escaped. */
const HEAD_BYTES_MAX = 32 * 1024;

export interface SortedFile {
  readonly shown: string;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** @param files the latest last */
export async function* latestLines<File extends SortedFile>(
  files: readonly File[],
): AsyncGenerator<{ readonly file: File; readonly line: Uint8Array }> {
  await using opened = new AsyncDisposableStack();
  /** The run with the next line is last. */
  const queue: Run[] = [];
  const enqueue = (run: Run): void => {
    const place = bisect(queue.length, (at) => run.precedes(queue[at]!));
    queue.splice(place, 0, run);
  };
  for (const [rank, file] of files.entries()) {
    const run = opened.use(new Run(file, rank));
    if (await run.findKey()) enqueue(run);
  }
  let lastKey: Uint8Array = EMPTY_BYTES;
  for (let run = queue.pop(); run !== undefined; run = queue.pop()) {
    const isLatest = compareBytes(run.key, lastKey) > 0;
    lastKey = run.key;
    const line = await run.passLine(isLatest);
    if (isLatest) yield { file: files[run.rank]!, line };
    if (await run.findKey()) enqueue(run);
  }
}

/** The key of a line, from its beginning; `undefined` if these bytes do not have it. */
export function parseLineHead(bytes: Buffer): Uint8Array | undefined {
  const end = bytes.indexOf(RECORD_MARK);
  if (end < 0 || end > HEAD_BYTES_MAX) return undefined;
  const json: unknown = attempt(SyntaxError, () =>
    JSON.parse(`${bytes.toString("utf8", 0, end)}}`),
  );
  return keyIn(Object(json));
}

class Run implements AsyncDisposable {
  key: Uint8Array = EMPTY_BYTES;
  readonly rank: number;
  readonly #shown: string;
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Buffer = Buffer.alloc(0);

  constructor({ shown, chunks }: SortedFile, rank: number) {
    this.rank = rank;
    this.#shown = shown;
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  precedes(other: Run): boolean {
    return (compareBytes(this.key, other.key) || other.rank - this.rank) < 0;
  }

  /** Call this at the beginning of a line. Returns false at the end of the file. */
  async findKey(): Promise<boolean> {
    let key = parseLineHead(this.#rest);
    while (key === undefined && this.#rest.length <= HEAD_BYTES_MAX && (await this.#fill()))
      key = parseLineHead(this.#rest);
    if (this.#rest.length === 0) return false;
    if (key === undefined) throw this.#damaged("a line has no key");
    if (compareBytes(key, this.key) <= 0) throw this.#damaged("its keys are out of order");
    this.key = key;
    return true;
  }

  /** Returns the line with its newline if it is wanted, and otherwise no bytes. */
  async passLine(isWanted: boolean): Promise<Uint8Array> {
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    do {
      const end = this.#rest.indexOf(NEWLINE) + 1;
      const length = end || this.#rest.length;
      if (isWanted) pieces.push(this.#rest.subarray(0, length));
      this.#rest = this.#rest.subarray(length);
      if (end > 0) return pieces.length === 1 ? pieces[0]! : joinBytes(pieces);
      bytes += length;
    } while (bytes <= LINE_BYTES_MAX && (await this.#fill()));
    throw this.#damaged("a line has no end");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.();
  }

  async #fill(): Promise<boolean> {
    const next = await this.#chunks.next();
    if (next.done === true) return false;
    const bytes = this.#rest.length === 0 ? next.value : joinBytes([this.#rest, next.value]);
    this.#rest = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    return true;
  }

  #damaged(why: string): HutchError {
    return new HutchError("data-corrupt", `Cannot use "${this.#shown}": ${why}`);
  }
}
