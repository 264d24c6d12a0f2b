/**
 * The partition of a key: the top bits of the first word of the MurmurHash3 (x64, 128 bits) of bucket, 0x00 and key
 * (`ring/partition.ts`). The algorithm is by Austin Appleby. With BigInt it takes a few microseconds, and a third of
 * the bytes that the kernel would add to the client's bundle.
 */

import { utf8 } from "../../base/bytes.ts";
import { GROUPED_SUFFIX } from "../../base/bucket-name.ts";

const FIRST_FACTOR = 0x87c37b91114253d5n;
const SECOND_FACTOR = 0x4cf5ad432745937fn;

/** The part of a key or a prefix that chooses its replicas; `undefined` if that is the whole key. */
export function groupOf(bucket: string, key: string): string | undefined {
  return bucket.endsWith(GROUPED_SUFFIX) ? /^[^/]*(?=\/)/.exec(key)?.[0] : undefined;
}

export function partitionOfKey(bucket: string, key: string, partitionBits: number): number {
  const bytes = utf8(`${bucket}\0${key}`);
  // The last block is incomplete or empty, and padded with zeros.
  const blocks = new Uint8Array((bytes.length | 15) + 1);
  blocks.set(bytes);
  const words = new BigUint64Array(blocks.buffer);
  let [first, second] = [0n, 0n];
  for (let at = 0; at < words.length;) {
    const isWhole = at + 2 < words.length;
    first ^= times(rotated(times(words[at++]!, FIRST_FACTOR), 31n), SECOND_FACTOR);
    if (isWhole) first = rotated(first, 27n) * 5n + second * 5n + 0x52dce729n;
    second ^= times(rotated(times(words[at++]!, SECOND_FACTOR), 33n), FIRST_FACTOR);
    if (isWhole) second = rotated(second, 31n) * 5n + first * 5n + 0x38495ab5n;
  }
  second ^= BigInt(bytes.length);
  first = (first ^ BigInt(bytes.length)) + second;
  return Number(word(mixed(first) + mixed(second + first)) >> BigInt(64 - partitionBits));
}

function word(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}

function times(value: bigint, factor: bigint): bigint {
  return word(value * factor);
}

function rotated(value: bigint, bits: bigint): bigint {
  return word((value << bits) | (word(value) >> (64n - bits)));
}

function mixed(value: bigint): bigint {
  const folded = (each: bigint): bigint => each ^ (each >> 33n);
  return folded(
    times(folded(times(folded(word(value)), 0xff51afd7ed558ccdn)), 0xc4ceb9fe1a85ec53n),
  );
}
