/**
 * The newest writes, in memory.
 *
 * Entries are appended to an arena of shared memory, so that the flush worker reads the very same bytes without a copy.
 * A hash index over distinct keys answers point reads with one probe. Order is made on demand: distinct keys are kept
 * in groups by their first two bytes (in hutch: the partition), and a group is sorted when it is iterated; puts never
 * pay for order. LevelDB's skip list pays on every put, with a search that mostly misses the CPU cache. In return, a
 * program that embeds the store with keys of one prefix pays for a full sort on its first scan.
 *
 *   arena, in 32-bit words, one entry:
 *     0 older    the version of the same key before this one, 0 for none
 *     1 newest   first version: the key's newest version, 0 when rolled back; others: the first version
 *     2 link     (first version only) next key of the group that is not sorted yet
 *     3 kind << 16 | key bytes
 *     4 value bytes
 *     5 6 sequence, low and high; high is -1 when the entry was rolled back
 *     7.. key, value, padding to a word
 *
 * Invariants: offsets are in words, word 0 is never an entry; `newest` chains go strictly back in sequence; an entry is
 * never changed after `put` except for `newest` and `link`.
 */
import { assert } from "../../base/assert.ts";
import { decodeReference } from "../blobs/blob.ts";
import type { LogBlob } from "../blobs/log-blob.ts";
import {
  BLOB_ENTRY,
  DELETE_ENTRY,
  type EntryKind,
  type EntryLookup,
} from "../iterators/entry-iterator.ts";
import type { StoreOptions } from "../options.ts";
import { bisect } from "../../base/collections/bisect.ts";

export const ENTRY_HEADER_WORDS = 7;
const ROLLED_BACK = -1;
const GROUPS = 65_536;
/** A span is 256 consecutive groups. */
export const SPAN_BITS = 8;
/** Average entry that the index is first sized for; smaller entries make it grow once or twice. */
export const EXPECTED_ENTRY_BYTES = 128;
/** The index grows when a larger share of its slots is taken. */
const LOAD_MAX = 0.7;
const SLACK_BYTES = 64 * 1024;

/** The address space of a memtable: its threshold, plus slack for the last batches and the current one. */
export function memtableCapacity(
  options: StoreOptions,
  entryCount: number,
  contentBytes: number,
): number {
  const wanted = contentBytes + (entryCount + 1) * (ENTRY_HEADER_WORDS + 1) * 4;
  return Math.max(
    options.memtableBytes + (options.memtableBytes >>> 3) + SLACK_BYTES,
    wanted + SLACK_BYTES,
  );
}

export class Memtable {
  readonly bytes: Uint8Array;
  readonly words: Int32Array;
  /** The log segment that holds the same writes. */
  readonly walId: number;
  readonly createdMs: number;
  usedWords = 1;
  /** Distinct keys, rolled back ones included. */
  keyCount = 0;
  entryCount = 0;
  /** Delete entries, overwritten and rolled back ones included. */
  deletionCount = 0;
  /** By how much overwrites and deletes have shortened the values of its own keys. Growth counts against it. */
  shrunkBytes = 0;
  /** The values in its blob that its own later versions hide. */
  hiddenBlobBytes = 0;
  /** Of the values that the flush will write to a blob, overwritten and rolled back ones included. */
  largeValueBytes = 0;
  /** The blob of its log segment, which has the values of its entries of kind `BLOB_ENTRY`. */
  blob: LogBlob | undefined = undefined;
  /** Group -> first unsorted key, 0 for none. */
  readonly groupLinks = new Int32Array(GROUPS);
  /** Group -> number of keys ever added. */
  readonly groupCounts = new Int32Array(GROUPS);
  /** Span of groups -> 1 if any of them has a key. A scan skips an empty span in one step. */
  readonly usedSpans = new Uint8Array(GROUPS >> SPAN_BITS);
  private readonly sortedGroups = new Map<number, Int32Array>();
  /**
   * Two words for each slot, so that a probe touches one cache line: the version of the key that was put last, which
   * may be rolled back, and its hash. The low bits of the hash are the slot where the search starts.
   */
  private slots: Int32Array;
  private mask: number;

  /**
   * `capacityBytes` of address space are taken; pages are used as they fill.
   *
   * @param used the arena of a memtable without readers, which is reused if it is large enough
   * @param expectedKeys what the index is first sized for
   */
  constructor(
    capacityBytes: number,
    walId: number,
    createdMs: number,
    used?: SharedArrayBuffer,
    expectedKeys = capacityBytes / EXPECTED_ENTRY_BYTES,
  ) {
    const words = (capacityBytes + 3) >>> 2;
    const isEnough = used !== undefined && used.byteLength >= words * 4;
    const memory = isEnough ? used : new SharedArrayBuffer(words * 4);
    this.bytes = new Uint8Array(memory);
    this.words = new Int32Array(memory);
    this.walId = walId;
    this.createdMs = createdMs;
    let slotCount = 1024;
    while (slotCount * LOAD_MAX < expectedKeys) slotCount *= 2;
    this.slots = new Int32Array(2 * slotCount);
    this.mask = slotCount - 1;
  }

  get usedBytes(): number {
    return this.usedWords * 4;
  }

  /** Memory besides the arena's unused tail. */
  get heapBytes(): number {
    return this.usedBytes + this.slots.byteLength + GROUPS * 8;
  }

  hasRoomFor(entryCount: number, contentBytes: number): boolean {
    const words = entryCount * (ENTRY_HEADER_WORDS + 1) + ((contentBytes + 3) >>> 2);
    return this.usedWords + words <= this.words.length;
  }

  /** Grows the index for `count` more keys. If the allocation fails, nothing has changed. */
  reserveKeys(count: number): void {
    while (this.keyCount + count > (this.mask + 1) * LOAD_MAX) this.growIndex();
  }

  /**
   * Adds a version. Requires room, and a `sequence` above all before it; `hash` is a word of the key's hash.
   */
  put(kind: EntryKind, key: Uint8Array, value: Uint8Array, sequence: number, hash: number): void {
    this.reserveKeys(1);
    const offset = this.append(kind, key, value, sequence);
    const words = this.words;
    const slot = this.slotOf(key, hash);
    const last = this.slots[slot]!;
    this.slots[slot] = offset;
    if (last !== 0) {
      const first = this.firstOf(last);
      words[offset] = this.newestOf(last);
      words[offset + 1] = first;
      words[first + 1] = offset;
      if (words[offset] !== 0) this.countHidden(words[offset]!, offset);
      return;
    }
    this.slots[slot + 1] = hash;
    words[offset + 1] = offset;
    this.linkIntoGroup(key, offset);
    this.keyCount++;
  }

  /** The newest version of `key`. */
  find(key: Uint8Array, hash: number, result: EntryLookup): boolean {
    const last = this.slots[this.slotOf(key, hash)]!;
    const offset = last === 0 ? 0 : this.newestOf(last);
    if (offset === 0) return false;
    const packed = this.words[offset + 3]!;
    result.kind = (packed >>> 16) as EntryKind;
    result.sequence = sequenceAt(this.words, offset);
    result.valueStart = (offset + ENTRY_HEADER_WORDS) * 4 + (packed & 0xffff);
    result.valueEnd = result.valueStart + this.words[offset + 4]!;
    return true;
  }

  /** Whether `key` has more than one version here. */
  isOverwritten(key: Uint8Array, hash: number): boolean {
    const last = this.slots[this.slotOf(key, hash)]!;
    return last !== 0 && this.firstOf(last) !== last;
  }

  /** The newest version visible at `sequenceMax` of the key whose first version is `first`; 0 for none. */
  versionAt(first: number, sequenceMax: number): number {
    let offset = this.words[first + 1]!;
    while (offset !== 0 && sequenceAt(this.words, offset) > sequenceMax)
      offset = this.words[offset]!;
    return offset;
  }

  /**
   * Rolls back every version with a sequence number above `sequenceMax`. Their log write failed, and none was
   * acknowledged.
   */
  rollback(sequenceMax: number): void {
    const { words } = this;
    const offsets: number[] = [];
    for (let offset = 1; offset < this.usedWords; offset = entryEnd(this.words, offset))
      if (sequenceAt(this.words, offset) > sequenceMax) offsets.push(offset);
    for (const offset of offsets.reverse()) {
      const first = this.firstOf(offset);
      assert(words[first + 1] === offset, "rollback meets the newest version first");
      words[first + 1] = first === offset ? 0 : words[offset]!;
      words[offset + 6] = ROLLED_BACK;
    }
  }

  /**
   * First versions of the keys of `group` in byte order. The array is never changed: a later call may return another.
   */
  sortedGroup(group: number): Int32Array {
    const before = this.sortedGroups.get(group) ?? EMPTY_GROUP;
    if (this.groupLinks[group] === 0) return before;
    const added: number[] = [];
    for (let offset = this.groupLinks[group]!; offset !== 0; offset = this.words[offset + 2]!)
      added.push(offset);
    this.groupLinks[group] = 0;
    added.sort((a, b) => this.compareKeys(a, b));
    const merged = this.mergeSorted(before, added);
    this.sortedGroups.set(group, merged);
    return merged;
  }

  /** A copy of the key of the entry at `offset`. */
  keyAt(offset: number): Uint8Array {
    const start = (offset + ENTRY_HEADER_WORDS) * 4;
    return this.bytes.slice(start, start + (this.words[offset + 3]! & 0xffff));
  }

  /** A large group that is read after each write is copied, but not compared again. */
  private mergeSorted(before: Int32Array, added: readonly number[]): Int32Array {
    const merged = new Int32Array(before.length + added.length);
    let copied = 0;
    for (let at = 0; at < added.length; at++) {
      const isBefore = (ahead: number): boolean =>
        this.compareKeys(before[copied + ahead]!, added[at]!) < 0;
      const end = copied + bisect(before.length - copied, isBefore);
      for (; copied < end; copied++) merged[copied + at] = before[copied]!;
      merged[end + at] = added[at]!;
    }
    for (; copied < before.length; copied++) merged[copied + added.length] = before[copied]!;
    return merged;
  }

  private countHidden(older: number, newer: number): void {
    const olderBytes = this.storedValueBytes(older);
    this.shrunkBytes += olderBytes - this.storedValueBytes(newer);
    if (this.words[older + 3]! >>> 16 === BLOB_ENTRY) this.hiddenBlobBytes += olderBytes;
  }

  /** In the log, or in its blob. */
  private storedValueBytes(offset: number): number {
    const packed = this.words[offset + 3]!;
    const length = this.words[offset + 4]!;
    if (packed >>> 16 !== BLOB_ENTRY) return length;
    const start = (offset + ENTRY_HEADER_WORDS) * 4 + (packed & 0xffff);
    return decodeReference(this.bytes, start, start + length).sectionBytes;
  }

  private compareKeys(a: number, b: number): number {
    return compareEntryKeys(this.bytes, this.words, a, b);
  }

  private append(kind: EntryKind, key: Uint8Array, value: Uint8Array, sequence: number): number {
    const offset = this.usedWords;
    const { words, bytes } = this;
    words[offset] = 0;
    words[offset + 1] = 0;
    words[offset + 2] = 0;
    words[offset + 3] = (kind << 16) | key.length;
    words[offset + 4] = value.length;
    words[offset + 5] = sequence | 0;
    words[offset + 6] = Math.floor(sequence / 4294967296);
    const keyStart = (offset + ENTRY_HEADER_WORDS) * 4;
    for (let i = 0; i < key.length; i++) bytes[keyStart + i] = key[i]!;
    bytes.set(value, keyStart + key.length);
    this.usedWords = entryEnd(this.words, offset);
    this.entryCount++;
    if (kind === DELETE_ENTRY) this.deletionCount++;
    return offset;
  }

  /** The position in `slots` of the slot of `key`, or of the empty one where it would go. */
  private slotOf(key: Uint8Array, hash: number): number {
    const { slots, mask } = this;
    const wanted = hash | 0;
    let slot = wanted & mask;
    for (;;) {
      const last = slots[2 * slot]!;
      if (last === 0 || (slots[2 * slot + 1] === wanted && this.hasKey(last, key))) return 2 * slot;
      slot = (slot + 1) & mask;
    }
  }

  private hasKey(offset: number, key: Uint8Array): boolean {
    const length = this.words[offset + 3]! & 0xffff;
    if (length !== key.length) return false;
    const bytes = this.bytes;
    const start = (offset + ENTRY_HEADER_WORDS) * 4;
    for (let i = 0; i < length; i++) if (bytes[start + i] !== key[i]) return false;
    return true;
  }

  /** The newest version of the key whose last one is `last`; 0 if all are rolled back. */
  private newestOf(last: number): number {
    return this.words[last + 6] === ROLLED_BACK ? this.words[this.firstOf(last) + 1]! : last;
  }

  private firstOf(offset: number): number {
    const link = this.words[offset + 1]!;
    const isLater = this.words[offset] !== 0 || (link !== 0 && link < offset);
    return isLater ? link : offset;
  }

  private linkIntoGroup(key: Uint8Array, offset: number): void {
    const group = groupOf(key);
    this.words[offset + 2] = this.groupLinks[group]!;
    this.groupLinks[group] = offset;
    this.groupCounts[group]!++;
    this.usedSpans[group >> SPAN_BITS] = 1;
  }

  private growIndex(): void {
    const { slots } = this;
    const grown = new Int32Array(slots.length * 2);
    const mask = 2 * this.mask + 1;
    for (let old = 0; old < slots.length; old += 2) {
      if (slots[old] === 0) continue;
      let slot = slots[old + 1]! & mask;
      while (grown[2 * slot] !== 0) slot = (slot + 1) & mask;
      grown[2 * slot] = slots[old]!;
      grown[2 * slot + 1] = slots[old + 1]!;
    }
    this.slots = grown;
    this.mask = mask;
  }
}

const EMPTY_GROUP = new Int32Array(0);

/** Keys that share their first two bytes sort together; a missing byte counts as zero. */
export function groupOf(key: Uint8Array): number {
  return (key[0]! << 8) | (key.length > 1 ? key[1]! : 0);
}

/** The offset right after the entry at `offset` of an arena. */
export function entryEnd(words: Int32Array, offset: number): number {
  const content = (words[offset + 3]! & 0xffff) + words[offset + 4]!;
  return offset + ENTRY_HEADER_WORDS + ((content + 3) >>> 2);
}

export function sequenceAt(words: Int32Array, offset: number): number {
  return words[offset + 6]! * 4294967296 + (words[offset + 5]! >>> 0);
}

/** Byte order of the keys of two entries of one arena. */
export function compareEntryKeys(
  bytes: Uint8Array,
  words: Int32Array,
  a: number,
  b: number,
): number {
  const aLength = words[a + 3]! & 0xffff;
  const bLength = words[b + 3]! & 0xffff;
  const shared = aLength < bLength ? aLength : bLength;
  const aStart = (a + ENTRY_HEADER_WORDS) * 4;
  const bStart = (b + ENTRY_HEADER_WORDS) * 4;
  for (let i = 0; i < shared; i++) {
    const difference = bytes[aStart + i]! - bytes[bStart + i]!;
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}
