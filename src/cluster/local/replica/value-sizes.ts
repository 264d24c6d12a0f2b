/**
 * The buckets in which this node has just met large values, with the size to expect there. It tells which requests are
 * worth a lookup of their key's size (`request/value-memory.ts`). A few small values in a row end an expectation.
 */
import type { Sibling } from "../../../quorum/operation.ts";

export const SMALL_VALUE_BYTES_MAX = 64 * 1024;
/** A further bucket displaces the one that came first. */
const BUCKETS_MAX = 256;
/** What a small value leaves of the expected size. */
const FADING = 7 / 8;

export class ValueSizes {
  readonly #expected = new Map<string, number>();

  /** 0 where values are small. */
  expectedIn(bucket: string): number {
    return this.#expected.size === 0 ? 0 : (this.#expected.get(bucket) ?? 0);
  }

  /** A large size may be noted any number of times. */
  note(bucket: string, bytes: number): void {
    const expectedBytes = Math.max(bytes, Math.floor(this.expectedIn(bucket) * FADING));
    if (expectedBytes <= SMALL_VALUE_BYTES_MAX) return void this.#expected.delete(bucket);
    if (this.#expected.set(bucket, expectedBytes).size <= BUCKETS_MAX) return;
    const [first = ""] = this.#expected.keys();
    this.#expected.delete(first);
  }
}

/** It computes no deferred value. */
export function heldBytesOf(siblings: readonly Sibling[]): number {
  let bytes = 0;
  for (const sibling of siblings) bytes += sibling.deferredBytes || sibling.value.length;
  return bytes;
}
