/** The selected buckets and keys of a restore. */

import { compareBytes, equalBytes, startsWith, utf8 } from "../../base/bytes.ts";
import { visible } from "../../base/text/visible.ts";

/** One key, or all keys with a prefix. */
export class KeyRange {
  readonly start: Uint8Array;
  /** The prefix, or `BUCKET/KEY`. */
  readonly typed: string;
  /** Given for a single key. */
  readonly bucket: string | undefined;
  /** A source has had a key of this range. */
  isMatched = false;

  constructor(typed: string, address?: { readonly bucket: string; readonly key: string }) {
    this.start = utf8(address?.key ?? typed);
    this.typed = typed;
    this.bucket = address?.bucket;
  }

  has(key: Uint8Array): boolean {
    return this.bucket === undefined ? startsWith(key, this.start) : equalBytes(key, this.start);
  }

  get text(): string {
    return `${this.bucket === undefined ? "a key that begins with" : "key"} "${visible(this.typed)}"`;
  }
}

export class Selection {
  /** Empty for all buckets. */
  readonly buckets: readonly string[];
  /** The single keys, as `BUCKET/KEY`. */
  readonly addresses: readonly string[];
  /** In key order, and disjoint within a bucket. There is at least one. */
  readonly ranges: readonly KeyRange[];

  /** Single keys take the place of prefixes. */
  constructor(
    named: readonly string[],
    keys: readonly KeyRange[],
    wantedPrefixes: readonly string[],
  ) {
    this.addresses = keys.map(({ typed }) => typed);
    this.buckets = [...new Set([...named, ...keys.map(({ bucket }) => bucket!)])];
    const prefixes = outermost(wantedPrefixes).map((prefix) => new KeyRange(prefix));
    this.ranges = (keys.length > 0 ? keys : prefixes).toSorted((a, b) =>
      compareBytes(a.start, b.start),
    );
  }

  rangesIn(name: string): readonly KeyRange[] {
    return this.ranges.filter(({ bucket = name }) => bucket === name);
  }
}

/** The prefixes that no other one includes. No prefix means all keys. */
function outermost(prefixes: readonly string[]): readonly string[] {
  const kept: string[] = [];
  for (const prefix of prefixes.toSorted())
    if (kept.length === 0 || !prefix.startsWith(kept.at(-1)!)) kept.push(prefix);
  return kept.length === 0 ? [""] : kept;
}

export function hasAllKeys(ranges: readonly KeyRange[]): boolean {
  return ranges[0]?.start.length === 0;
}

/** Finds the key's range by binary search, and marks it as matched. */
export function matches(ranges: readonly KeyRange[], key: Uint8Array): boolean {
  let low = 0;
  for (let high = ranges.length; high - low > 1;) {
    const middle = (low + high) >>> 1;
    if (compareBytes(ranges[middle]!.start, key) <= 0) low = middle;
    else high = middle;
  }
  const range = ranges[low]!;
  if (!range.has(key)) return false;
  range.isMatched = true;
  return true;
}
