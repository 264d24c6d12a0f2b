/** What `hutch import` has to know of a record that it only passes on. */
import { utf8 } from "../../base/bytes.ts";
import { decodedKey } from "../../records/failed-key.ts";
import type { Members } from "../../records/members.ts";

/** It also matches some plain values, which then only lose a retry and their concurrency. */
export const INCREMENT = /"patch"\s*:\s*(?:"\s*)?\{.*"increment\\?"/s;

export function keyBytesIn({ key, keyB64 }: Members): Uint8Array | undefined {
  if (keyB64 !== undefined) return decodedKey(keyB64);
  return key === undefined ? undefined : utf8(key);
}
