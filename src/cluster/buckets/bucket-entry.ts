/**
 * What is written down of one bucket, on disk and between nodes.
 *
 *   u8 3 | hlc u64 | node id 8 | u8 deleted | n u8, 0 for unset | since varint | JSON of the other explicitly set
 *     properties
 *   u8 2 | hlc u64 | node id 8 | u8 deleted | JSON of all of them; since 0
 *   u8 1 | JSON, from before there were several nodes: stamped as the first of all
 *
 * Frozen: a later version begins as 3 does, and adds to the JSON or changes what stands in its place. What this one
 * does not know of such an entry it keeps as it came and passes on, so that nodes of two versions have the same
 * (`LaterProperties`).
 *
 * Of two entries for one bucket the one with the greater (hlc, node id) is later. Number of copies and all the rest are
 * joined each by itself (`joinEntries`), so all nodes come to the same entry.
 */
import { ByteReader, DecodeError, readU32 } from "../../base/byte-reader.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { NODE_ID_BYTES, readNode } from "../../causality/actor.ts";
import { stateDigest } from "../../kernels/kernels.ts";
import type { NodeId } from "../../gossip/member.ts";
import { type Field, type Message, list, message } from "../../base/message-table.ts";
import type { BucketProperties } from "../../quorum/operation.ts";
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
  /** The layout version that has brought its n; 0 where it was set before anything could be in the bucket. */
  readonly copiesSince: number;
  /** Where there is something that this version does not know; `explicit` has n alone then. */
  readonly later?: LaterProperties;
}

export interface LaterProperties {
  /** Of the entry. */
  readonly version: number;
  /** All but n, as they came. */
  readonly bytes: Uint8Array;
  /** What is not known, for people. */
  readonly unknown: string;
}

/** Of a bucket that somebody has written to and nobody has set anything of: earlier than every other. */
export const FIRST_STAMP: BucketStamp = { hlc: 0, node: "00".repeat(NODE_ID_BYTES) };

export function isLater(a: BucketStamp, b: BucketStamp): boolean {
  return a.hlc !== b.hlc ? a.hlc > b.hlc : a.node > b.node;
}

/**
 * Of what two nodes have: all properties of the later entry, but the n that the later layout version has brought. An n
 * that came with no version is as late as its entry.
 */
export function joinEntries(a: BucketEntry, b: BucketEntry): BucketEntry {
  const later = isLater(b, a) ? b : a;
  const other = later === a ? b : a;
  // Two numbers come with one version only where it was forced twice.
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

/** Throws `DecodeError` for what no version writes. */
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
 * Of the name and the entry's bytes. Not a CRC: hashes of entries are joined by exclusive or, under which the CRCs of
 * names that differ alike, such as b0, b1, b2, b3, cancel out.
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
