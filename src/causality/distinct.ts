/**
 * Readers see equal concurrent values as one, so that a client's retries do not look like a conflict. Equality covers
 * everything that a client can see: the tombstone flag, the value bytes, the content type and encoding, and the
 * metadata. The stored state keeps every dot.
 */
import { equalBytes } from "../base/bytes.ts";
import { crc32 } from "../kernels/kernels.ts";
import { isManifest, shownMetadata } from "./large-value.ts";
import type { Payload, PayloadMetadata } from "./payload.ts";
import type { Dotted } from "./record.ts";

/**
 * Longer values are first compared by a checksum that is computed once. Otherwise, n values that differ only at their
 * ends would be read n² times.
 */
const SHORT_BYTES_MAX = 1024;

/** A tombstone, or past its expiry at `nowMs`. */
export function isDead(payload: Payload, nowMs: number): boolean {
  return payload.isTombstone || (payload.expiresAtMs !== 0 && payload.expiresAtMs <= nowMs);
}

/**
 * Keeps the first of each group of equal values, in the original order. A dead value is omitted beside a live version
 * of the same write, because a touch extends only the versions that it has met.
 */
export function distinctValues(values: readonly Dotted[], nowMs: number): readonly Dotted[] {
  if (values.length < 2) return values;
  const distinct: Dotted[] = [];
  const checksums = new Checksums();
  for (const value of values) {
    const { payload } = value;
    if (isOutlived(payload, values, nowMs)) continue;
    if (!distinct.some((other) => looksEqual(other.payload, payload, nowMs, checksums)))
      distinct.push(value);
  }
  return distinct;
}

function isOutlived(own: Payload, values: readonly Dotted[], nowMs: number): boolean {
  if (own.writeId === undefined || !isDead(own, nowMs)) return false;
  return values.some(({ payload }) => payload.writeId === own.writeId && !isDead(payload, nowMs));
}

class Checksums {
  readonly #known = new Map<Payload, number>();

  of(payload: Payload): number {
    const checksum = this.#known.get(payload) ?? crc32(payload.value);
    this.#known.set(payload, checksum);
    return checksum;
  }
}

function looksEqual(a: Payload, b: Payload, nowMs: number, checksums: Checksums): boolean {
  const isGone = isDead(a, nowMs);
  if (isGone !== isDead(b, nowMs)) return false;
  if (isGone) return true;
  return (
    a.contentType === b.contentType &&
    a.contentEncoding === b.contentEncoding &&
    a.value.length === b.value.length &&
    (a.value.length <= SHORT_BYTES_MAX || checksums.of(a) === checksums.of(b)) &&
    equalBytes(a.value, b.value) &&
    equalMetadata(shownMetadata(a.meta), shownMetadata(b.meta)) &&
    isManifest(a) === isManifest(b)
  );
}

function equalMetadata(a: PayloadMetadata, b: PayloadMetadata): boolean {
  return (
    a.length === b.length && a.every(([name, value], i) => b[i]![0] === name && b[i]![1] === value)
  );
}
