/**
 * One immutable version of the assignment of all partitions to their replicas, which the code calls owners.
 *
 * Owners are indexes into `members`, N per partition. The first one coordinates blind writes. Members are sorted by the
 * bytes of their ids, so equal layouts have equal bytes.
 *
 *   format u8 = 1 or 2 | version varint | log2 q u8 | n u8 | member count varint
 *   member:  id 8 bytes | name | dc | rack | host | weight varint | peer address       strings: varint length, UTF-8
 *   owners:  q x n member indexes, varint
 *   copies:  bucket | n u8 | before u8                   only in format 2
 *
 * The bytes come from peers and from disk, so decoding checks every bound and never allocates more than the input
 * justifies.
 */
import { assert } from "../base/assert.ts";
import { ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import {
  type Field,
  ascending,
  between,
  node,
  struct,
  text,
  u8,
  varint,
} from "../base/encoding/message-table.ts";
import { stateDigest } from "../kernels/kernels.ts";
import { PARTITION_COUNT_MAX, PARTITION_COUNT_MIN, partitionBitsOf } from "./partition.ts";

/** A bucket with a smaller n uses the first n replicas. One with a greater n continues along `preference-list.ts`. */
export interface LayoutMember {
  /** 16 hex digits. */
  readonly id: string;
  /** The configured name. */
  readonly name: string;
  readonly zone: { readonly dc: string; readonly rack: string; readonly host: string };
  readonly weight: number;
  /** The address at the time of the layout. Gossip has the current one. */
  readonly peerAddress: string;
}

/** A change of a bucket's replication factor, in effect from this version on. */
export interface CopiesChange {
  readonly bucket: string;
  readonly n: number;
  /** The replication factor in earlier versions. */
  readonly before: number;
}

export interface Layout {
  /** 1 for the first. */
  readonly version: number;
  /** The number of partitions. */
  readonly q: number;
  /** Replicas per partition: min(the requested N, members). */
  readonly n: number;
  readonly members: readonly LayoutMember[];
  /** Index into `members` of owner `i` of partition `p` at `p * n + i`. */
  readonly owners: Uint16Array;
  /** Set only in a version that changes a replication factor. */
  readonly copies?: CopiesChange;
}

export const LAYOUT_MEMBERS_MAX = 1024;
export const REPLICAS_MAX = 15;
export const WEIGHT_MAX = 1000;
/** The maximum replication factor of a bucket. */
export const COPIES_MAX = 16;
/** The limit for each string of a member, in UTF-8. */
export const MEMBER_TEXT_BYTES_MAX = 255;

const FORMAT = 1;
const FORMAT_WITH_COPIES = 2;

const name = text(MEMBER_TEXT_BYTES_MAX);
export const WEIGHT: Field<number> = between(varint, 1, WEIGHT_MAX, "weight");
export const ZONE: Field<LayoutMember["zone"]> = struct({ dc: name, rack: name, host: name });
export const MEMBER: Field<LayoutMember> = struct({
  id: node,
  name,
  zone: ZONE,
  weight: WEIGHT,
  peerAddress: name,
});
const HEAD = struct({
  format: between(u8, FORMAT, FORMAT_WITH_COPIES, "format"),
  version: between(varint, 1, Number.MAX_SAFE_INTEGER, "version"),
  partitionBits: between(
    u8,
    partitionBitsOf(PARTITION_COUNT_MIN),
    partitionBitsOf(PARTITION_COUNT_MAX),
    "log2 q",
  ),
  n: between(u8, 1, REPLICAS_MAX, "n"),
  members: ascending(MEMBER, LAYOUT_MEMBERS_MAX, ({ id }) => id),
});
const copyCount = between(u8, 1, COPIES_MAX, "copies");
export const COPIES: Field<CopiesChange> = struct({
  bucket: name,
  n: copyCount,
  before: copyCount,
});

export function encodeLayout(layout: Layout): Uint8Array {
  const { version, q, n, members, owners, copies } = layout;
  assert(owners.length === q * n, "a layout has n owners for each partition");
  const writer = new ByteWriter(64 + members.length * 96 + owners.length * 2);
  const format = copies === undefined ? FORMAT : FORMAT_WITH_COPIES;
  HEAD.write(writer, { format, version, partitionBits: partitionBitsOf(q), n, members });
  for (let i = 0; i < owners.length; i++) writer.varint(owners[i]!);
  if (copies !== undefined) COPIES.write(writer, copies);
  return writer.finish();
}

/** Throws `DecodeError` for bytes that are not a layout. */
export function decodeLayout(bytes: Uint8Array): Layout {
  const reader = new ByteReader(bytes);
  const { format, version, partitionBits, n, members } = HEAD.read(reader);
  const q = 2 ** partitionBits;
  if (members.length < n || q * n > reader.remaining)
    throw new DecodeError(
      `Cannot read layout: ${members.length} members, and ${q} times ${n} replicas`,
    );
  const owners = readOwners(reader, q, n, members.length);
  const copies = format === FORMAT_WITH_COPIES ? COPIES.read(reader) : undefined;
  reader.expectEnd();
  return { version, q, n, members, owners, ...(copies && { copies }) };
}

function readOwners(reader: ByteReader, q: number, n: number, memberCount: number): Uint16Array {
  const index = between(varint, 0, memberCount - 1, "owner");
  const owners = new Uint16Array(q * n);
  for (let at = 0; at < owners.length; at++) {
    const owner = index.read(reader);
    for (let earlier = at - (at % n); earlier < at; earlier++)
      if (owners[earlier] === owner)
        throw new DecodeError(
          `Cannot read layout: member ${owner} is a replica of one partition twice`,
        );
    owners[at] = owner;
  }
  return owners;
}

/** 32 bits that tell two contents of one version apart. */
export function layoutHash(layout: Layout): number {
  const digest = stateDigest(encodeLayout(layout));
  return ((digest[0]! << 24) | (digest[1]! << 16) | (digest[2]! << 8) | digest[3]!) >>> 0;
}

/** The ids of the replicas of `partition`, the coordinator of blind writes first. */
export function ownersOf(layout: Layout, partition: number): string[] {
  const { n, members, owners } = layout;
  const at = partition * n;
  return Array.from(owners.subarray(at, at + n), (index) => members[index]!.id);
}
