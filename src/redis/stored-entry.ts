/**
 * A stored value as commands see it. Other interfaces store more than Redis knows: a content type, an encoding,
 * metadata, CRDTs, siblings, and values in chunks. Commands carry that along, or refuse.
 */
import type { Sibling } from "../quorum/operation.ts";
import { expectWhole } from "../quorum/whole-value.ts";
import type { Entry, Traits } from "./room.ts";
import { type StoredValue, decodeValue, encodeValue } from "./typed-value.ts";

export interface StoredEntry extends StoredValue {
  /** Unix milliseconds; 0 for never. */
  readonly expiresAtMs: number;
  /** Left out for a plain value without encoding and metadata. */
  readonly traits?: Traits | undefined;
  /** Where the value is in chunks; `bytes` is empty then. */
  readonly large?: Sibling["large"];
}

/** The newest live value of a key. Its bytes are those of the sibling, not a copy. */
export function newestOf(siblings: readonly Sibling[]): StoredEntry | undefined {
  const newest = siblings.find(({ isDeleted }) => !isDeleted);
  if (newest === undefined) return undefined;
  const { value: bytes, contentType, contentEncoding, meta, expiresAtMs, large } = newest;
  const hasOthers = siblings.some((other) => other !== newest && !other.isDeleted);
  const form = hasOthers ? "siblings" : newest.isMerged === true ? "crdt" : "plain";
  const isBare = form === "plain" && contentEncoding === "" && meta.length === 0;
  const traits = isBare ? undefined : ({ contentEncoding, meta, form } as const);
  return { bytes, contentType, expiresAtMs, traits, large };
}

export function entryOf(stored: StoredEntry | undefined): Entry | undefined {
  if (stored === undefined) return undefined;
  const { contentType, expiresAtMs, traits, large } = stored;
  if (large === undefined) return { value: decodeValue(stored), expiresAtMs, contentType, traits };
  // Only a command that needs the bytes is refused: `DEL`, `EXISTS` and `TTL` do not.
  const value = {
    kind: "string",
    get text(): string {
      expectWhole(stored);
      return "";
    },
  } as const;
  return { value, expiresAtMs, contentType, traits, isLarge: true };
}

export function storedOf({ value, expiresAtMs, contentType = "", traits }: Entry): StoredEntry {
  const stored = encodeValue(value);
  return { ...stored, contentType: stored.contentType || contentType, expiresAtMs, traits };
}
