/**
 * An entry as it is stored: a line of JSON, then the bytes that belong to it, one after the other.
 *
 *   {"head":{...},"lengths":[3,2]}\n  3 bytes  2 bytes
 */

import { concatBytes, utf8, utf8Text } from "../../base/bytes.ts";

const LINE_END = 10;

export interface Unpacked<Head> {
  readonly head: Head;
  readonly parts: readonly Uint8Array[];
}

export function pack<Head>({ head, parts }: Unpacked<Head>): Uint8Array {
  const line = JSON.stringify({ head, lengths: parts.map(({ length }) => length) });
  return concatBytes(utf8(`${line}\n`), ...parts);
}

/** Throws for data in another format. The caller knows what kind of head was stored under the key. */
export function unpack<Head>(stored: Uint8Array): Unpacked<Head> {
  const lineBytes = stored.indexOf(LINE_END);
  const { head, lengths } = JSON.parse(utf8Text(stored.subarray(0, lineBytes)) ?? "");
  let offset = lineBytes + 1;
  const parts = (lengths as number[]).map((length) => stored.subarray(offset, (offset += length)));
  if (offset === stored.length) return { head, parts };
  throw new Error(`Cannot read a cache entry: it has ${stored.length} bytes, want ${offset}`);
}
