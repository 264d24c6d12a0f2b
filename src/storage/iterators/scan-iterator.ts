/**
 * The visible entries of a snapshot, by moves of bounded cost. A move does not block on the disk, and does not pass
 * over more than `HIDDEN_ENTRIES_MAX` deletions: it *pauses* instead. A paused iterator is on no entry, and not at the
 * end. Its reader has four ways to go on:
 *
 *                           bytes are cold    a long run of deletions
 *   settle()                waits             goes on in the next turn
 *   whenFetched()           waits             stays paused
 *   isInPage                blocks            stays paused; a later scan can begin at `position`
 *   finish()                blocks            goes on at once
 *
 * A move that misses the page cache leaves the runs below in no defined place, so it is repeated as a seek.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { ScanWaits } from "../cold/scan-waits.ts";
import type { CacheProbe } from "../cold/cache-probe.ts";
import type { LostRange } from "../levels/lost-ranges.ts";
import type { EntryIterator } from "./entry-iterator.ts";
import { VisibleIterator } from "./visible-iterator.ts";

/** Some hundred microseconds. */
export const HIDDEN_ENTRIES_MAX = 512;

export class ScanIterator extends VisibleIterator {
  readonly #probe: CacheProbe;
  readonly #waits: ScanWaits;
  #pause: "none" | "cold" | "hidden" = "none";
  /** `#target[0, #targetLength)` is the key of the seek that repeats the last move. */
  #target: Uint8Array = EMPTY_BYTES;
  #targetLength = 0;

  /** @param probe the one that the tables below `source` ask */
  constructor(
    source: EntryIterator,
    lostRanges: readonly LostRange[],
    probe: CacheProbe,
    waits: ScanWaits,
  ) {
    super(source, lostRanges);
    this.#probe = probe;
    this.#waits = waits;
  }

  get isPaused(): boolean {
    return this.#pause !== "none";
  }

  /**
   * A view of the key that the last move has reached, which may be hidden or beyond the limit; `undefined` if the
   * snapshot has no more. Not for an iterator that waits for the disk.
   */
  get reachedKey(): Uint8Array | undefined {
    const { isValid, keyBytes, keyStart, keyEnd } = this.source;
    return isValid ? keyBytes.subarray(keyStart, keyEnd) : undefined;
  }

  /** Returns `undefined` if the iterator is on an entry or at the end, or else a promise for that. */
  settle(): Promise<void> | undefined {
    return this.isPaused ? this.#resumeInTurns() : undefined;
  }

  whenFetched(): Promise<void> | undefined {
    return this.#pause === "cold" ? this.#fetchAndRepeat() : undefined;
  }

  /** Waits for the value of the current entry, if there is one and it lies in a blob. */
  whenValueCached(): Promise<unknown> | undefined {
    if (!this.isValid || !this.#probe.isOn || this.source.isValueCached()) return undefined;
    return this.#waits.waitFor(this.#probe, this.#waits.patience());
  }

  /** For a page that is read in one turn: false at the end, and after a long run of deletions. */
  get isInPage(): boolean {
    this.#unblock();
    return this.isValid;
  }

  /** A copy of the key at which the next page of a forward scan begins; `undefined` after the last page. */
  get position(): Uint8Array | undefined {
    return this.isInPage || this.isPaused ? this.reachedKey?.slice() : undefined;
  }

  #unblock(): void {
    if (this.#pause !== "cold") return;
    this.#probe.isOn = false;
    this.#repeat();
    this.#probe.isOn = true;
  }

  finish(): void {
    for (this.#unblock(); this.isPaused; this.#unblock()) this.skipHidden();
  }

  protected override jump(key: Uint8Array): void {
    this.#probe.resetReadAhead(this.isForward);
    if (this.#probe.isOn) this.#remember(key, 0, key.length);
    this.#seekSource(key);
  }

  protected override step(): void {
    if (this.#probe.isOn) {
      const { keyBytes, keyStart, keyEnd } = this.source;
      this.#remember(keyBytes, keyStart, keyEnd);
      // The smallest key after this one.
      if (this.isForward) this.#target[this.#targetLength++] = 0;
      this.#probe.isStepping = true;
    }
    super.step();
  }

  protected override skipHidden(): void {
    this.#pause = "none";
    for (let skipped = 0; !this.#probe.hasMissed; skipped++) {
      if (!this.isWithinLimit()) return;
      if (!this.isHidden()) return this.standWith(this.source);
      if (skipped === HIDDEN_ENTRIES_MAX) return void (this.#pause = "hidden");
      this.step();
    }
    this.#pause = "cold";
  }

  async #resumeInTurns(): Promise<void> {
    while (this.isPaused) {
      await (this.whenFetched() ?? this.#waits.nextTurn());
      if (!this.#waits.mayRead) this.#pause = "none";
      if (this.#pause === "hidden") this.skipHidden();
    }
  }

  async #fetchAndRepeat(): Promise<void> {
    const patience = this.#waits.patience();
    while (this.#pause === "cold") {
      const isWorthRetrying = await this.#waits.waitFor(this.#probe, patience);
      if (!this.#waits.mayRead) this.#pause = "none";
      else if (isWorthRetrying) this.#repeat();
      else this.#unblock();
    }
  }

  #repeat(): void {
    this.#seekSource(this.#target.subarray(0, this.#targetLength));
    this.skipHidden();
  }

  #seekSource(key: Uint8Array): void {
    this.#probe.forgetMisses();
    this.#probe.isStepping = false;
    super.jump(key);
  }

  #remember(bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    if (this.#target.length <= length) this.#target = new Uint8Array(2 * length + 1);
    const target = this.#target;
    for (let at = 0; at < length; at++) target[at] = bytes[start + at]!;
    this.#targetLength = length;
  }
}
