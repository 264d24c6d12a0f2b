/**
 * Entries that a node keeps for itself under one name, in its one store: `NAME/` and something that tells them apart,
 * or `NAME` alone for a single one. They sort below every bucket of partition 0, so that they are one range that damage
 * may meet or spare.
 */
import { compareBytes, concatBytes, prefixSuccessor, utf8, utf8Text } from "../../base/bytes.ts";
import { CorruptionError } from "../../base/errors.ts";
import type { LostRange, ScanIterator, Store, VisibleIterator } from "../../storage/store.ts";
import { asCorruption, systemKey } from "./replica-store.ts";

/**
 * @param rest what stands behind the name in the entry's key; a copy
 * @param value a view until this returns
 * @returns false where nothing more is wanted
 */
export type VisitEntry = (rest: Uint8Array, value: Uint8Array) => boolean | void;

const ZERO = new Uint8Array([0]);

export class OwnTable {
  /** The key of the single entry, too. */
  readonly start: Uint8Array;
  /** Exclusive. */
  readonly end: Uint8Array;

  /** @param name such as `bucket/` or `layout`, or the bytes that stand before every key */
  constructor(name: string | Uint8Array) {
    const isSingle = typeof name === "string" && !name.endsWith("/");
    this.start = typeof name === "string" ? systemKey(name) : name;
    this.end = isSingle ? concatBytes(this.start, ZERO) : prefixSuccessor(this.start)!; // it has bytes below 0xff
  }

  key(rest: string | Uint8Array): Uint8Array {
    return concatBytes(this.start, typeof rest === "string" ? utf8(rest) : rest);
  }

  /** The smallest key behind the entry `after`; the start of the table where that is left out. */
  behind(after: Uint8Array | undefined): Uint8Array {
    return after === undefined ? this.start : concatBytes(this.key(after), ZERO);
  }

  /** Waits for the first entries behind `after`; see `Store.whenPageCached`. */
  whenCached(
    store: Store,
    entriesMax: number,
    bytesMax: number,
    after?: Uint8Array,
  ): Promise<void> | undefined {
    return store.whenPageCached({
      lower: this.behind(after),
      upper: this.end,
      entriesMax,
      bytesMax,
    });
  }

  meets({ start, end }: LostRange): boolean {
    return compareBytes(start, this.end) < 0 && compareBytes(end, this.start) > 0;
  }

  has(key: Uint8Array): boolean {
    return compareBytes(this.start, key) <= 0 && compareBytes(key, this.end) < 0;
  }

  /** In key order. False where some of it may be lost; damage that is met ends it, and is reported. */
  read(store: Store, visit: VisitEntry, after?: Uint8Array): boolean {
    using snapshot = store.snapshot();
    try {
      this.visit(snapshot.iterator(), visit, after);
      return !snapshot.lostRanges.some((range) => this.meets(range));
    } catch (thrown) {
      const error = asCorruption(thrown);
      if (!(error instanceof CorruptionError)) throw error;
      store.reportDamage(error);
      return false;
    }
  }

  /** @param after what stands behind the name in the last entry that is not wanted any more */
  visit(iterator: VisibleIterator, visit: VisitEntry, after?: Uint8Array): void {
    iterator.limit = this.end;
    for (iterator.seek(this.behind(after)); iterator.isValid; iterator.next())
      if (this.visitCurrent(iterator, visit) === false) return;
  }

  /** As `visit`, but a long run of deletions ends it, too. Returns the `after` with which to go on in that case. */
  visitPage(iterator: ScanIterator, visit: VisitEntry, after?: Uint8Array): Uint8Array | undefined {
    iterator.limit = this.end;
    for (iterator.seek(this.behind(after)); iterator.isInPage; iterator.next())
      if (this.visitCurrent(iterator, visit) === false) return undefined;
    return iterator.position?.subarray(this.start.length);
  }

  private visitCurrent(iterator: VisibleIterator, visit: VisitEntry): boolean | void {
    const { keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd } = iterator;
    const rest = keyBytes.slice(keyStart + this.start.length, keyEnd);
    return visit(rest, valueBytes.subarray(valueStart, valueEnd));
  }
}

/** One entry for each partition is called by its number in four hex digits. */
export function partitionName(partition: number): string {
  return partition.toString(16).padStart(4, "0");
}

/** The partition of such an entry; NaN for what is none. */
export function partitionNamed(rest: Uint8Array): number {
  return Number.parseInt(utf8Text(rest) ?? "", 16);
}
