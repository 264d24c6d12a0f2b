/**
 * Several runs as one: k-way merge by key. Where runs hold the same key, the entry with the highest sequence is the
 * newest and the others are skipped; of equal sequences the run named first wins.
 *
 * A binary heap of the runs that still have an entry, the best on top:
 *
 *   forwards   smaller key first, then higher sequence
 *   backwards  larger key first, then higher sequence
 *
 * Invariants while valid: all runs stand in the direction of travel, none of the others on the key of the top
 * (duplicates were moved past when the top got there), so a step is: move the top, let it sink, move its duplicates
 * past. Changing direction costs one seek per run. Cost per step: about 2 log2 k comparisons. A run that throws leaves
 * the iterator invalid.
 */
import { assert } from "../../base/assert.ts";
import { compareRanges } from "../../base/bytes.ts";
import { EntryIterator } from "./entry-iterator.ts";
import type { PrefixRuns } from "./prefix-runs.ts";

export class MergingIterator extends EntryIterator {
  private readonly runs: readonly EntryIterator[];
  /** Indexes into `runs`; the first `heapLength` are the heap. */
  private readonly heap: Int32Array;
  private heapLength = 0;
  private isForward = true;
  readonly #filtered: PrefixRuns | undefined;

  /** @param filtered names the runs that a seek reads; the iterator then never changes its direction */
  constructor(runs: readonly EntryIterator[], filtered?: PrefixRuns) {
    super();
    this.#filtered = filtered;
    this.runs = runs;
    this.heap = new Int32Array(runs.length);
  }

  get valueBytes(): Uint8Array {
    return this.runs[this.heap[0]!]!.valueBytes;
  }

  /** The position among the runs of the one that has the current entry. */
  get runIndex(): number {
    return this.heap[0]!;
  }

  override isValueCached(): boolean {
    return this.runs[this.heap[0]!]!.isValueCached();
  }

  override blobHead(): Uint8Array | undefined {
    return this.runs[this.heap[0]!]!.blobHead();
  }

  seek(key: Uint8Array): void {
    this.isValid = false;
    this.#seekRuns(key, true);
    this.rebuild(true);
    this.settle();
  }

  seekBefore(key: Uint8Array): void {
    this.isValid = false;
    this.#seekRuns(key, false);
    this.rebuild(false);
    this.settle();
  }

  #seekRuns(key: Uint8Array, isForward: boolean): void {
    for (let index = 0; index < this.runs.length; index++) {
      const run = this.runs[index]!;
      if (this.#filtered?.isRead(index, key) === false) run.isValid = false;
      else if (isForward) run.seek(key);
      else run.seekBefore(key);
    }
  }

  next(): void {
    this.move(true);
  }

  previous(): void {
    this.move(false);
  }

  private move(isForward: boolean): void {
    assert(this.isValid, "the iterator stands on an entry");
    this.isValid = false;
    if (this.isForward !== isForward) this.turn(isForward);
    this.moveAt(0);
    this.settle();
  }

  /**
   * The top is on the current key, and the others are before it or, after forward steps, after it. They move to the
   * first entry >= it, or to the last one < it.
   */
  private turn(isForward: boolean): void {
    assert(this.#filtered === undefined, "a merge of filtered runs keeps its direction");
    const key = this.keyBytes.slice(this.keyStart, this.keyEnd);
    const top = this.runs[this.heap[0]!];
    for (const run of this.runs.filter((other) => other !== top))
      if (isForward) run.seek(key);
      else run.seekBefore(key);
    this.rebuild(isForward);
    if (isForward) this.skipOlder();
  }

  private rebuild(isForward: boolean): void {
    this.isForward = isForward;
    this.heapLength = 0;
    for (let index = 0; index < this.runs.length; index++)
      if (this.runs[index]!.isValid) this.heap[this.heapLength++] = index;
    for (let at = (this.heapLength >>> 1) - 1; at >= 0; at--) this.sink(at);
  }

  /** Makes the top the current entry, after moving the other runs past its key. */
  private settle(): void {
    this.isValid = this.heapLength > 0;
    if (!this.isValid) return;
    this.skipOlder();
    const top = this.runs[this.heap[0]!]!;
    this.standWith(top);
  }

  /** The best of the rest is a child of the top; while it has the top's key, it is older. */
  private skipOlder(): void {
    while (this.heapLength > 1) {
      const second = this.heapLength > 2 && this.isBetter(2, 1) ? 2 : 1;
      if (this.compareKeys(0, second) !== 0) return;
      this.moveAt(second);
    }
  }

  /** Moves the run at heap place `at` one entry on and restores the heap. */
  private moveAt(at: number): void {
    const run = this.runs[this.heap[at]!]!;
    if (this.isForward) run.next();
    else run.previous();
    if (!run.isValid) this.heap[at] = this.heap[--this.heapLength]!;
    this.sink(at);
  }

  private sink(from: number): void {
    const { heap, heapLength } = this;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heapLength) return;
      if (child + 1 < heapLength && this.isBetter(child + 1, child)) child++;
      if (!this.isBetter(child, at)) return;
      const moved = heap[at]!;
      heap[at] = heap[child]!;
      heap[child] = moved;
      at = child;
    }
  }

  private isBetter(a: number, b: number): boolean {
    const order = this.compareKeys(a, b);
    if (order !== 0) return this.isForward ? order < 0 : order > 0;
    const aRun = this.heap[a]!;
    const bRun = this.heap[b]!;
    const newer = this.runs[aRun]!.sequence - this.runs[bRun]!.sequence;
    return newer !== 0 ? newer > 0 : aRun < bRun;
  }

  private compareKeys(a: number, b: number): number {
    const x = this.runs[this.heap[a]!]!;
    const y = this.runs[this.heap[b]!]!;
    return compareRanges(x.keyBytes, x.keyStart, x.keyEnd, y.keyBytes, y.keyStart, y.keyEnd);
  }
}
