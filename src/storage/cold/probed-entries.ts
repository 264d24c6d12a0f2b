/**
 * What the last probes have found in the tables, so that the read which follows a probe does not look its key up again.
 *
 * Invariant: an entry is the complete result of a lookup in the tables of its view, and is used only with that view.
 * A probe that meets cold or corrupt bytes leaves none. All entries go in the next microtask, because they keep their
 * view and the map of a table alive.
 */
import { equalBytes } from "../../base/bytes.ts";
import type { EntryLookup } from "../iterators/entry-iterator.ts";
import type { StoreView } from "../store-view.ts";

/** A write probes its key, its idempotency entry and its hints. Beyond this number, the oldest entry goes. */
export const PROBED_ENTRIES_MAX = 8;

export interface ProbedEntry {
  readonly view: StoreView;
  /** A copy, because the caller may reuse its array. */
  readonly key: Uint8Array;
  readonly hash: number;
  /** `undefined` if no table has the key. */
  readonly found: EntryLookup | undefined;
  /** 0 unless the next read is timed. */
  readonly tookMs: number;
}

export class ProbedEntries {
  readonly #entries: ProbedEntry[] = [];
  readonly #clear = (): void => {
    this.#entries.length = 0;
  };

  add(entry: ProbedEntry): void {
    const entries = this.#entries;
    if (entries.length === 0) queueMicrotask(this.#clear);
    if (entries.length === PROBED_ENTRIES_MAX) entries.shift();
    entries.push(entry);
  }

  find(view: StoreView, key: Uint8Array, hash: number): ProbedEntry | undefined {
    for (const entry of this.#entries)
      if (entry.hash === hash && entry.view === view && equalBytes(entry.key, key)) return entry;
    return undefined;
  }
}
