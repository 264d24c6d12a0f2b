/**
 * The writes with an `Idempotency-Key` that must not be applied twice, and that only this node may know. The lookup of
 * their retries has to ask this node, however slow it is. Its lease names them in a Bloom filter, so that all other
 * lookups can skip it.
 *
 * Invariant: for its whole idempotency window, such a write is in the filter, or `hasUnnamed` holds.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Clock } from "../../../ports/clock.ts";

/** It fits into a datagram. With 1,000 writes in it, 2 % of the other lookups ask too. */
export const DOUBT_FILTER_BYTES = 1024;
const PROBES = 4;

export class Doubts {
  /** The writes whose replication has not ended. */
  inFlightCount = 0;
  readonly #clock: Clock;
  /** When each bit of the filter that is set expires, on the monotonic clock. */
  readonly #bits = new Map<number, number>();
  #unnamedUntilMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True if every lookup has to ask this node. */
  get hasUnnamed(): boolean {
    return this.inFlightCount > 0 || this.#clock.monoMs() < this.#unnamedUntilMs;
  }

  /** Empty without a named doubt. */
  get filter(): Uint8Array {
    const nowMs = this.#clock.monoMs();
    const filter = new Uint8Array(DOUBT_FILTER_BYTES);
    for (const [bit, untilMs] of this.#bits)
      if (untilMs > nowMs) filter[bit >> 3]! |= 1 << (bit & 7);
      else this.#bits.delete(bit);
    return this.#bits.size === 0 ? EMPTY_BYTES : filter;
  }

  noteUnnamed(forMs: number): void {
    this.#unnamedUntilMs = Math.max(this.#unnamedUntilMs, this.#clock.monoMs() + forMs);
  }

  /** @param entryKey that of the write's idempotency entry */
  note(entryKey: Uint8Array, windowMs: number): void {
    for (const bit of bitsOf(entryKey)) this.#bits.set(bit, this.#clock.monoMs() + windowMs);
  }
}

export function mayBeDoubted(filter: Uint8Array, entryKey: Uint8Array): boolean {
  return (
    filter.length > 0 &&
    bitsOf(entryKey).every((bit) => ((filter[bit >> 3] ?? 0xff) >> (bit & 7)) % 2 === 1)
  );
}

/** The key ends in a hash of 16 bytes. Frozen: both nodes must take the same bits. */
function bitsOf(entryKey: Uint8Array): number[] {
  const hash = entryKey.subarray(-2 * PROBES);
  return Array.from(
    { length: PROBES },
    (_, at) => ((hash[2 * at]! << 8) | hash[2 * at + 1]!) % (8 * DOUBT_FILTER_BYTES),
  );
}
