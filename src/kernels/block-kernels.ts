/**
 * The content of an SSTable block: sorted entries with prefix-compressed keys and restart points (the scheme of
 * LevelDB's `table/block.cc`). Frozen: these bytes are stored.
 *
 *   entry    | shared varint | unshared varint | value length varint | kind u8 | sequence varint |
 *            | key suffix (unshared bytes) | value |
 *   block    | entry ... | restart offset u32 LE ... | restart count u32 LE |
 *
 * `shared` bytes of the key are those of the entry before. Every 16th entry is a restart: it shares
 * nothing, and its offset from the start of the block is in the list. Equal keys may follow each
 * other (newest first is the caller's order). Varints are base 128, low group first, below 2^53.
 *
 * A lookup is a binary search over the restarts followed by a scan of at most 17 entries. It compares with the target
 * without building keys. `matched` is the length of the common prefix of the target and the previous entry, which is
 * smaller than the target:
 *
 *   shared >  matched   the entry differs from the target where the one before did: smaller, skip it
 *   shared <= matched   its first `shared` bytes are the target's: compare from there on
 *
 * so the key of the entry that is found is `shared` bytes of the target plus its own suffix.
 *
 * Corruption (the block's checksum is the first line of defence): no read leaves the given range, every step advances
 * by at least five bytes, and a malformed entry is a `DecodeError`.
 */

import { assert } from "../base/assert.ts";
import { DecodeError, readU32 } from "../base/encoding/byte-reader.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import { encodeBlock, ENTRY_FIELDS } from "./kernels-wasm.ts";

/** The interval of entries that are stored with their whole key. */
export const RESTART_INTERVAL = 16;

/** From this length on, a view and a bulk copy cost less than a byte loop. */
const BULK_COPY_BYTES = 64;

function copyRange(
  target: Uint8Array,
  at: number,
  source: Uint8Array,
  start: number,
  end: number,
): void {
  if (end - start >= BULK_COPY_BYTES) target.set(source.subarray(start, end), at);
  else for (let from = start; from < end; from++) target[at++] = source[from]!;
}

function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  return value < 0x1000_0000 ? 4 : 4 + varintBytes(value / 0x1000_0000);
}

/** Returns `bytes` if it can hold `lengthMin`, or else a copy that can and is at least twice as large. */
function withRoom(bytes: Uint8Array, lengthMin: number): Uint8Array {
  if (lengthMin <= bytes.length) return bytes;
  const larger = new Uint8Array(Math.max(lengthMin, bytes.length * 2));
  larger.set(bytes);
  return larger;
}

/**
 * Builds blocks one after the other in a reused buffer. `add` measures an entry, since the caller ends a block by its
 * exact size, and copies key suffix and value to their places. `finish` crosses into WASM once, which encodes the rest.
 */
export class BlockBuilder {
  #bytes: Uint8Array = new Uint8Array(8192);
  #fields: Float64Array = new Float64Array(RESTART_INTERVAL * ENTRY_FIELDS);
  #previousKey: Uint8Array = new Uint8Array(256);
  #previousLength: number = 0;
  #entriesEnd: number = 0;
  #restartCount: number = 0;
  /** Entries added since the last `reset`. */
  count = 0;

  /** The length that `finish` would give now. */
  get sizeBytes(): number {
    return this.#entriesEnd + this.#restartCount * 4 + 4;
  }

  /**
   * Appends an entry. Preconditions: the key does not sort before the one added last, and the block has at most 1 MiB.
   *
   * @param sequence an integer below 2^53
   */
  add(
    keyBytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    kind: number,
    sequence: number,
    valueBytes: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): void {
    const keyLength = keyEnd - keyStart;
    const shared = this.#takeShared(keyBytes, keyStart, keyLength);
    const unshared = keyLength - shared;
    const valueLength = valueEnd - valueStart;
    const lengthsBytes = varintBytes(shared) + varintBytes(unshared) + varintBytes(valueLength);
    const suffixStart = this.#entriesEnd + lengthsBytes + 1 + varintBytes(sequence);
    const suffixEnd = suffixStart + unshared;
    this.#entriesEnd = suffixEnd + valueLength;
    if (this.sizeBytes > this.#bytes.length) this.#bytes = withRoom(this.#bytes, this.sizeBytes);
    copyRange(this.#bytes, suffixStart, keyBytes, keyStart + shared, keyEnd);
    copyRange(this.#bytes, suffixEnd, valueBytes, valueStart, valueEnd);
    const at = this.count * ENTRY_FIELDS;
    if (at === this.#fields.length) this.#growFields();
    const fields = this.#fields;
    fields[at] = shared;
    fields[at + 1] = unshared;
    fields[at + 2] = valueLength;
    fields[at + 3] = kind;
    fields[at + 4] = sequence;
    this.#rememberKey(keyBytes, keyStart, keyLength, shared);
    this.count++;
  }

  #growFields(): void {
    const larger = new Float64Array(2 * this.#fields.length);
    larger.set(this.#fields);
    this.#fields = larger;
  }

  /** The prefix to leave out for the next key: none, and a new restart, at every 16th entry. */
  #takeShared(key: Uint8Array, keyStart: number, keyLength: number): number {
    const previous = this.#previousKey;
    const limit = keyLength < this.#previousLength ? keyLength : this.#previousLength;
    let shared = 0;
    while (shared < limit && key[keyStart + shared] === previous[shared]) shared++;
    const isInOrder =
      shared < limit
        ? key[keyStart + shared]! > previous[shared]!
        : shared === this.#previousLength;
    assert(isInOrder, "keys of a block are added in ascending order");
    if (this.count % RESTART_INTERVAL !== 0) return shared;
    this.#restartCount++;
    return 0;
  }

  #rememberKey(key: Uint8Array, keyStart: number, keyLength: number, shared: number): void {
    if (keyLength > this.#previousKey.length)
      this.#previousKey = withRoom(this.#previousKey, keyLength);
    copyRange(this.#previousKey, shared, key, keyStart + shared, keyStart + keyLength);
    this.#previousLength = keyLength;
  }

  /** Ends the block: a view of it, valid until the next `reset`. Nothing may be added before that. */
  finish(): Uint8Array {
    const block = this.#bytes.subarray(0, this.sizeBytes);
    encodeBlock(block, this.#entriesEnd, this.#fields, this.count);
    return block;
  }

  /** Starts an empty block in the same buffer. */
  reset(): void {
    this.#entriesEnd = 0;
    this.#previousLength = 0;
    this.#restartCount = 0;
    this.count = 0;
  }
}

/**
 * A position in a block: the current entry, as offsets into the given array. One cursor serves any number of blocks,
 * and allocates only for a key longer than all before.
 */
export class BlockCursor {
  /** The array that the block is in; `valueStart` and the other offsets count from its beginning. */
  bytes: Uint8Array = EMPTY_BYTES;
  /** True while the cursor is on an entry. The fields below are valid only then. */
  isValid = false;
  /** True if `searchBlock` found exactly the key. */
  exact = false;
  /** The key is the first `keyLength` of these bytes; overwritten by the next move. */
  keyBytes: Uint8Array = new Uint8Array(256);
  keyLength = 0;
  kind = 0;
  sequence = 0;
  valueStart = 0;
  valueEnd = 0;
  /** Where the entry begins, and where the next one does. */
  entryOffset = 0;
  nextOffset = 0;

  /** Range of the entries and number of restarts, whose list begins at `entriesEnd`. */
  start = 0;
  entriesEnd = 0;
  restartCount = 0;

  /** The header last read. */
  shared = 0;
  unshared = 0;
  suffixStart = 0;
  private sequenceOffset = 0;
  private varintEnd = 0;

  /** Opens the block content in `block[start, end)`, with no current entry yet. */
  open(block: Uint8Array, start: number, end: number): void {
    this.isValid = false;
    this.exact = false;
    if (start < 0 || end > block.length || end - start < 4) throw damaged("block", start);
    const restartCount = readU32(block, end - 4);
    if (restartCount > (end - start - 4) / 4) throw damaged("restart count", end - 4);
    this.bytes = block;
    this.start = start;
    this.entriesEnd = end - 4 - restartCount * 4;
    this.restartCount = restartCount;
    this.keyLength = 0;
    this.nextOffset = start;
    if (restartCount === 0 && this.entriesEnd !== start) throw damaged("restart count", end - 4);
  }

  /** Moves to the first entry of the block content in `block[start, end)`. Returns false if it is empty. */
  seekToFirst(block: Uint8Array, start: number, end: number): boolean {
    this.open(block, start, end);
    return this.next();
  }

  /** Moves to the next entry; false at the end. */
  next(): boolean {
    this.isValid = false;
    if (this.nextOffset >= this.entriesEnd) return false;
    this.readHeader(this.nextOffset);
    if (this.shared > this.keyLength) throw damaged("shared length", this.entryOffset);
    this.exact = false;
    this.stand();
    return true;
  }

  /** The offset of the entry at restart `index`, inside the entries. */
  restartOffset(index: number): number {
    const offset = readU32(this.bytes, this.entriesEnd + index * 4);
    if (offset >= this.entriesEnd - this.start) throw damaged("restart offset", index);
    return this.start + offset;
  }

  /**
   * Reads the lengths of the entry at `at`, inside the entries, and finds where its parts are. A header that
   * runs past the entries is stopped by the restart list (8 bytes at least, the last one a zero) and
   * then refused with its length, so one comparison does for all fields.
   */
  readHeader(at: number): void {
    const { bytes, entriesEnd } = this;
    this.entryOffset = at;
    let shared = bytes[at++]!;
    if (shared >= 128) {
      shared = this.longVarint(at - 1);
      at = this.varintEnd;
    }
    let unshared = bytes[at++]!;
    if (unshared >= 128) {
      unshared = this.longVarint(at - 1);
      at = this.varintEnd;
    }
    let valueLength = bytes[at++]!;
    if (valueLength >= 128) {
      valueLength = this.longVarint(at - 1);
      at = this.varintEnd;
    }
    this.kind = bytes[at++]!;
    this.sequenceOffset = at;
    while (bytes[at++]! >= 128);
    if (unshared + valueLength > entriesEnd - at) throw damaged("entry length", this.entryOffset);
    this.shared = shared;
    this.unshared = unshared;
    this.suffixStart = at;
    this.valueStart = at + unshared;
    this.valueEnd = this.nextOffset = at + unshared + valueLength;
  }

  /** Makes the entry whose header was read the current one; its first `shared` key bytes are in `keyBytes`. */
  stand(): void {
    const { shared, unshared, suffixStart } = this;
    const keyLength = shared + unshared;
    if (keyLength > this.keyBytes.length) this.keyBytes = withRoom(this.keyBytes, keyLength);
    copyRange(this.keyBytes, shared, this.bytes, suffixStart, suffixStart + unshared);
    this.keyLength = keyLength;
    this.sequence = this.bytes[this.sequenceOffset]!;
    if (this.sequence >= 128) this.sequence = this.longVarint(this.sequenceOffset);
    this.isValid = true;
  }

  /** The varint at `at`, which must end inside the entries. */
  private longVarint(at: number): number {
    const { bytes } = this;
    const limit = Math.min(at + 8, this.entriesEnd);
    let value = 0;
    let scale = 1;
    while (at < limit) {
      const byte = bytes[at++]!;
      value += (byte & 127) * scale;
      if (byte < 128) {
        this.varintEnd = at;
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
      scale *= 128;
    }
    throw damaged("varint", at);
  }
}

function damaged(what: string, offset: number): DecodeError {
  return new DecodeError(`Cannot read block: ${what} at ${offset} does not fit`);
}

/**
 * Moves `cursor` to the first entry with a key >= `key` in the block content in `block[start, end)`; false if there is
 * none. `cursor.exact` tells whether the keys are equal.
 *
 * @throws DecodeError if the bytes are not a block
 */
export function searchBlock(
  block: Uint8Array,
  start: number,
  end: number,
  key: Uint8Array,
  cursor: BlockCursor,
): boolean {
  cursor.open(block, start, end);
  if (cursor.restartCount === 0) return false;
  const keyLength = key.length;
  let at = lastRestartBefore(block, key, cursor);
  let matched = 0;
  let previousLength = 0;
  while (at < cursor.entriesEnd) {
    cursor.readHeader(at);
    const shared = cursor.shared;
    if (shared > previousLength) throw damaged("shared length", at);
    const entryLength = (previousLength = shared + cursor.unshared);
    if (shared <= matched) {
      const limit = entryLength < keyLength ? entryLength : keyLength;
      const suffix = cursor.suffixStart - shared;
      matched = shared;
      while (matched < limit && block[suffix + matched] === key[matched]) matched++;
      const order =
        matched < limit ? block[suffix + matched]! - key[matched]! : entryLength - keyLength;
      if (order >= 0) return standOnFound(key, order === 0, cursor);
    }
    at = cursor.nextOffset;
  }
  return false;
}

/** The offset of the last restart whose key is smaller than `key`, or of the first one. */
function lastRestartBefore(block: Uint8Array, key: Uint8Array, cursor: BlockCursor): number {
  let low = 0;
  let high = cursor.restartCount - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    cursor.readHeader(cursor.restartOffset(middle));
    if (cursor.shared !== 0) throw damaged("restart", cursor.entryOffset);
    if (isSuffixBefore(block, key, cursor)) low = middle;
    else high = middle - 1;
  }
  return cursor.restartOffset(low);
}

/** True if the key of the restart just read sorts before `key`. */
function isSuffixBefore(block: Uint8Array, key: Uint8Array, cursor: BlockCursor): boolean {
  const { suffixStart, unshared } = cursor;
  const limit = unshared < key.length ? unshared : key.length;
  let index = 0;
  while (index < limit && block[suffixStart + index] === key[index]) index++;
  return index < limit ? block[suffixStart + index]! < key[index]! : unshared < key.length;
}

/** Ends a search on the entry just read, whose first `shared` bytes are those of the target. */
function standOnFound(key: Uint8Array, exact: boolean, cursor: BlockCursor): boolean {
  const { shared } = cursor;
  if (shared > cursor.keyBytes.length) cursor.keyBytes = withRoom(cursor.keyBytes, shared);
  copyRange(cursor.keyBytes, 0, key, 0, shared);
  cursor.stand();
  cursor.exact = exact;
  return true;
}
