/**
 * Drops all hot keys with a prefix in one step. A key is kept under its generation, so a new one hides its results.
 *
 * Invariant: no number is given out twice. A bucket that is forgotten here thus loses its hot keys, and revives none.
 */
import { utf8, utf8Text } from "../base/bytes.ts";
import { RECENT_ENTRIES_MAX } from "../base/collections/recent-reads.ts";
import { SecondChanceCache } from "../base/collections/second-chance.ts";
import type { NamedKey } from "./incoming.ts";
import { PREFIXES_MAX } from "./limits.ts";
import type { KeyRange } from "./written-keys.ts";

/** The approximate size of a generation without its prefix. */
const GENERATION_BYTES = 128;
/** A longer prefix counts as the empty one. */
const PREFIX_CHARACTERS_MAX = 256;

interface Generation {
  readonly prefix: string;
  readonly number: number;
}

export class Generations {
  /** The newest first. The last one has the empty prefix. */
  readonly #byBucket = new SecondChanceCache<string, readonly Generation[]>(
    RECENT_ENTRIES_MAX * GENERATION_BYTES,
  );
  #count = 0;

  /** A key that is not UTF-8 counts as having every prefix. */
  of({ bucket, text }: NamedKey): number {
    const all = this.#byBucket.get(bucket) ?? this.#set(bucket, "", []);
    return all.find(({ prefix }) => text?.startsWith(prefix) !== false)!.number; // see the last one
  }

  renew({ bucket, prefix }: KeyRange): void {
    const start = prefix.length > PREFIX_CHARACTERS_MAX ? "" : prefix;
    const left = this.#byBucket.get(bucket)?.filter((each) => !each.prefix.startsWith(start)) ?? [];
    if (left.length === 0 || left.length > PREFIXES_MAX) this.#byBucket.delete(bucket);
    else this.#set(bucket, start, left);
  }

  #set(bucket: string, prefix: string, older: readonly Generation[]): readonly Generation[] {
    const all = [{ prefix: copyOf(prefix), number: this.#count++ }, ...older];
    const bytes = all.reduce((sum, each) => sum + GENERATION_BYTES + 2 * each.prefix.length, 0);
    this.#byBucket.set(copyOf(bucket), all, bytes);
    return all;
  }
}

/** A part of a URL would keep all of it in memory. */
function copyOf(text: string): string {
  return utf8Text(utf8(text))!; // it has just been encoded
}
