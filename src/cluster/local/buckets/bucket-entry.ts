/**
 * The stored entry of one bucket, on disk and between nodes.
 *
 *   u8 3 | hlc u64 | node id 8 | u8 deleted | n u8, 0 for unset | since varint | JSON of the other explicitly set
 *     properties
 *   u8 2 | hlc u64 | node id 8 | u8 deleted | JSON of all of them; since 0
 *   u8 1 | JSON; it has no stamp, and counts as the earliest entry
 *
 * Frozen: a later version starts like version 3, and extends or replaces the JSON. This version keeps the unknown part
 * of such an entry unchanged and passes it on, so that nodes of two versions converge (`LaterProperties`).
 *
 * Of two entries for one bucket, the one with the greater (hlc, node id) is later. The replication factor and the other
 * properties are merged separately (`joinEntries`), so all nodes converge on the same entry.
 */
import { ByteReader, DecodeError, readU32 } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { utf8, utf8Text } from "../../../base/bytes.ts";
import { NODE_ID_BYTES, readNode } from "../../../causality/actor.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type Field, type Message, list, message } from "../../../base/encoding/message-table.ts";
import type { BucketProperties } from "../../../quorum/operation.ts";
import { unknownIn } from "./property-rules.ts";

export const BUCKET_ENTRIES_MAX = 20_000;
export const NAME_BYTES_MAX = 63;
const PROPERTIES_BYTES_MAX = 4096;
const UNSTAMPED = 1;
const WITH_SINCE = 3;

export interface BucketStamp {
  readonly hlc: number;
  readonly node: NodeId;
}

export interface BucketEntry extends BucketStamp {
  readonly name: string;
  readonly explicit: Partial<BucketProperties>;
  readonly isDeleted: boolean;
  /** The layout version that set its n; 0 if n was set while the bucket was certainly empty. */
  readonly copiesSince: number;
  /** Set if the entry has content that this version does not know. `explicit` then has only n. */
  readonly later?: LaterProperties;
}

export interface LaterProperties {
  /** The format version of the entry. */
  readonly version: number;
  /** All properties except n, as received. */
  readonly bytes: Uint8Array;
  /** A description of the unknown part, for messages. */
  readonly unknown: string;
}

/** The stamp of a bucket that was only written to and never configured. It is earlier than every other stamp. */
export const FIRST_STAMP: BucketStamp = { hlc: 0, node: "00".repeat(NODE_ID_BYTES) };

export function isLater(a: BucketStamp, b: BucketStamp): boolean {
  return a.hlc !== b.hlc ? a.hlc > b.hlc : a.node > b.node;
}

/**
 * Merges two entries. The result has the properties of the later entry, and the n of the later layout version. An n
 * that was set without a layout version is as late as its entry.
 */
export function joinEntries(a: BucketEntry, b: BucketEntry): BucketEntry {
  const later = isLater(b, a) ? b : a;
  const other = later === a ? b : a;
  // One layout version has two values of n only if it was forced twice.
  const hasOtherN =
    other.copiesSince > later.copiesSince ||
    (other.copiesSince === later.copiesSince && later.copiesSince > 0 && nOf(other) > nOf(later));
  return hasOtherN ? withCopies(later, other.explicit.n, other.copiesSince) : later;
}

/** Predicates for `BucketTable.where`. */
export const isCache = ({ isDeleted, explicit }: BucketEntry): boolean =>
  !isDeleted && (explicit.cache ?? null) !== null;
export const isLinked = ({ isDeleted, explicit }: BucketEntry): boolean =>
  !isDeleted && (explicit.links ?? []).length > 0;

function nOf({ explicit }: BucketEntry): number {
  return explicit.n ?? 0;
}

/** `entry` with another n; `undefined` for none. */
export function withCopies(
  entry: BucketEntry,
  n: number | undefined,
  copiesSince: number,
): BucketEntry {
  const { n: _, ...rest } = entry.explicit;
  return { ...entry, explicit: n === undefined ? rest : { ...rest, n }, copiesSince };
}

export function encodeEntry(entry: BucketEntry): Uint8Array {
  const { hlc, node, isDeleted, copiesSince, later } = entry;
  const { n = 0, ...rest } = entry.explicit;
  const writer = new ByteWriter(128);
  writer.u8(later?.version ?? WITH_SINCE);
  writer.u64(hlc);
  writer.raw(Uint8Array.fromHex(node));
  writer.u8(isDeleted ? 1 : 0);
  writer.u8(n);
  writer.varint(copiesSince);
  writer.raw(later?.bytes ?? utf8(JSON.stringify(rest)));
  return writer.finish();
}

/** Throws `DecodeError` for bytes that no version writes. */
export function decodeEntry(name: string, bytes: Uint8Array): BucketEntry {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version < UNSTAMPED) throw new DecodeError(`Cannot read bucket entry: version ${version}`);
  const stamp = version === UNSTAMPED ? FIRST_STAMP : { hlc: reader.u64(), node: readNode(reader) };
  const isDeleted = version !== UNSTAMPED && reader.u8() === 1;
  const n = version >= WITH_SINCE ? reader.u8() : 0;
  const copiesSince = version >= WITH_SINCE ? reader.varint() : 0;
  const own = n === 0 ? {} : { n };
  const rest = reader.raw(reader.remaining);
  if (rest.length > PROPERTIES_BYTES_MAX)
    throw new DecodeError("Cannot read bucket entry: too long");
  const explicit = version > WITH_SINCE ? own : { ...parseExplicit(rest), ...own };
  const unknown = version > WITH_SINCE ? `its entry is of version ${version}` : unknownIn(explicit);
  const entry = { name, ...stamp, isDeleted, copiesSince };
  if (unknown === "") return { ...entry, explicit };
  if (version < WITH_SINCE) throw new DecodeError(`Cannot read bucket entry: ${unknown}`);
  return { ...entry, explicit: own, later: { version, bytes: rest.slice(), unknown } };
}

function parseExplicit(json: Uint8Array): Partial<BucketProperties> {
  try {
    const explicit: unknown = JSON.parse(utf8Text(json) ?? "");
    if (typeof explicit !== "object" || explicit === null || Array.isArray(explicit))
      throw new SyntaxError("not an object");
    return explicit;
  } catch (cause) {
    throw new DecodeError(`Cannot read bucket entry: ${String(cause)}`);
  }
}

/**
 * The hash of the name and the entry's bytes. It is not a CRC, because entry hashes are combined by XOR, under which
 * the CRCs of similar names such as b0, b1, b2 and b3 cancel out.
 */
export function entryHash(entry: BucketEntry): number {
  const writer = new ByteWriter(128);
  writer.bytes(utf8(entry.name));
  writer.raw(encodeEntry(entry));
  return readU32(stateDigest(writer.view()), 0);
}

export const namedEntry: Field<BucketEntry> = {
  bytesMin: 2,
  write: (writer, entry) => {
    writer.bytes(utf8(entry.name));
    writer.bytes(encodeEntry(entry));
  },
  read: (reader) => {
    const bytesOfName = reader.view();
    const name = bytesOfName.length > NAME_BYTES_MAX ? undefined : utf8Text(bytesOfName);
    if (name === undefined || name === "")
      throw new DecodeError("Cannot read bucket entry: no such name");
    return decodeEntry(name, reader.view());
  },
};
export const entries: Field<readonly BucketEntry[]> = list(namedEntry, BUCKET_ENTRIES_MAX);
export const BUCKET_ENTRIES: Message<readonly BucketEntry[]> = message(entries);
