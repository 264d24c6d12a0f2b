/**
 * A stored value as commands see it. Other interfaces store more than Redis knows: a content type, an encoding,
 * metadata, CRDTs, siblings, and values in chunks. Commands carry that along, or refuse.
 */
import { equalBytes } from "../../base/bytes.ts";
import type { BucketProperties, Sibling } from "../../quorum/operation.ts";
import { expectWhole } from "../../quorum/whole-value.ts";
import type { Entry, Traits } from "../limits/room.ts";
import { type StoredValue, decodeValue, encodeValue, kindOf } from "./typed-value.ts";
import { byteText } from "../byte-text.ts";
import { scoreOf } from "../reply.ts";
import { united } from "./united-siblings.ts";

const NUMBER_BYTES_MAX = 64;

export interface StoredEntry extends StoredValue {
  /** Unix milliseconds; 0 for never. */
  readonly expiresAtMs: number;
  /** Left out for a plain value without encoding and metadata. */
  readonly traits?: Traits | undefined;
  /** Where the value is in chunks; `bytes` is empty then. */
  readonly large?: Sibling["large"];
}

/**
 * The values that commands see, the newest first. A delete hides the older ones, and so does the newest sibling once it
 * has expired. Nothing is hidden in a linked bucket, where the other cluster has acknowledged its own sibling.
 */
export function liveOf(
  siblings: readonly Sibling[],
  { links }: Pick<BucketProperties, "links">,
): readonly Sibling[] {
  if (siblings.length === 1 && !siblings[0]!.isDeleted) return siblings;
  const live: Sibling[] = [];
  for (const sibling of siblings) {
    if (!sibling.isDeleted) live.push(sibling);
    else if (links.length === 0 && (sibling.expiresAtMs === 0 || live.length === 0)) break;
  }
  return live;
}

/** Its bytes are those of the sibling, not a copy. */
function newestOf(live: readonly Sibling[]): StoredEntry | undefined {
  const newest = live[0];
  if (newest === undefined) return undefined;
  const { value: bytes, contentType, contentEncoding, meta, expiresAtMs, large } = newest;
  const form = live.length > 1 ? "siblings" : newest.isMerged === true ? "crdt" : "plain";
  const isBare = form === "plain" && contentEncoding === "" && meta.length === 0;
  const traits = isBare ? undefined : ({ contentEncoding, meta, form } as const);
  return { bytes, contentType, expiresAtMs, traits, large };
}

/** The value that commands start from: in a linked bucket the union of sibling collections, else the newest. */
export function visibleOf(
  siblings: readonly Sibling[],
  properties: Pick<BucketProperties, "links">,
): StoredEntry | undefined {
  const live = liveOf(siblings, properties);
  const newest = newestOf(live);
  if (newest?.traits?.form !== "siblings" || properties.links.length === 0) return newest;
  const union = united(
    live.map(({ value, contentType }) => decodeValue({ bytes: value, contentType })),
  );
  if (union === undefined) return newest;
  return { ...newest, ...encodeValue(union), traits: { ...newest.traits, form: "plain" } };
}

/** May a command that has changed the newest of several siblings in place, into `changed`, drop the others? */
export function mayDropOthers(live: readonly Sibling[], changed: StoredEntry): boolean {
  const kind = kindOf(changed.contentType);
  if (kind !== "string") return live.every(({ contentType }) => kindOf(contentType) === kind);
  const isCounter = live.every(
    ({ value }) => value.length <= NUMBER_BYTES_MAX && scoreOf(byteText(value)) !== undefined,
  );
  return isCounter && !equalBytes(changed.bytes, live[0]!.value);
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
