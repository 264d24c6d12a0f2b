/**
 * A key as the page has it: its bytes, and their text where they are UTF-8.
 *
 * A listing gives `key` or `keyB64`.
 *
 * A label is exactly one line: control characters and those that turn the direction of writing are
 * spelled out, so that no key looks like another one. So are unusual spaces, and a space that is not
 * alone between two other characters is shown as "␣".
 */
import { EMPTY_BYTES, utf8, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import { visible } from "../../base/text/visible.ts";
import { fromBase64url, toBase64url } from "../../client/values/base64.ts";

export interface StoredKey {
  readonly bytes: Uint8Array;
  /** `undefined` where the bytes are not UTF-8. */
  readonly text: string | undefined;
}

export interface NamedInJson {
  readonly key?: string;
  readonly keyB64?: string;
}

export function keyOfText(text: string): StoredKey {
  return { bytes: utf8(text), text };
}

export function keyOfBytes(bytes: Uint8Array): StoredKey {
  return { bytes, text: utf8Text(bytes) };
}

/** Returns the empty key for invalid base64, which the user may have typed into the URL. */
export function keyOfJson({ key, keyB64 = "" }: NamedInJson): StoredKey {
  if (key !== undefined) return keyOfText(key);
  return keyOfBytes(attempt(Error, () => fromBase64url(keyB64)) ?? EMPTY_BYTES);
}

/** A group of a listing is a string, or an object where it is not UTF-8. */
export function keyOfPrefix(prefix: string | { readonly prefixB64: string }): StoredKey {
  return typeof prefix === "string" ? keyOfText(prefix) : keyOfJson({ keyB64: prefix.prefixB64 });
}

/** A path is percent-encoded bytes; any other character stands for itself. */
export function keyOfPath(path: string): StoredKey {
  const bytes = Array.from(path.matchAll(/%([0-9a-f]{2})|[^]/gi), ([character, escaped]) =>
    escaped === undefined ? character.charCodeAt(0) : Number.parseInt(escaped, 16),
  );
  return keyOfBytes(Uint8Array.from(bytes));
}

/** Shows bytes that are not UTF-8 as in source code: ASCII as it is, the rest as `\xff`. */
export function labelOf({ bytes, text }: StoredKey): string {
  if (text !== undefined) return withSpacesShown(visible(text));
  const escaped = (character: string): string =>
    `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return withSpacesShown(String.fromCharCode(...bytes).replaceAll(/[^ -~]/g, escaped));
}

function withSpacesShown(label: string): string {
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return label
    .replaceAll(/(?! )[\p{Zs}␣]/gu, escaped)
    .replaceAll(/ {2,}|^ | $/g, (spaces) => "␣".repeat(spaces.length));
}

/** Equal only for equal keys. It serves as the key of list items. */
export function identityOf({ bytes }: StoredKey): string {
  return toBase64url(bytes);
}
