/** The digests of saved large values, by which a node recognises bytes that it has without an upload. */

import { EMPTY_BYTES, base64url, joinBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { LineReader } from "../../base/encoding/line-reader.ts";
import { CHUNK_BYTES, digestWith } from "../../cluster/keys/large/large-values.ts";
import type { SavedKey } from "../format/saved-keys.ts";

interface EntryJson {
  readonly values: readonly { readonly large?: { readonly size: number; digest?: string } }[];
}

/** Returns the key's line with a digest beside each size. A node must have accepted the line. */
export async function withDigests({ line, large }: SavedKey): Promise<Uint8Array> {
  const json: { record: { entries: readonly EntryJson[] } } = JSON.parse(utf8Text(line)!);
  const named = json.record.entries.flatMap(({ values }) =>
    values.flatMap((one) => one.large ?? []),
  );
  for (const [at, value] of named.entries())
    value.digest = base64url(await digestOf(large[at]!(), value.size));
  return utf8(`${JSON.stringify(json)}\n`);
}

async function digestOf(body: AsyncIterable<Uint8Array>, sizeBytes: number): Promise<Uint8Array> {
  await using reader = new LineReader(body, 0);
  let digest: Uint8Array = EMPTY_BYTES;
  for (let left = sizeBytes; left > 0; left -= CHUNK_BYTES) {
    const pieces = await Array.fromAsync(reader.bytes(Math.min(left, CHUNK_BYTES)));
    digest = digestWith(digest, joinBytes(pieces));
  }
  return digest;
}
