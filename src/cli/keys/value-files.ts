/**
 * Values from files and into files, of any size: they are streamed, so a video needs no more memory
 * than an image.
 */

import { type Stats, createReadStream, fstatSync, readFileSync, statSync } from "node:fs";
import { concatBytes, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { systemReason } from "../../base/machine/system-reason.ts";
import type { UploadSource } from "../../client/operations/upload.ts";
import { visible } from "../console/terminal.ts";
import { type ExportTarget, openTarget } from "./export-target.ts";

/** A value up to this size is buffered, so that it can be retried on another node whatever its source. */
const SMALL_BYTES_MAX = 1024 * 1024;
/** The usual mode of a new file, before the user's `umask` is applied. */
const PUBLIC_MODE = 0o666;
const INTERRUPTIONS = ["SIGINT", "SIGTERM"] as const;
type Interruption = (typeof INTERRUPTIONS)[number];
/** The exit codes that shells report for these signals. */
const EXIT_BY_SIGNAL: Readonly<Record<Interruption, number>> = { SIGINT: 130, SIGTERM: 143 };

export interface ValueSource {
  readonly source: UploadSource;
  /** Derived from the file name; "" if that is inconclusive. */
  readonly contentType: string;
}

/** `-` is standard input, for both. */
export async function valueSource(
  value: string | undefined,
  file: string | undefined,
): Promise<ValueSource> {
  if (value !== undefined && file !== undefined)
    throw new HutchError(
      "usage",
      "Cannot take the value from the command line and from --file: give one",
    );
  if ((value ?? file) === "-") return fromStream(Bun.stdin.stream());
  if (value !== undefined) return { source: utf8(value), contentType: "" };
  if (file !== undefined) return fromFile(file);
  if (!process.stdin.isTTY) return fromStream(Bun.stdin.stream());
  throw new HutchError(
    "usage",
    "Cannot write without a value: give VALUE, --file, or standard input",
  );
}

async function fromFile(path: string): Promise<ValueSource> {
  try {
    const contentType = Bun.file(path).type;
    const stats: Stats = statSync(path);
    if (stats.isDirectory()) throw new Error("it is a folder");
    // Such as `--file <(command)`.
    if (!stats.isFile()) return await fromStream(createReadStream(path));
    const source =
      stats.size > SMALL_BYTES_MAX ? Bun.file(path).slice(0, stats.size) : readFileSync(path);
    return { source, contentType };
  } catch (error) {
    throw new HutchError("usage", `Cannot read --file "${visible(path)}": ${systemReason(error)}`);
  }
}

async function fromStream(stream: AsyncIterable<Uint8Array>): Promise<ValueSource> {
  const pieces = stream[Symbol.asyncIterator]();
  const first: Uint8Array[] = [];
  for (let length = 0; length <= SMALL_BYTES_MAX;) {
    const { done, value } = await pieces.next();
    if (done === true) return { source: concatBytes(...first), contentType: "" };
    first.push(value);
    length += value.length;
  }
  return { source: continued(first, pieces), contentType: "" };
}

async function* continued(
  first: readonly Uint8Array[],
  rest: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* first;
  yield* { [Symbol.asyncIterator]: () => rest };
}

/**
 * Streams a value to a file or to standard output. The file is replaced only when the value is
 * complete, and stays unchanged after a failure.
 */
export async function writeValue(
  stream: ReadableStream<Uint8Array>,
  file: string | undefined,
): Promise<void> {
  let target: ExportTarget | undefined;
  const leave = (signal: Interruption): never => {
    target?.breakOff();
    process.exit(EXIT_BY_SIGNAL[signal]);
  };
  // Installs the handlers before there is a file to clean up.
  for (const signal of INTERRUPTIONS) process.once(signal, leave);
  try {
    target = openTarget(file ?? "-", "a value is read anew", true, PUBLIC_MODE);
    for await (const piece of stream) await target.write(piece);
    target.finish();
  } catch (thrown) {
    target?.breakOff();
    throw thrown;
  } finally {
    for (const signal of INTERRUPTIONS) process.off(signal, leave);
  }
}

/** The bar is shown only for output to a file, not while the value goes to a terminal or another program. */
export function isWaitedFor(file: string | undefined): boolean {
  return file !== undefined || fstatSync(process.stdout.fd).isFile();
}
