/**
 * Latencies as a log-linear histogram (HDR): durations in whole microseconds, 64 equal buckets for every doubling, so a
 * quantile is at most 1/64 too high.
 *
 *   us       0 .. 63 | 64 65 .. 127 | 128 130 .. 254 | 256 260 ..
 *   bucket   0 .. 63 | 64 65 .. 127 | 128 129 .. 191 | 192 193 ..
 */
import { bucketOf, MICROSECONDS_MAX, upperEdgeOf } from "../base/telemetry/metrics.ts";

const BITS = 6;
const BUCKETS = bucketOf(MICROSECONDS_MAX, BITS) + 1;

/** The greatest duration that falls into the bucket. */
const lastOf = (index: number): number => upperEdgeOf(index, BITS) - 1;

export class LatencyHistogram {
  readonly #buckets = new Uint32Array(BUCKETS);
  #maxMicroseconds = 0;
  count = 0;

  record(durationMs: number): void {
    const microseconds = Math.min(Math.max(0, Math.round(durationMs * 1000)), MICROSECONDS_MAX);
    this.#buckets[bucketOf(microseconds, BITS)]!++;
    if (microseconds > this.#maxMicroseconds) this.#maxMicroseconds = microseconds;
    this.count++;
  }

  get maxMs(): number {
    return this.#maxMicroseconds / 1000;
  }

  /** The `q` quantile of the durations; 0 if there are none. */
  quantileMs(q: number): number {
    const rank = Math.max(1, Math.ceil(q * this.count));
    let seen = 0;
    for (let index = 0; index < BUCKETS; index++) {
      seen += this.#buckets[index]!;
      if (seen >= rank) return Math.min(lastOf(index), this.#maxMicroseconds) / 1000;
    }
    return 0;
  }

  /** Yields each duration with its count, shortest first. Empty buckets are skipped. */
  *counts(): Generator<readonly [ms: number, count: number]> {
    for (const [index, count] of this.#buckets.entries())
      if (count > 0) yield [lastOf(index) / 1000, count];
  }

  /** As plain numbers, for another process: the maximum, then bucket and count in turn. */
  packed(): number[] {
    const filled = [...this.#buckets.entries()].filter(([, count]) => count > 0);
    return [this.#maxMicroseconds, ...filled.flat()];
  }

  addPacked(numbers: readonly number[]): void {
    this.#maxMicroseconds = Math.max(this.#maxMicroseconds, numbers[0] ?? 0);
    for (let at = 1; at + 1 < numbers.length; at += 2) {
      this.#buckets[numbers[at]!]! += numbers[at + 1]!;
      this.count += numbers[at + 1]!;
    }
  }

  add(other: LatencyHistogram): void {
    this.addPacked(other.packed());
  }
}
