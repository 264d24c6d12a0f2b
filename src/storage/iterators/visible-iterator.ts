/**
 * The entries of a run that a reader may see: no deleted ones, and none that lost data may have replaced. A move blocks
 * until it is done; `ScanIterator` has moves of bounded cost.
 */
import { compareRanges } from "../../base/bytes.ts";
import { type LostRange, lostRangeOf } from "../levels/lost-ranges.ts";
import { DELETE_ENTRY, EntryIterator } from "./entry-iterator.ts";

export class VisibleIterator extends EntryIterator {
  /** Where moves end, even among deletions: exclusive going forwards, inclusive going backwards. */
  limit: Uint8Array | undefined = undefined;
  protected readonly source: EntryIterator;
  protected isForward = true;
  private readonly lostRanges: readonly LostRange[];

  /** @param lostRanges entries in such a range are hidden, unless they are newer than all its lost entries */
  constructor(source: EntryIterator, lostRanges: readonly LostRange[]) {
    super();
    this.source = source;
    this.lostRanges = lostRanges;
  }

  get valueBytes(): Uint8Array {
    return this.source.valueBytes;
  }

  override blobHead(): Uint8Array | undefined {
    return this.source.blobHead();
  }

  seek(key: Uint8Array): void {
    this.isForward = true;
    this.jump(key);
    this.skipHidden();
  }

  seekBefore(key: Uint8Array): void {
    this.isForward = false;
    this.jump(key);
    this.skipHidden();
  }

  next(): void {
    this.isForward = true;
    this.step();
    this.skipHidden();
  }

  previous(): void {
    this.isForward = false;
    this.step();
    this.skipHidden();
  }

  protected jump(key: Uint8Array): void {
    this.isValid = false;
    if (this.isForward) this.source.seek(key);
    else this.source.seekBefore(key);
  }

  protected step(): void {
    this.isValid = false;
    if (this.isForward) this.source.next();
    else this.source.previous();
  }

  /** Moves on to the first entry that may be seen. */
  protected skipHidden(): void {
    for (; this.isWithinLimit(); this.step())
      if (!this.isHidden()) return this.standWith(this.source);
  }

  protected isWithinLimit(): boolean {
    const { source, limit } = this;
    if (!source.isValid || limit === undefined) return source.isValid;
    const { keyBytes, keyStart, keyEnd } = source;
    const order = compareRanges(keyBytes, keyStart, keyEnd, limit, 0, limit.length);
    return this.isForward ? order < 0 : order >= 0;
  }

  protected isHidden(): boolean {
    const { source, lostRanges } = this;
    if (source.kind === DELETE_ENTRY) return true;
    if (lostRanges.length === 0) return false;
    const key = source.keyBytes.subarray(source.keyStart, source.keyEnd);
    return lostRangeOf(lostRanges, key, source.sequence) !== undefined;
  }
}
