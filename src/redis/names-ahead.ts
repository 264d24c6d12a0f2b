/**
 * The names that scans have listed beyond their page. A listing seeks in every partition, which
 * costs far more than the ten keys of a default page.
 *
 * Invariant: names are kept under the cursor that precedes them, and only that cursor gets them. So
 * they were listed after their scan began, and lack no key that exists throughout it. They can be
 * dropped at any time, because the cursor's key suffices to list them again.
 *
 * Each page checks the caller's token, and gets the names only for the same bucket and prefix.
 */
import type { Clock } from "../ports/clock.ts";
import { cacheShareBytes } from "../ports/memory-shares.ts";
import type { MemoryPressure } from "../ports/memory.ts";

export interface Name {
  /** A byte text. */
  readonly key: string;
  /** In capitals; "" if the listing had no values. */
  readonly type: string;
  readonly hasSiblings: boolean;
}

/** Consecutive keys of a listing. */
export interface Listed {
  readonly names: readonly Name[];
  /** No key follows them. */
  readonly isLast: boolean;
  /** When the listing ended, by the monotonic clock. */
  readonly atMs: number;
}

/** A listing that a scan has consumed up to the index `start`. */
export interface Kept {
  readonly scope: string;
  readonly listed: Listed;
  readonly start: number;
  /** Of the whole listing, which stays in memory until its last page. */
  readonly bytes: number;
}

/**
 * From this size on, or from their share of the memory, further scans list each page by itself.
 * Evicting instead would make many scans read ahead in vain. The last listing may exceed the size.
 */
export const AHEAD_BYTES_MAX = 16 * 1024 * 1024;
/** Older names are listed again. */
export const AHEAD_MS_MAX = 5000;
/** The heap bytes of a name and of an entry, in addition to their texts. */
const NAME_BYTES = 96;
const ENTRY_BYTES = 1024;

export function keptOf(scope: string, listed: Listed): Kept {
  let bytes = ENTRY_BYTES + scope.length;
  for (const { key } of listed.names) bytes += NAME_BYTES + key.length;
  return { scope, listed, start: 0, bytes };
}

export class NamesAhead {
  readonly #kept = new Map<string, Kept>();
  readonly #clock: Clock;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(clock: Clock, memory: MemoryPressure | undefined) {
    this.#clock = clock;
    this.#bytesMax = cacheShareBytes(memory, "namesAhead", AHEAD_BYTES_MAX);
    memory?.onShortage?.(() => {
      this.#kept.clear();
      this.#bytes = 0;
    });
  }

  /** The names of abandoned scans are dropped here, once their room is needed. */
  hasRoom(): boolean {
    if (this.#bytes < this.#bytesMax) return true;
    for (const [cursor, kept] of this.#kept) if (this.#isOld(kept)) this.#drop(cursor, kept);
    return this.#bytes < this.#bytesMax;
  }

  /** @param cursor a new one */
  keep(cursor: string, kept: Kept): void {
    if (!this.hasRoom()) return;
    this.#kept.set(cursor, kept);
    this.#bytes += kept.bytes;
  }

  /** Removes the names, so a call that is repeated lists anew. */
  take(cursor: string, scope: string): Kept | undefined {
    const kept = this.#kept.get(cursor);
    if (kept === undefined) return undefined;
    this.#drop(cursor, kept);
    return kept.scope === scope && !this.#isOld(kept) ? kept : undefined;
  }

  #isOld({ listed }: Kept): boolean {
    return this.#clock.monoMs() - listed.atMs > AHEAD_MS_MAX;
  }

  #drop(cursor: string, { bytes }: Kept): void {
    this.#kept.delete(cursor);
    this.#bytes -= bytes;
  }
}
