/**
 * Decides from samples of a node's anonymous memory whether it keeps rising.
 *
 * Garbage makes a sawtooth, so only the floor counts: the lowest sample in each quarter of a span of time. The memory
 * keeps rising if, in a span that ends now and lasts between an hour and a day,
 *
 *   1. every floor is clearly above the one before it, which a single step in the load does not achieve, and
 *   2. the last floor is more than one tooth above the first one, and above the level of a warm node.
 *
 * Memory that grows with the data is subtracted from each sample first.
 */
import type { MemoryRise } from "../administration/findings.ts";

const MINUTE_MS = 60_000;
export const SAMPLE_MS = 10_000;
/** The history has one floor for each period, and drops those that are older than a day. */
const PERIOD_MS = 5 * MINUTE_MS;
const PERIODS_MIN = 12;
const PERIODS_MAX = 24 * PERIODS_MIN;
const FLOOR_COUNT = 4;
/** Each step from one floor to the next must be this share of the whole rise. */
const STEP_SHARE_MIN = 1 / 10;
/** The old garbage that a node keeps at most (docs/internals/decisions/load.md#garbage). */
const TOOTH_BYTES_MIN = 128 * 1024 * 1024;
const TOOTH_SHARE = 1 / 4;

export class MemoryTrend {
  readonly #warmBytes: number;
  /** Of the finished periods, the oldest first. */
  readonly #floors: number[] = [];
  #floorBytes = Infinity;
  #sampleCount = 0;
  #totalBytes = 0;

  /** @param warmBytes the level to which a healthy node may rise at any pace, without its data */
  constructor(warmBytes: number) {
    this.#warmBytes = warmBytes;
  }

  /**
   * Takes one sample every `SAMPLE_MS`.
   *
   * @param dataBytes the part of `totalBytes` that grows with the node's data
   */
  record(totalBytes: number, dataBytes: number): void {
    this.#totalBytes = totalBytes;
    this.#floorBytes = Math.min(this.#floorBytes, totalBytes - dataBytes);
    if (++this.#sampleCount < PERIOD_MS / SAMPLE_MS) return;
    if (this.#floors.push(this.#floorBytes) > PERIODS_MAX) this.#floors.shift();
    this.#floorBytes = Infinity;
    this.#sampleCount = 0;
  }

  /** The rise in the shortest span that has one. */
  rise(): MemoryRise | undefined {
    for (let count = PERIODS_MIN; count <= this.#floors.length; count += FLOOR_COUNT) {
      const rise = this.#riseIn(this.#floors.slice(-count));
      if (rise !== undefined) return rise;
    }
    return undefined;
  }

  #riseIn(periods: readonly number[]): MemoryRise | undefined {
    const length = periods.length / FLOOR_COUNT;
    const floors = Array.from({ length: FLOOR_COUNT }, (_, index) =>
      Math.min(...periods.slice(index * length, (index + 1) * length)),
    );
    const [first, last] = [floors[0]!, floors.at(-1)!];
    const bytes = last - first;
    const isSteady = floors
      .slice(1)
      .every((floor, index) => floor - floors[index]! >= bytes * STEP_SHARE_MIN);
    const toothBytes = Math.max(TOOTH_BYTES_MIN, this.#totalBytes * TOOTH_SHARE);
    const isLarge = last > Math.max(first + toothBytes, this.#warmBytes);
    return isSteady && isLarge ? { bytes, spanMs: periods.length * PERIOD_MS } : undefined;
  }
}
