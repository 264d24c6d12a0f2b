/**
 * Keeps the local part of a long scan open between its pages, which saves a seek in every partition for each page.
 *
 * Invariant: a kept scan serves only the next page of the reader for which it was opened. Its snapshot is therefore
 * later than the start of that reader. Any other request opens a new one, so a kept scan may be closed at any time.
 *
 * A scan is kept for up to five seconds. Exports hold none of the memory of `scan-memory.ts`, and are bounded by their
 * 16 slots and 8 MiB each.
 */
import { equalBytes } from "../../../base/bytes.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { BucketScan } from "./bucket-scan.ts";

/** A snapshot pins memtables and SSTables, so it is closed at this age, or at the end of the page in progress. */
export const KEPT_SCAN_MS_MAX = 5000;
/** A further one replaces the scan that has waited longest, whose reader has most likely ended. */
export const KEPT_SCANS_MAX = 8;

interface KeptScan {
  readonly scan: BucketScan;
  readonly bound: Uint8Array;
  readonly timer: Timer;
}

export class KeptScans {
  readonly #clock: Clock;
  readonly #byReader = new Map<string, KeptScan>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The caller closes the scan, or passes it to `keep` again. */
  take(reader: string, bound: Uint8Array): BucketScan | undefined {
    const kept = this.#byReader.get(reader);
    return kept !== undefined && equalBytes(kept.bound, bound) ? this.#remove(reader) : undefined;
  }

  /** Returns false if the caller has to close the scan. @param bound where the next page begins */
  keep(reader: string, bound: Uint8Array, scan: BucketScan): boolean {
    this.#close(reader);
    const leftMs = scan.openedMs + KEPT_SCAN_MS_MAX - this.#clock.monoMs();
    if (leftMs <= 0 || this.#isStopped) return false;
    if (this.#byReader.size >= KEPT_SCANS_MAX) this.#close(this.#byReader.keys().next().value!);
    const timer = this.#clock.after(leftMs, () => this.#close(reader));
    this.#byReader.set(reader, { scan, bound, timer });
    return true;
  }

  stop(): void {
    this.#isStopped = true;
    for (const reader of this.#byReader.keys()) this.#close(reader);
  }

  #close(reader: string): void {
    this.#remove(reader)?.[Symbol.dispose]();
  }

  #remove(reader: string): BucketScan | undefined {
    const kept = this.#byReader.get(reader);
    this.#byReader.delete(reader);
    kept?.timer.cancel();
    return kept?.scan;
  }
}
