/**
 * The earliest known time at which each partition has something to garbage-collect. Every record change updates it, and
 * a sweep reports the records that it leaves. 0 means not scanned yet, and is due at once; Infinity means nothing to
 * do. There is one number per partition, in memory only.
 */
import { deathOf } from "../../../causality/retention.ts";
import type { RecordObserver } from "../../local/replica/record-writer.ts";

/** Each write of a record that will die pays for this many collections, which also works off a backlog. */
const CREDIT_PER_WRITE = 2;
const CREDIT_MAX = 65_536;

export class CollectionDue implements RecordObserver {
  /** The records that may be collected without a rest, so that collection keeps up at any rate of writes. */
  credit = 0;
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
    const diesAtMs = after === undefined ? Infinity : deathOf(after);
    if (diesAtMs === Infinity) return;
    this.noteDeath(partition, diesAtMs);
    this.credit = Math.min(this.credit + CREDIT_PER_WRITE, CREDIT_MAX);
  }
}
