/**
 * A level of disjoint tables in key order, as one run. A table is read only when the position gets there, and at most
 * one at a time: a scan of a short range of a level of 1,000 tables touches one or two.
 */
import { assert } from "../../base/assert.ts";
import { bisect } from "../../base/collections/bisect.ts";
import { compareBytes } from "../../base/bytes.ts";
import type { Selection } from "../table/block-summary.ts";
import type { Table } from "../table/table.ts";
import { TableIterator } from "../table/table-iterator.ts";
import { EntryIterator } from "./entry-iterator.ts";
import type { CacheProbe } from "../cold/cache-probe.ts";

export class LevelIterator extends EntryIterator {
  private readonly tables: readonly Table[];
  private readonly probe: CacheProbe | undefined;
  private readonly selection: Selection | undefined;
  private openIndex = -1;
  private current: TableIterator | undefined;

  /** @param tables ascending and disjoint */
  constructor(tables: readonly Table[], probe?: CacheProbe, selection?: Selection) {
    super();
    this.selection = selection;
    this.probe = probe;
    this.tables = tables;
  }

  get valueBytes(): Uint8Array {
    return this.standing().valueBytes;
  }

  override isValueCached(): boolean {
    return this.standing().isValueCached();
  }

  override blobHead(): Uint8Array | undefined {
    return this.standing().blobHead();
  }

  seek(key: Uint8Array): void {
    const { tables } = this;
    const endsBefore = (at: number): boolean =>
      compareBytes(tables[at]!.metadata.largestKey, key) < 0;
    const index = bisect(tables.length, endsBefore);
    if (index < tables.length) this.open(index).seek(key);
    this.settle(index, 1);
  }

  seekBefore(key: Uint8Array): void {
    const { tables } = this;
    const beginsBefore = (at: number): boolean =>
      compareBytes(tables[at]!.metadata.smallestKey, key) < 0;
    const index = bisect(tables.length, beginsBefore) - 1;
    if (index >= 0) this.open(index).seekBefore(key);
    this.settle(index, -1);
  }

  next(): void {
    const iterator = this.standing();
    this.isValid = false;
    iterator.next();
    this.settle(this.openIndex, 1);
  }

  previous(): void {
    const iterator = this.standing();
    this.isValid = false;
    iterator.previous();
    this.settle(this.openIndex, -1);
  }

  private standing(): EntryIterator {
    assert(this.isValid && this.current !== undefined, "the iterator stands on an entry");
    return this.current;
  }

  /**
   * Adopts the entry of the table at `from` or, if that has no more, of the next table in this direction. Every table
   * has an entry, so one step suffices, but the loop does not rely on that.
   */
  private settle(from: number, step: 1 | -1): void {
    for (let index = from; index >= 0 && index < this.tables.length; index += step) {
      const iterator = this.open(index);
      if (index !== from && step > 0) iterator.seekToFirst();
      else if (index !== from) iterator.seekToLast();
      if (iterator.isValid) return this.standWith(iterator);
      if (this.probe?.hasMissed === true) break;
    }
    this.isValid = false;
  }

  private open(index: number): TableIterator {
    this.isValid = false;
    if (this.openIndex !== index || this.current === undefined) {
      this.current = new TableIterator(this.tables[index]!, false, this.probe, this.selection);
      this.openIndex = index;
    }
    return this.current;
  }
}
