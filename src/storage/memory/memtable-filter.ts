/** The prefix filter of a memtable. Scans build it, a slice at a time, so that writes do not (`prefix-filters.ts`). */
import { PrefixFilter, markAll } from "../table/prefix-filter.ts";
import { ENTRY_HEADER_WORDS, EXPECTED_ENTRY_BYTES, type Memtable, entryEnd } from "./memtable.ts";

/** The entries that one scan adds: some hundred microseconds. */
export const FILTERED_ENTRIES_MAX = 4096;

export class MemtableFilter {
  readonly #memtable: Memtable;
  readonly #filter: PrefixFilter;
  /** The filter has the entries of the arena before this offset. */
  #offset = 1;

  private constructor(memtable: Memtable) {
    this.#memtable = memtable;
    this.#filter = PrefixFilter.sizedFor((2 * memtable.bytes.length) / EXPECTED_ENTRY_BYTES);
  }

  static of(memtable: Memtable): MemtableFilter {
    return new MemtableFilter(memtable);
  }

  /** As in `PrefixFilter`, for the groups from 0 to `last`. */
  markGroups(prefix: Uint8Array, last: number, groups: Int32Array): void {
    if (this.#catchUp()) this.#filter.markGroups(prefix, 0, last, groups);
    else markAll(0, last, groups);
  }

  /** Returns true if the filter has all entries now. */
  #catchUp(): boolean {
    const { words, bytes, usedWords } = this.#memtable;
    let offset = this.#offset;
    for (let count = 0; count < FILTERED_ENTRIES_MAX && offset < usedWords; count++) {
      const start = (offset + ENTRY_HEADER_WORDS) * 4;
      // An entry with an older version has that one's key.
      if (words[offset] === 0)
        this.#filter.addKey(bytes, start, start + (words[offset + 3]! & 0xffff));
      offset = entryEnd(words, offset);
    }
    this.#offset = offset;
    return offset === usedWords;
  }
}
