/** The lines of an export, for a reader that continues after its last key after a failure. */

import { concatBytes } from "../../base/bytes.ts";
import type { Client } from "../../client/client.ts";
import { readStream } from "../../client/wire/readings.ts";
import { bucketPath } from "../../client/wire/wire.ts";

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
