/** The key of a record that has failed, for its report. */
import { base64url, fromBase64, fromBase64url, utf8Text } from "../base/bytes.ts";
import { attempt } from "../base/errors.ts";
import type { Row } from "./row.ts";

/** No valid key is longer. A report keeps many keys, so a longer one is cut. */
const KEY_LENGTH_MAX = 4096;
/** The key of a record whose members cannot be read is looked for in this much of it. */
const SEARCHED_LENGTH_MAX = 64 * 1024;
/** The member `key`, unless it follows a nested value, whose member it may be. */
const OWN_KEY = /^\{(?:[^"{[]|"(?:[^"\\]|\\.)*")*?"key"\s*:\s*("(?:[^"\\]|\\.)*")/;

/** At most one of the two is there. */
export type FailedKey = NonNullable<Row["refusedKey"]>;

/** @param members `undefined` if they could not be read */
export function failedKey(row: Row, members: FailedKey | undefined): FailedKey {
  const { key, keyB64 } = row.refusedKey ?? members ?? keyInText(row.json);
  if (key !== undefined) return { key: key.slice(0, KEY_LENGTH_MAX) };
  const bytes = keyB64 && decodedKey(keyB64.slice(0, 2 * KEY_LENGTH_MAX));
  if (!bytes) return {};
  const text = utf8Text(bytes);
  return text === undefined ? { keyB64: base64url(bytes) } : { key: text };
}

/** A record may have `keyB64` in either alphabet. */
export function decodedKey(keyB64: string): Uint8Array | undefined {
  return fromBase64url(keyB64) ?? fromBase64(keyB64);
}

/** The key of a record that is invalid in another member. */
export function keyInText(json: string): FailedKey {
  const [, literal] = OWN_KEY.exec(json.slice(0, SEARCHED_LENGTH_MAX)) ?? [];
  const key = literal && attempt(SyntaxError, (): string => JSON.parse(literal));
  return key === undefined ? {} : { key };
}
