/** The lines of an export, for a reader that continues after its last key after a failure. */

import { concatBytes, fromBase64url, startsWith, utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { readStream } from "../../client/wire/readings.ts";
import { bucketPath } from "../../client/wire/wire.ts";
import { withRetries } from "./with-retries.ts";

const NEWLINE = 0x0a;

/** The export breaks off before the first key that may follow a missing one, so a retry leaves no gap. */
export function wholeExport(
  client: Client,
  bucket: string,
  after: Uint8Array | undefined,
): Promise<ReadableStream<Uint8Array>> {
  const query = { after, whole: "true" };
  return client.exchange({ method: "GET", path: bucketPath("export", bucket), query }, readStream);
}

export interface WholeLines {
  readonly bytes: Uint8Array;
  readonly last: Uint8Array;
  readonly count: number;
}

/** Only whole lines reach the file: a partial line from a broken connection is requested again. */
export async function* wholeLines(stream: ReadableStream<Uint8Array>): AsyncGenerator<WholeLines> {
  let pending: Uint8Array[] = [];
  for await (const chunk of stream) {
    const end = chunk.lastIndexOf(NEWLINE) + 1;
    if (end > 0) {
      const bytes = concatBytes(...pending, chunk.subarray(0, end));
      const last = bytes.subarray(bytes.lastIndexOf(NEWLINE, bytes.length - 2) + 1);
      yield { bytes, last, count: countOf(bytes) };
      pending = [];
    }
    if (end < chunk.length) pending.push(chunk.subarray(end));
  }
  if (pending.length > 0) throw new Error("the export ended in the middle of a line");
}

function countOf(bytes: Uint8Array): number {
  let count = 0;
  for (let at = bytes.indexOf(NEWLINE); at >= 0; at = bytes.indexOf(NEWLINE, at + 1)) count++;
  return count;
}

/** Views of the lines, each with its line end. */
export function linesIn(bytes: Uint8Array): readonly Uint8Array[] {
  const lines: Uint8Array[] = [];
  for (let start = 0; start < bytes.length; start += lines.at(-1)!.length)
    lines.push(bytes.subarray(start, bytes.indexOf(NEWLINE, start) + 1 || bytes.length));
  return lines;
}

/** All lines after a key, across broken connections. Only failures without progress count against the retries. */
export async function* exportedLines(
  client: Client,
  bucket: string,
  after: Uint8Array | undefined,
): AsyncGenerator<WholeLines> {
  let open: AsyncGenerator<WholeLines> | undefined;
  const read = async (): Promise<IteratorResult<WholeLines>> => {
    const lines = open ?? wholeLines(await wholeExport(client, bucket, after));
    open = undefined;
    const next = await lines.next();
    open = lines;
    return next;
  };
  try {
    for (;;) {
      const { done, value } = await withRetries(read, "going on");
      if (done) return;
      after = keyOfLine(value.last);
      yield value;
    }
  } finally {
    await open?.return(undefined);
  }
}

const KEY_START = utf8('{"key":"');
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** The result may be a view of `line`. Only a key with escapes, or in base64, needs the parser. */
export function keyOfLine(line: Uint8Array): Uint8Array {
  const plain = line.subarray(KEY_START.length, line.indexOf(QUOTE, KEY_START.length));
  if (startsWith(line, KEY_START) && !plain.includes(BACKSLASH)) return plain;
  const { key, keyB64 } = Object(attempt(SyntaxError, () => JSON.parse(utf8Text(line) ?? "")));
  if (typeof key === "string") return utf8(key);
  const bytes = typeof keyB64 === "string" ? fromBase64url(keyB64) : undefined;
  if (bytes === undefined) throw new HutchError("bad-json", "the line has no key");
  return bytes;
}

/** Whether the bucket has a key or a tombstone. */
export async function isUsed(client: Client, bucket: string): Promise<boolean> {
  for await (const _ of await client.export(bucket)) return true;
  return false;
}
