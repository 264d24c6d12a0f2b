/** Decodes a line of a watch for the application. */

import type { Codec } from "../values/codecs.ts";
import type { Changed } from "../values/types.ts";
import { absentEntry, bytesOfBase64url, entryIn } from "../wire/readings.ts";
import type { WatchLine } from "./watching.ts";

export async function changedOf<Value, Input>(
  line: WatchLine,
  codecOf: (key: string) => Codec<Value, Input>,
): Promise<Omit<Changed<Value>, "marker">> {
  const { keyB64, deleted, expired } = line;
  const key = line.key ?? keyB64 ?? "";
  const keyBytes = keyB64 === undefined ? undefined : bytesOfBase64url(keyB64);
  const entry = deleted === true ? absentEntry(key, "") : await entryIn(line, key, codecOf(key));
  return { key, keyBytes, entry, ...(expired && { expired }) };
}
