/**
 * A system table: entries that a node keeps for itself in its store. The keys are `NAME/` and a suffix, or just `NAME`
 * for a single entry. They sort below every bucket of partition 0, so each table is one contiguous range that can be
 * checked against lost ranges.
 */
import { compareBytes, concatBytes, prefixSuccessor, utf8, utf8Text } from "../../../base/bytes.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { attempt, CorruptionError } from "../../../base/errors.ts";
import type { Message } from "../../../base/encoding/message-table.ts";
import type { LostRange, ScanIterator, Store, VisibleIterator } from "../../../storage/store.ts";
import { asCorruption, systemKey } from "./replica-store.ts";

/**
 * @param rest a copy of the key's suffix after the table name
 * @param value a view that is valid until the call returns
 * @returns false to stop the iteration
 */
export type VisitEntry = (rest: Uint8Array, value: Uint8Array) => boolean | void;

const ZERO = new Uint8Array([0]);

/** The treatment of a table after a loss of data (src/storage/FORMATS.md). `ReplicaState` holds the amendments. */
export interface TableRecovery {
  /**
   * Entries in a lost range may be older than the ones that were destroyed.
   *
   *   kept        they stay, because an older entry does no harm
   *   dropped     they are deleted, because a missing entry does no harm
   *   amended     they stay, and the table's mechanism records the loss
   *   rewritten   they are deleted, after the table's mechanism has written the table again
   */
  readonly afterDamage: "kept" | "dropped" | "amended" | "rewritten";
  /** The whole disk went back in time. A `kept` table is then merely behind, like the data beside it. */
  readonly afterRestore: "kept" | "amended";
}

export class OwnTable {
  static readonly #byName = new Map<string, OwnTable>();
  readonly name: string;
  readonly recovery: TableRecovery;
  /** Also the key of a single entry. */
  readonly start: Uint8Array;
  /** Exclusive. */
  readonly end: Uint8Array;

  /**
   * @param name such as `bucket/` or `layout`
   * @param prefix the bytes with which all keys begin, if they are not the system key of the name
   */
  constructor(name: string, recovery: TableRecovery, prefix?: Uint8Array) {
    this.name = name;
    this.recovery = recovery;
    if (!OwnTable.#byName.has(name)) OwnTable.#byName.set(name, this);
    const isSingle = !name.endsWith("/");
    this.start = prefix ?? systemKey(name);
    this.end = isSingle ? concatBytes(this.start, ZERO) : prefixSuccessor(this.start)!; // it has bytes below 0xff
  }

  /** Every table that a loaded module has declared. The order is that of the names, and not that of the imports. */
  static get all(): readonly OwnTable[] {
    return [...OwnTable.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  get isAmendedAfterDamage(): boolean {
    return this.recovery.afterDamage === "amended" || this.recovery.afterDamage === "rewritten";
  }

  /** Are surviving entries of a lost range left in place? */
  get keepsSurvivors(): boolean {
    return this.recovery.afterDamage === "kept" || this.recovery.afterDamage === "amended";
  }

  /** The part of this table whose keys continue with `rest`. */
  under(rest: string | Uint8Array): OwnTable {
    return new OwnTable(this.name, this.recovery, this.key(rest));
  }

  key(rest: string | Uint8Array): Uint8Array {
    return concatBytes(this.start, typeof rest === "string" ? utf8(rest) : rest);
  }

  /** The smallest key after the entry `after`, or the start of the table if `after` is undefined. */
  behind(after: Uint8Array | undefined): Uint8Array {
    return after === undefined ? this.start : concatBytes(this.key(after), ZERO);
  }

  /** Waits for the first entries after `after`; see `Store.whenPageCached`. */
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

  /** Visits the entries in key order. Returns false if some may be lost. Corruption ends the read and is reported. */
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

  /**
   * The readable entries by name, without those that healing will delete. A small table is loaded at the start, so that
   * no later lookup blocks on a cold disk.
   */
  load<Value>(store: Store, format: Message<Value>): Map<string, Value> {
    const entries = new Map<string, Value>();
    const voided = this.keepsSurvivors ? [] : store.lostRanges;
    this.read(store, (rest, stored) => {
      const key = this.key(rest);
      if (
        voided.some(({ start, end }) => compareBytes(start, key) <= 0 && compareBytes(key, end) < 0)
      )
        return;
      const name = utf8Text(rest);
      const value = attempt(DecodeError, () => format.decode(stored.slice()));
      if (name !== undefined && value !== undefined) entries.set(name, value);
    });
    return entries;
  }

  /** @param after the key suffix of the last entry to skip */
  visit(iterator: VisibleIterator, visit: VisitEntry, after?: Uint8Array): void {
    iterator.limit = this.end;
    for (iterator.seek(this.behind(after)); iterator.isValid; iterator.next())
      if (this.visitCurrent(iterator, visit) === false) return;
  }

  /** Like `visit`, but also stops after a long run of deleted entries, and then returns the `after` to resume with. */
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

/** A per-partition entry is named by the partition number in four hex digits. */
export function partitionName(partition: number): string {
  return partition.toString(16).padStart(4, "0");
}

/** The partition of such an entry, or NaN for any other name. */
export function partitionNamed(rest: Uint8Array): number {
  return Number.parseInt(utf8Text(rest) ?? "", 16);
}
