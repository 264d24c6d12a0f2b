/**
 * Long collections that a node has decoded, so that reading one member does not parse all of them
 * again.
 *
 * Invariant: an entry is never changed. Only a `Room` that cannot write gets it, and `run` of
 * `command-table.ts` refuses a write there before it begins.
 */
import { SecondChanceCache } from "../../base/collections/second-chance.ts";
import type { Entry } from "../limits/room.ts";
import { keepOrderOf } from "./sorted-set.ts";
import { type StoredEntry, entryOf } from "./stored-entry.ts";
import { kindOf } from "./typed-value.ts";
import { cacheShareBytes } from "../../ports/memory-shares.ts";
import type { MemoryPressure } from "../../ports/memory.ts";

/** Beyond it or their share of the memory, the collections that were not read lately are evicted. */
const CACHE_BYTES_MAX = 48 * 1024 * 1024;
/** A shorter collection is decoded in microseconds. */
const STORED_BYTES_MIN = 4096;
/** The heap bytes for each member, in addition to its text. */
const MEMBER_BYTES = 150;

interface Decoded {
  readonly etag: string;
  readonly entry: Entry;
}

const OF_STORE = new WeakMap<object, DecodedCollections>();

export class DecodedCollections {
  readonly #cache: SecondChanceCache<string, Decoded>;
  readonly #bytesMax: number;

  private constructor(memory: MemoryPressure | undefined) {
    this.#bytesMax = cacheShareBytes(memory, "decodedCollections", CACHE_BYTES_MAX);
    this.#cache = new SecondChanceCache(this.#bytesMax);
    memory?.onShortage?.(() => this.#cache.clear());
  }

  /** All clients of one store share them. */
  static of(store: object, memory: MemoryPressure | undefined): DecodedCollections {
    let collections = OF_STORE.get(store);
    if (collections === undefined)
      OF_STORE.set(store, (collections = new DecodedCollections(memory)));
    return collections;
  }

  static isWorthKeeping({ bytes, contentType }: StoredEntry): boolean {
    return bytes.length >= STORED_BYTES_MIN && kindOf(contentType) !== "string";
  }

  /** @param etag the ETag of a key whose only value is `stored` */
  entryOf(bucket: string, key: string, etag: string, stored: StoredEntry): Entry {
    const name = `${bucket}/${key}`;
    const known = this.#cache.get(name);
    if (known?.etag === etag) return known.entry;
    const entry = entryOf(stored)!; // `stored` is defined
    const { value } = entry;
    if (value.kind === "string") return entry;
    if (value.kind === "zset") keepOrderOf(value.items);
    const members = value.kind === "list" ? value.items.length : value.items.size;
    const bytes = stored.bytes.length + members * MEMBER_BYTES;
    if (bytes <= this.#bytesMax) this.#cache.set(name, { etag, entry }, bytes);
    return entry;
  }
}
