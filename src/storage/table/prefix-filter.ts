/**
 * A Bloom filter of the prefixes of keys, which tells a scan in which groups it has to seek. A *group* is the first two
 * bytes of a key, and in hutch its partition. Without the filter, a listing of ten keys seeks in every partition.
 *
 *   key        group | bucket 00 | user 7 / cart : 3
 *   prefixes           `-------'            depth 0, up to the first zero byte
 *                      `----------------'   depth 1, and so on for each further separator
 *
 * The group is not hashed, but added to each bit position. The bits of 32 neighbouring groups are then neighbours too,
 * and seven ANDs test them all.
 *
 * Invariant (no false negative): if a key was added, `markGroups` marks its group for every prefix of that key.
 */
import { equalBytes, utf8 } from "../../base/bytes.ts";
import { ByteReader, DecodeError, readU32 } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { mix32 } from "./section.ts";

export const GROUP_BYTES = 2;
/** A stored filter names its own separators and depth, so a later release may change these. */
const SEPARATORS = utf8("/:#|");
export const DEPTH_MAX = 16;
/** One group in 700 is a false positive. */
const BITS_PER_PREFIX = 14;
/** A table drops its deepest prefixes until it has at most so many for each key. */
export const PREFIXES_PER_KEY_MAX = 2;
/** A writer holds so many more (3 MiB) before it drops a depth, because later keys may have fewer prefixes. */
export const SPARE_PREFIXES_MAX = 1 << 19;
const CHUNK_PREFIXES = 1024;
/** Frozen, like the hash: FNV-1a of the prefix without its group. */
const PROBES = 7;
const FNV_BASIS = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;
const WORDS_MIN = 2;

/** The hashes of the prefixes of one key, by depth, and the number of bytes after which each ends. */
const hashes = new Int32Array(256);
const lengths = new Int32Array(256);

function tableOf(separators: Uint8Array): Uint8Array {
  const isSeparator = new Uint8Array(256);
  for (const byte of separators) isSeparator[byte] = 1;
  return isSeparator;
}

const IS_SEPARATOR = tableOf(SEPARATORS);

/** Fills `hashes` and `lengths` for `bytes[start, end)`, which follows a group. Returns the number of prefixes. */
function hashPrefixes(
  bytes: Uint8Array,
  start: number,
  end: number,
  isSeparator: Uint8Array,
  depthMax: number,
): number {
  let hash = FNV_BASIS;
  let count = 0;
  for (let at = start; at < end && count <= depthMax; at++) {
    const byte = bytes[at]!;
    hash = Math.imul(hash ^ byte, FNV_PRIME);
    if (count === 0 ? byte !== 0 : isSeparator[byte] === 0) continue;
    hashes[count] = hash;
    lengths[count++] = at + 1 - start;
  }
  return count;
}

export function groupAt(bytes: Uint8Array, start: number): number {
  return (bytes[start]! << 8) | (bytes[start + 1] ?? 0);
}

export class PrefixFilter {
  readonly #words: Int32Array;
  readonly #separators: Uint8Array;
  readonly #isSeparator: Uint8Array;
  readonly #depthMax: number;

  private constructor(words: Int32Array, separators: Uint8Array, depthMax: number) {
    this.#words = words;
    this.#separators = separators;
    this.#isSeparator = equalBytes(separators, SEPARATORS) ? IS_SEPARATOR : tableOf(separators);
    this.#depthMax = depthMax;
  }

  static sizedFor(prefixCount: number, depthMax: number = DEPTH_MAX): PrefixFilter {
    return new PrefixFilter(new Int32Array(wordsFor(prefixCount)), SEPARATORS, depthMax);
  }

  /** Throws `DecodeError`. */
  static decode(content: Uint8Array): PrefixFilter {
    const reader = new ByteReader(content);
    const depthMax = reader.u8();
    const separators = reader.view().slice();
    const { offset, remaining } = reader;
    if (remaining % 4 !== 0 || remaining < 4 * WORDS_MIN)
      throw new DecodeError(`Cannot read prefix filter: it has ${remaining} bytes of bits`);
    const words = new Int32Array(remaining / 4);
    for (let at = 0; at < words.length; at++) words[at] = readU32(content, offset + 4 * at);
    return new PrefixFilter(words, separators, depthMax);
  }

  encode(): Uint8Array {
    const writer = new ByteWriter(this.#words.byteLength + 16);
    writer.u8(this.#depthMax);
    writer.bytes(this.#separators);
    for (const word of this.#words) writer.u32(word >>> 0);
    return writer.view();
  }

  addKey(bytes: Uint8Array, start: number, end: number): void {
    const count = hashPrefixes(bytes, start + GROUP_BYTES, end, this.#isSeparator, this.#depthMax);
    for (let depth = 0; depth < count; depth++) this.add(hashes[depth]!, groupAt(bytes, start));
  }

  add(hash: number, group: number): void {
    const words = this.#words;
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe, group, words.length);
      words[bit >>> 5]! |= 1 << bit;
    }
  }

  /**
   * Sets the bit in `groups` of each group from `first` to `last` that may have a key with `prefix`.
   *
   * @param prefix without a group; only its part up to the last separator counts
   */
  markGroups(prefix: Uint8Array, first: number, last: number, groups: Int32Array): void {
    const words = this.#words;
    const count = hashPrefixes(prefix, 0, prefix.length, this.#isSeparator, this.#depthMax);
    if (count === 0) return markAll(first, last, groups);
    const hash = hashes[count - 1]!;
    for (let at = first >>> 5; at <= last >>> 5; at++) {
      let found = bitsBetween(first, last, at);
      for (let probe = 0; probe < PROBES && found !== 0; probe++)
        found &= windowAt(words, bitOf(hash, probe, 32 * at, words.length));
      groups[at]! |= found;
    }
  }
}

/** For keys that have no filter. */
export function markAll(first: number, last: number, groups: Int32Array): void {
  for (let at = first >>> 5; at <= last >>> 5; at++) groups[at]! |= bitsBetween(first, last, at);
}

/** The groups from `first` to `last` among the 32 of the word `at`. */
function bitsBetween(first: number, last: number, at: number): number {
  const low = Math.max(0, first - 32 * at);
  const high = Math.min(31, last - 32 * at);
  return low > high ? 0 : (-1 << low) & (-1 >>> (31 - high));
}

function wordsFor(prefixCount: number): number {
  return Math.max(WORDS_MIN, Math.ceil((prefixCount * BITS_PER_PREFIX) / 32));
}

function bitOf(hash: number, probe: number, group: number, wordCount: number): number {
  return ((mix32(hash + Math.imul(probe, 0x9e3779b1)) >>> 2) + group) % (32 * wordCount);
}

/** The 32 bits from `bit` on. The filter is a ring. */
function windowAt(words: Int32Array, bit: number): number {
  const at = bit >>> 5;
  const shift = bit & 31;
  if (shift === 0) return words[at]!;
  return (words[at]! >>> shift) | (words[(at + 1) % words.length]! << (32 - shift));
}

/** The prefixes of one depth. They lie in chunks, because an array that doubles takes up to three times the memory. */
class PrefixList {
  readonly #chunks: { readonly hashes: Int32Array; readonly groups: Uint16Array }[] = [];
  count = 0;

  push(hash: number, group: number): void {
    const at = this.count++ % CHUNK_PREFIXES;
    if (at === 0)
      this.#chunks.push({
        hashes: new Int32Array(CHUNK_PREFIXES),
        groups: new Uint16Array(CHUNK_PREFIXES),
      });
    const chunk = this.#chunks[this.#chunks.length - 1]!;
    chunk.hashes[at] = hash;
    chunk.groups[at] = group;
  }

  addTo(filter: PrefixFilter): void {
    for (const [index, chunk] of this.#chunks.entries()) {
      const count = Math.min(CHUNK_PREFIXES, this.count - index * CHUNK_PREFIXES);
      for (let at = 0; at < count; at++) filter.add(chunk.hashes[at]!, chunk.groups[at]!);
    }
  }
}

/** Collects the prefixes of a table's keys, which ascend, so that each prefix of a group is counted once. */
export class PrefixFilterWriter {
  /** By depth. A dropped depth never returns, so each list has the prefixes of all keys. */
  readonly #lists = Array.from({ length: DEPTH_MAX + 1 }, () => new PrefixList());
  #keyCount = 0;
  #prefixCount = 0;

  /** The prefixes in memory. */
  get prefixCount(): number {
    return this.#prefixCount;
  }

  /** About the size of the content. */
  get bytes(): number {
    return 4 * wordsFor(Math.min(this.#prefixCount, PREFIXES_PER_KEY_MAX * this.#keyCount));
  }

  /** @param sharedBytes with the key before */
  add(bytes: Uint8Array, start: number, end: number, sharedBytes: number): void {
    this.#keyCount++;
    const lists = this.#lists;
    const count = hashPrefixes(bytes, start + GROUP_BYTES, end, IS_SEPARATOR, lists.length - 1);
    for (let depth = 0; depth < count; depth++)
      if (GROUP_BYTES + lengths[depth]! > sharedBytes) {
        lists[depth]!.push(hashes[depth]!, groupAt(bytes, start));
        this.#prefixCount++;
      }
    this.#dropDepths(SPARE_PREFIXES_MAX);
  }

  content(): Uint8Array {
    this.#dropDepths(0);
    const filter = PrefixFilter.sizedFor(this.#prefixCount, this.#lists.length - 1);
    for (const list of this.#lists) list.addTo(filter);
    return filter.encode();
  }

  /** A key has at most one prefix of each depth, so the depths 0 and 1 always stay. */
  #dropDepths(spareCount: number): void {
    while (this.#prefixCount > PREFIXES_PER_KEY_MAX * this.#keyCount + spareCount)
      this.#prefixCount -= this.#lists.pop()!.count;
  }
}
