/**
 * The state of the key views in the URL: `#/keys/BUCKET?prefix=a%2F&by=%2F&key=a%2Fb`. Whatever is
 * on the page can be linked to, and the browser's back button works. Keys and prefixes that are not
 * UTF-8 are `key64` and `prefix64`.
 */
import { percentText } from "../../base/encoding/percent-text.ts";
import { toBase64url } from "../../client/values/base64.ts";
import { type Place, goTo, placeOf } from "../shell/place.ts";
import { type StoredKey, keyOfJson, keyOfText } from "./stored-key.ts";

export interface KeysPlace {
  readonly bucket: string;
  readonly prefix: StoredKey;
  /** The folder delimiter; empty for a flat list. */
  readonly delimiter: string;
  /** The key that is open. */
  readonly key: StoredKey | undefined;
  /** The open key starts in the editor if it does not exist. */
  readonly isNew: boolean;
}

export const DELIMITERS = ["/", ":", "-", "."] as const;

export function keysPlaceOf({ rest, query }: Place): KeysPlace {
  return {
    // The user may have typed the URL.
    bucket: percentText(rest) ?? rest,
    prefix: namedIn(query, "prefix") ?? keyOfText(""),
    delimiter: query.get("by") ?? "/",
    key: namedIn(query, "key"),
    isNew: query.has("new"),
  };
}

/** The current state in the URL. The page may not have been rendered since it changed. */
export const keysPlaceHere = (): KeysPlace => keysPlaceOf(placeOf(window.location.hash));

/** Changes a part of the address; the rest stays. */
export function move(part: Partial<KeysPlace>, step?: "no step back"): void {
  goTo(hashOf({ ...keysPlaceHere(), isNew: false, ...part }), step);
}

function namedIn(query: URLSearchParams, name: string): StoredKey | undefined {
  const [text, bytes] = [query.get(name), query.get(`${name}64`)];
  if (text !== null) return keyOfText(text);
  return bytes === null ? undefined : keyOfJson({ keyB64: bytes });
}

/** A bucket is enough. */
export function hashOf(place: Pick<KeysPlace, "bucket"> & Partial<KeysPlace>): string {
  const { bucket, prefix, delimiter = "/", key } = place;
  const query = new URLSearchParams();
  setNamed(query, "prefix", prefix);
  if (delimiter !== "/") query.set("by", delimiter);
  setNamed(query, "key", key);
  if (place.isNew === true) query.set("new", "1");
  const text = query.toString();
  return `#/keys/${encodeURIComponent(bucket)}${text === "" ? "" : `?${text}`}`;
}

function setNamed(query: URLSearchParams, name: string, stored: StoredKey | undefined): void {
  if (stored === undefined || stored.bytes.length === 0) return;
  if (stored.text?.isWellFormed() === true) query.set(name, stored.text);
  else query.set(`${name}64`, toBase64url(stored.bytes));
}
