/**
 * The causal contexts of one handle's reads, so that a write replaces exactly the versions that
 * were read.
 *
 *   get k            -> the context of the read is kept, also if the key is absent
 *   put k            -> is sent with it, and the response's context replaces it, so a chain of writes stays one
 *   put k, not read  -> is sent without a context, and none is kept
 *   delete k         -> is sent without a context, except in a strong bucket
 *
 * A write that waits for an earlier one continues from that write's context only if both follow the
 * same single read, or no read. Otherwise they may be two read-modify-writes, which have to conflict:
 *
 *   get, put, put         the second put replaces the first
 *   get, get, put, put    each put has the context that was read
 *   get, put, get, put    likewise
 *
 * Beyond `CONTEXTS_MAX` the least recently used are evicted. A write of an evicted key has no
 * context, as if the key had not been read.
 */

import { RECENT_COUNT_MAX, RecentMap } from "../values/recent-map.ts";
import { type RawEntry, hasVersion } from "../wire/readings.ts";

export const CONTEXTS_MAX: 1024 = RECENT_COUNT_MAX;

/** The writes of a key that follow one read. */
export interface Chain {
  /** The reads of the key that no write has followed yet. */
  readCount: number;
  /** Its writes may follow different reads, so none continues from another. */
  isShared: boolean;
  /** The read has found no value. */
  readonly wasAbsent: boolean;
  /** The context of that read, if it has not found a tombstone either. */
  readonly emptyContext?: string | undefined;
}

const UNREAD: Chain = { readCount: 0, isShared: false, wasAbsent: false };
const UNREAD_ABSENT: Chain = { ...UNREAD, wasAbsent: true };

export class ContextMemory {
  /** The number of writes that have ended. A call notes it at its start. */
  writeCount = 0;
  readonly #contexts = new RecentMap<readonly [context: string, chain: Chain]>();
  readonly #writes = new RecentMap<readonly [number: number, context: string, chain: Chain]>();

  get(key: string): string {
    return this.#contexts.get(key)?.[0] ?? "";
  }

  chainOf(key: string): Chain {
    return this.#contexts.get(key)?.[1] ?? UNREAD;
  }

  set(key: string, context: string, chain: Chain = this.chainOf(key)): void {
    if (context === "") this.#contexts.delete(key);
    else this.#contexts.set(key, [context, chain]);
  }

  /** Keeps the context of a read whose result the application gets, and begins its chain. */
  read(key: string, context: string, raw?: RawEntry): void {
    const readCount = this.chainOf(key).readCount + 1;
    const wasAbsent = raw?.kind === "absent";
    const emptyContext = raw && !hasVersion(raw) ? context : undefined;
    this.set(key, context, { readCount, isShared: readCount > 1, wasAbsent, emptyContext });
  }

  /** Like `get`, but "" for a context that covers no version. */
  covering(key: string): string {
    const context = this.get(key);
    return context === this.chainOf(key).emptyContext ? "" : context;
  }

  /** Returns the chain of a write that is being called. A write that reads by itself competes with the open reads. */
  join(key: string, hasOwnRead: boolean = false): Chain {
    const chain = this.chainOf(key);
    if (chain.readCount === 0) return chain;
    if (hasOwnRead) chain.isShared = true;
    else chain.readCount--;
    return chain;
  }

  /** Whether a write with this remembered context takes that of an earlier write of its chain instead. */
  isContinuing(context: string, chain: Chain): boolean {
    return context !== "" && !chain.isShared;
  }

  /** Returns the context of the key's last write if that is of the chain and has ended `since`; otherwise `context`. */
  continued(key: string, context: string, since: number, chain: Chain): string {
    const last = this.#writes.get(key);
    const isContinued = this.isContinuing(context, chain) && last?.[2] === chain && last[0] > since;
    return isContinued ? last[1] : context;
  }

  /** @param since `writeCount` when a write was sent that may overlap others; neither context covers both writes */
  written(
    key: string,
    context: string,
    isKept: boolean,
    chain: Chain,
    since: number = Infinity,
  ): void {
    const last = this.#writes.get(key);
    if (last !== undefined && last[0] > since && last[1] !== context) context = "";
    this.#writes.set(key, [++this.writeCount, context, chain]);
    chain.readCount = 0;
    this.set(
      key,
      isKept ? context : "",
      chain.isShared ? (chain.wasAbsent ? UNREAD_ABSENT : UNREAD) : chain,
    );
  }
}
