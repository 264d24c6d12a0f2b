/**
 * Keys that are written once and perhaps deleted once, so that their right state is known without a history.
 *
 *   sent            stored                       mayEnd            ended
 *     |  either  ....  |  every quorum read has it  |  either  ....  |  no quorum read has it
 *
 * A time that has not come, or that is unknown, is `Infinity`. No later write hides the loss of such a key.
 */
import type { Outcome } from "../../checkers/history.ts";
import type { DiskLosses } from "../disk-losses.ts";

/** By `bucket/key`. */
export type Ledger = Map<string, Entry>;

/** The live values of a key. A large value that is shown without its bytes is `undefined`. */
export type Shown = readonly (string | undefined)[];

export class Entry {
  readonly bucket: string;
  readonly key: string;
  readonly value: string;
  readonly sentMs: number;
  storedMs = Infinity;
  mayEndMs = Infinity;
  deletedMs = Infinity;
  /** Every version of the value has expired by then, on all disks. */
  expiredMs = Infinity;
  isRefused = false;
  /** A delete of the version that a quorum has leaves no version of a second coordinator. */
  isSingle = false;
  /** The requests for the key, one line each. */
  readonly story: string[] = [];

  constructor(bucket: string, key: string, value: string, sentMs: number) {
    this.bucket = bucket;
    this.key = key;
    this.value = value;
    this.sentMs = sentMs;
  }

  get place(): string {
    return `${this.bucket}/${this.key}`;
  }

  get path(): string {
    return `/v1/kv/${this.place}`;
  }

  get endedMs(): number {
    return this.isRefused ? -Infinity : Math.min(this.deletedMs, this.expiredMs);
  }

  /** The key is certain to be there, and nothing is under way that could end it. */
  isLiveAt(nowMs: number): boolean {
    return this.storedMs <= nowMs && nowMs < this.mayEndMs;
  }

  written(outcome: Outcome, nowMs: number): void {
    if (outcome === "ok") this.storedMs = nowMs;
    else if (outcome === "fail") this.isRefused = true;
  }

  mayEnd(atMs: number): void {
    this.mayEndMs = Math.min(this.mayEndMs, atMs);
  }

  /** A quorum has stored the deletion of all versions that it had. */
  deleted(nowMs: number): void {
    if (this.isSingle) this.deletedMs = Math.min(this.deletedMs, nowMs);
  }

  /** Returns "" if a read in this period may show these values, and `undefined` if both states are possible. */
  faultOf(shown: Shown, fromMs: number, untilMs: number): string | undefined {
    const other = this.#otherIn(shown);
    if (other !== undefined) return `has ${brief(other)} instead of ${brief(this.value)}`;
    if (this.storedMs <= fromMs && untilMs < this.mayEndMs)
      return shown.length > 0 ? "" : `lacks the write of ${this.storedMs.toFixed(0)}`;
    if (this.endedMs > fromMs) return undefined;
    if (shown.length === 0) return "";
    return this.isRefused
      ? "has a write that was refused"
      : `has the key that ended at ${this.endedMs.toFixed(0)}`;
  }

  /** May a replica that has lost the write, a touch or the delete show these values at that time? */
  isEarlierState(shown: Shown, atMs: number): boolean {
    if (shown.length === 0) return true;
    return this.#otherIn(shown) === undefined && atMs < this.expiredMs;
  }

  #otherIn(shown: Shown): string | undefined {
    return shown.find((value) => value !== undefined && value !== this.value);
  }

  /**
   * May lost disks have left the key in an earlier state?
   *
   * @param isOfAll the read has asked every replica, so a single stale one hides nothing
   */
  isExcused(losses: DiskLosses, isOfAll: boolean): boolean {
    if (this.isRefused) return false;
    return isOfAll ? losses.mayHaveTakenQuorum(this.sentMs) : losses.mayHideQuorum(this.sentMs);
  }
}

const brief = (value: string): string => `"${value.slice(0, 24)}" (${value.length} bytes)`;
