/**
 * The entries of a memtable in key order, as of one sequence: later writes do not show.
 *
 * Walks group by group; a group is sorted when the iterator enters it. Keys that have no version at that sequence are
 * skipped.
 */
import { bisect } from "../../base/collections/bisect.ts";
import { compareRanges } from "../../base/bytes.ts";
import { type BlobReference, decodeReference } from "../blobs/blob.ts";
import {
  BLOB_ENTRY,
  EntryIterator,
  type EntryKind,
  PUT_ENTRY,
} from "../iterators/entry-iterator.ts";
import { ENTRY_HEADER_WORDS, groupOf, type Memtable, SPAN_BITS, sequenceAt } from "./memtable.ts";

const GROUP_LAST = 65_535;
const SPAN_MASK = (1 << SPAN_BITS) - 1;
const NO_KEYS = new Int32Array(0);

export class MemtableIterator extends EntryIterator {
  private readonly table: Memtable;
  private readonly sequenceMax: number;
  private group = 0;
  private keys: Int32Array = NO_KEYS;
  private index = -1;
  /** The location of the value, if it is in the blob. */
  private reference: BlobReference | undefined = undefined;
  /** That value, once it has been read. */
  private blobValue: Uint8Array | undefined = undefined;

  constructor(table: Memtable, sequenceMax: number) {
    super();
    this.table = table;
    this.sequenceMax = sequenceMax;
    this.keyBytes = table.bytes;
  }

  get valueBytes(): Uint8Array {
    if (this.reference === undefined) return this.table.bytes;
    return (this.blobValue ??= this.table.blob!.read(this.reference));
  }

  override blobHead(): Uint8Array | undefined {
    return this.reference?.head;
  }

  seek(key: Uint8Array): void {
    this.enter(groupOf(key));
    this.index = this.lowerBound(key);
    this.settle(1);
  }

  seekBefore(key: Uint8Array): void {
    this.enter(groupOf(key));
    this.index = this.lowerBound(key) - 1;
    this.settle(-1);
  }

  next(): void {
    this.index++;
    this.settle(1);
  }

  previous(): void {
    this.index--;
    this.settle(-1);
  }

  private enter(group: number): void {
    this.group = group;
    this.keys = this.table.groupCounts[group] === 0 ? NO_KEYS : this.table.sortedGroup(group);
  }

  /** Moves on from `index` to the first key with a visible version. */
  private settle(step: 1 | -1): void {
    for (;;) {
      for (; this.index >= 0 && this.index < this.keys.length; this.index += step)
        if (this.load()) return;
      const group = this.nextGroup(step);
      if (group < 0) break;
      this.enter(group);
      this.index = step > 0 ? 0 : this.keys.length - 1;
    }
    this.isValid = false;
  }

  private nextGroup(step: 1 | -1): number {
    const { groupCounts, usedSpans } = this.table;
    for (let group = this.group + step; group >= 0 && group <= GROUP_LAST; group += step)
      if (usedSpans[group >> SPAN_BITS] === 0)
        group = step === 1 ? group | SPAN_MASK : group & ~SPAN_MASK;
      else if (groupCounts[group] !== 0) return group;
    this.group = step === 1 ? GROUP_LAST : 0;
    return -1;
  }

  private load(): boolean {
    const { table } = this;
    const offset = table.versionAt(this.keys[this.index]!, this.sequenceMax);
    if (offset === 0) return false;
    const packed = table.words[offset + 3]!;
    this.kind = (packed >>> 16) as EntryKind;
    this.sequence = sequenceAt(table.words, offset);
    this.keyStart = (offset + ENTRY_HEADER_WORDS) * 4;
    this.keyEnd = this.keyStart + (packed & 0xffff);
    this.valueStart = this.keyEnd;
    this.valueEnd = this.keyEnd + table.words[offset + 4]!;
    this.reference = undefined;
    this.blobValue = undefined;
    if (this.kind === BLOB_ENTRY) this.takeReference();
    this.isValid = true;
    return true;
  }

  private takeReference(): void {
    this.reference = decodeReference(this.table.bytes, this.valueStart, this.valueEnd);
    this.kind = PUT_ENTRY;
    this.valueStart = 0;
    this.valueEnd = this.reference.valueBytes;
  }

  /** Index of the first key of the group that is >= `key`. */
  private lowerBound(key: Uint8Array): number {
    const { bytes, words } = this.table;
    return bisect(this.keys.length, (index) => {
      const offset = this.keys[index]!;
      const start = (offset + ENTRY_HEADER_WORDS) * 4;
      const length = words[offset + 3]! & 0xffff;
      return compareRanges(bytes, start, start + length, key, 0, key.length) < 0;
    });
  }
}
