/**
 * Maps a key to its partition and its internal key.
 *
 *   internal key = partition u16 big-endian | bucket | 0x00 | key
 *
 * A partition is thus one contiguous range of the store, and a bucket is one contiguous range of each partition. No
 * bucket name has a byte below 0x2d, so 0x00 ends the name unambiguously, and the marks of system entries (0x01, 0x02)
 * cannot collide with it.
 *
 * The partition comes from the hash of bucket and key. In a grouped bucket it is the partition of the key's *group*,
 * the part before its first `/`.
 */
import { assert } from "../base/assert.ts";
import { GROUPED_SUFFIX } from "../base/bucket-name.ts";
import { compareBytes, prefixSuccessor, utf8 } from "../base/bytes.ts";
import { hashKey } from "../kernels/kernels.ts";

export const PARTITION_COUNT_MIN = 16;
export const PARTITION_COUNT_MAX = 65_536;
export const PARTITION_BYTES = 2;
/** 63 bytes for a client's name, and one for a prefix (`cluster/local/buckets/chunk-bucket.ts`). */
const BUCKET_NAME_BYTES_MAX = 64;
const SLASH = 0x2f;
const COLON = 0x3a;
const TILDE = 0x7e;

/** log2 of a partition count. */
export function partitionBitsOf(partitionCount: number): number {
  const bits = Math.log2(partitionCount);
  assert(
    Number.isInteger(bits) &&
      partitionCount >= PARTITION_COUNT_MIN &&
      partitionCount <= PARTITION_COUNT_MAX,
    "Q is a power of two in 16..65536",
  );
  return bits;
}

/** The bytes between partition and key in every internal key of a bucket. */
export function bucketPrefix(bucket: string): Uint8Array {
  return utf8(`${bucket}\0`);
}

/** Bucket and key, hashed once. */
export class KeyAddress<Bucket = unknown> {
  readonly bucket: Bucket;
  readonly partition: number;
  readonly internalKey: Uint8Array;
  /** Two words that identify bucket and key in session tokens. */
  readonly hashLow: number;
  readonly hashHigh: number;

  constructor(
    bucket: Bucket,
    partition: number,
    internalKey: Uint8Array,
    hashLow: number,
    hashHigh: number,
  ) {
    this.bucket = bucket;
    this.partition = partition;
    this.internalKey = internalKey;
    this.hashLow = hashLow;
    this.hashHigh = hashHigh;
  }

  /** One word that identifies bucket and key in context tokens. */
  get fingerprint(): number {
    return this.hashLow;
  }
}

/** @param bucket its prefix is `bucketPrefix` of its name */
export function addressOf<Bucket extends { readonly prefix: Uint8Array }>(
  bucket: Bucket,
  key: Uint8Array,
  partitionBits: number,
): KeyAddress<Bucket> {
  const { prefix } = bucket;
  const internalKey = new Uint8Array(PARTITION_BYTES + prefix.length + key.length);
  let at = PARTITION_BYTES;
  for (let i = 0; i < prefix.length; i++) internalKey[at++] = prefix[i]!;
  for (let i = 0; i < key.length; i++) internalKey[at++] = key[i]!;
  const partition = hashInternalKey(internalKey, prefix, partitionBits);
  internalKey[0] = partition >>> 8;
  internalKey[1] = partition;
  return new KeyAddress(bucket, partition, internalKey, words[2]!, words[3]!);
}

/** The address of a key from another node; `undefined` if it hashes to another partition. The array is not copied. */
export function addressOfInternalKey<Bucket extends { readonly prefix: Uint8Array }>(
  bucket: Bucket,
  internalKey: Uint8Array,
  partitionBits: number,
): KeyAddress<Bucket> | undefined {
  const partition = hashInternalKey(internalKey, bucket.prefix, partitionBits);
  if (internalKey[0] !== partition >>> 8 || internalKey[1] !== (partition & 0xff)) return undefined;
  return new KeyAddress(bucket, partition, internalKey, words[2]!, words[3]!);
}

/** True if all keys from `lower` to before `upper` have the group, and so the partition, of `lower`. */
export function isWithinGroup(
  prefix: Uint8Array,
  lower: Uint8Array,
  upper: Uint8Array | undefined,
): boolean {
  if (upper === undefined || !isGrouped(prefix)) return false;
  const slash = lower.indexOf(SLASH);
  return slash >= 0 && compareBytes(upper, prefixSuccessor(lower.slice(0, slash + 1))!) <= 0; // "/" has a successor
}

/** No other valid name has a colon. The chunks of large values stay spread. */
function isGrouped(prefix: Uint8Array): boolean {
  const suffixAt = prefix.length - 1 - GROUPED_SUFFIX.length;
  return suffixAt > 0 && prefix[suffixAt] === COLON && prefix[0] !== TILDE;
}

/** Returns the partition, and leaves the token of the whole key in `words`. */
function hashInternalKey(
  internalKey: Uint8Array,
  prefix: Uint8Array,
  partitionBits: number,
): number {
  const { length } = internalKey;
  const slash = isGrouped(prefix) ? internalKey.indexOf(SLASH, internalPrefixBytes(prefix)) : -1;
  const partition = partitionOf(
    tokenOf(internalKey, PARTITION_BYTES, slash < 0 ? length : slash),
    partitionBits,
  );
  if (slash >= 0) tokenOf(internalKey, PARTITION_BYTES, length);
  return partition;
}

/** Consecutive keys mostly belong to one bucket, so its name is cached. */
let lastBucket = "";
/** The `bucketPrefix` of `lastBucket`. */
let lastPrefix = new Uint8Array(0);

/** The bucket's name in an internal key, "" where there is none. */
export function bucketNameOf(internalKey: Uint8Array): string {
  if (lastBucket !== "" && isPrefixAt(internalKey, lastPrefix)) return lastBucket;
  const end = internalKey.indexOf(0, PARTITION_BYTES);
  if (end <= PARTITION_BYTES || end - PARTITION_BYTES > BUCKET_NAME_BYTES_MAX) return "";
  lastPrefix = internalKey.slice(PARTITION_BYTES, end + 1);
  lastBucket = String.fromCharCode(...lastPrefix.subarray(0, -1));
  return lastBucket;
}

/** Does `prefix` follow the partition? */
export function isPrefixAt(internalKey: Uint8Array, prefix: Uint8Array): boolean {
  for (let i = 0; i < prefix.length; i++)
    if (internalKey[PARTITION_BYTES + i] !== prefix[i]) return false;
  return true;
}

/** The partition of the internal key that begins at `start`. */
export function partitionIn(bytes: Uint8Array, start = 0): number {
  return bytes[start]! * 256 + bytes[start + 1]!;
}

/** The internal key of `key` in the given partition and bucket. */
export function internalKeyOf(partition: number, prefix: Uint8Array, key: Uint8Array): Uint8Array {
  const internalKey = new Uint8Array(PARTITION_BYTES + prefix.length + key.length);
  internalKey[0] = partition >>> 8;
  internalKey[1] = partition;
  internalKey.set(prefix, PARTITION_BYTES);
  internalKey.set(key, PARTITION_BYTES + prefix.length);
  return internalKey;
}

/** The number of bytes before the key, in an internal key of a bucket with this prefix. */
export function internalPrefixBytes(prefix: Uint8Array): number {
  return PARTITION_BYTES + prefix.length;
}

const words = new Uint32Array(4);

/**
 * The token of `bytes[start, end)`, its position on the ring: a 128-bit hash (MurmurHash3 x64 128) as four unsigned
 * words [h1 low, h1 high, h2 low, h2 high]. The partition comes from the top of h1, fingerprints of the key from h2, so
 * they are independent of each other. The array is reused by the next call.
 */
function tokenOf(bytes: Uint8Array, start: number, end: number): Uint32Array {
  hashKey(bytes, start, end, words);
  return words;
}

/** The arc of the ring, of 2^`partitionBits` equal ones, that holds `token`. */
function partitionOf(token: Uint32Array, partitionBits: number): number {
  return token[1]! >>> (32 - partitionBits);
}
