/**
 * The earliest known time at which each partition has something to garbage-collect. Every record change updates it, and
 * a sweep reports the records that it leaves. 0 means not scanned yet, and is due at once; Infinity means nothing to
 * do. There is one number per partition, in memory only.
 */
import { deathOf } from "../../causality/retention.ts";
import type { RecordObserver } from "../replica/record-writer.ts";

export class CollectionDue implements RecordObserver {
  private readonly gcDelayMs: number;
  /** Unix ms. */
  private readonly due: Float64Array;

  constructor(q: number, gcDelayMs: number) {
    this.gcDelayMs = gcDelayMs;
    this.due = new Float64Array(q);
  }

  at(partition: number): number {
    return this.due[partition]!;
  }

  note(partition: number, dueMs: number): void {
    if (dueMs < this.due[partition]!) this.due[partition] = dueMs;
  }

  /** Starts a sweep, which will report the records that it leaves. */
  begin(partition: number): void {
    this.due[partition] = Infinity;
  }

  /** Notes a record whose last value was deleted or expires at `diedAtMs`. */
  noteDeath(partition: number, diedAtMs: number): void {
    this.note(partition, diedAtMs + this.gcDelayMs);
  }

  installed(partition: number, diedAtMs: number): void {
    this.noteDeath(partition, diedAtMs);
  }

  /** A rolled-back change is harmless, because an early sweep finds nothing. */
  changing(
    _batch: unknown,
    partition: number,
    _n: number,
    _internalKey: Uint8Array,
    _before: Uint8Array | undefined,
    after: Uint8Array | undefined,
  ): void {
    if (after !== undefined) this.noteDeath(partition, deathOf(after));
  }
}
