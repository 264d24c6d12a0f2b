/**
 * Long collections that a node has decoded, so that reading one member does not parse all of them
 * again. Of a collection that is too large for that, the cache has the indexed text. A read of some members then
 * decodes only those (`excerpt.ts`).
 *
 * Invariant: an entry is never changed. Only a `Room` that cannot write gets it, and `run` of
 * `command-table.ts` refuses a write there before it begins.
 */
import { SecondChanceCache } from "../../base/collections/second-chance.ts";
import type { Entry } from "../limits/room.ts";
import { type Commands, excerptOf, namesIn } from "./excerpt.ts";
import { IndexedText } from "./indexed-text.ts";
import { keepNamesOf } from "./member-names.ts";
import { keepOrderOf, withScores } from "./sorted-set.ts";
import { type StoredEntry, entryOf } from "./stored-entry.ts";
import { decodeValue, kindOf } from "./typed-value.ts";
import { cacheShareBytes } from "../../ports/memory-shares.ts";
import type { MemoryPressure } from "../../ports/memory.ts";

/** Beyond it or their share of the memory, the collections that were not read lately are evicted. */
const CACHE_BYTES_MAX = 48 * 1024 * 1024;
/** A shorter collection is decoded in microseconds. */
const STORED_BYTES_MIN = 4096;
/** The heap bytes for each member, in addition to its text. */
const MEMBER_BYTES = 150;
/** Two quotes and a comma. */
const STORED_MEMBER_BYTES_MIN = 3;

interface Decoded {
  readonly etag: string;
  /** `undefined` if it would not fit. */
  readonly entry: Entry | undefined;
  /** In place of the entry, or of a sorted set, whose next version is then derived from this one. */
  readonly indexed: IndexedText | undefined;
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

  /**
   * The entry, unless the whole collection would have to be decoded.
   *
   * @param etag the ETag of a key whose only value is `stored`
   * @param commands all that will run on the entry, which may lack the members that they do not see
   */
  known(
    bucket: string,
    key: string,
    etag: string,
    stored: StoredEntry,
    commands?: Commands,
  ): Entry | undefined {
    const name = `${bucket}/${key}`;
    const known = this.#cache.get(name);
    if (known === undefined) return undefined;
    if (known.entry === undefined) {
      // A range may be most of a list, which is not decoded without a question to the memory guard.
      const isCheap = known.etag === etag && known.indexed?.kind !== "list";
      return isCheap ? partOf(known.indexed, stored, commands) : undefined;
    }
    const { contentType, expiresAtMs, traits } = stored;
    const { value } = known.entry;
    // A touch changes the expiry, but not the ETag.
    if (known.etag === etag) return { value, expiresAtMs, contentType, traits };
    if (value.kind !== "zset" || kindOf(contentType) !== "zset") return undefined;
    const next = known.indexed?.followedBy(stored.bytes);
    const changed = next && decodeValue({ bytes: next.indexed.jsonOf(next.changed), contentType });
    if (changed?.kind !== "zset") return undefined;
    const items = withScores(value.items, changed.items);
    const entry: Entry = { value: { kind: "zset", items }, expiresAtMs, contentType, traits };
    this.#keep(name, { etag, entry, indexed: next?.indexed }, stored, items.size);
    return entry;
  }

  /** Decodes the whole collection, unless it is `known`, or too large to keep and `commands` need only a part. */
  entryOf(
    bucket: string,
    key: string,
    etag: string,
    stored: StoredEntry,
    commands?: Commands,
  ): Entry {
    const name = `${bucket}/${key}`;
    const known =
      this.known(bucket, key, etag, stored, commands) ??
      partOf(this.#indexIfTooLarge(name, etag, stored, commands), stored, commands);
    if (known !== undefined) return known;
    const entry = entryOf(stored)!; // `stored` is defined
    const { value } = entry;
    if (value.kind === "string") return entry;
    if (value.kind === "zset") keepOrderOf(value.items);
    if (value.kind !== "list") keepNamesOf(value.items);
    // A set that is read again after a change will probably change again.
    const isChanging = value.kind === "zset" && this.#cache.get(name) !== undefined;
    const indexed = isChanging ? IndexedText.of("zset", stored.bytes) : undefined;
    const members = value.kind === "list" ? value.items.length : value.items.size;
    this.#keep(name, { etag, entry, indexed }, stored, members);
    return entry;
  }

  #indexIfTooLarge(
    name: string,
    etag: string,
    stored: StoredEntry,
    commands?: Commands,
  ): IndexedText | undefined {
    const { length } = stored.bytes;
    const fits = (members: number): boolean => length + members * MEMBER_BYTES <= this.#bytesMax;
    const kind = kindOf(stored.contentType);
    if (kind === "string" || fits(length / STORED_MEMBER_BYTES_MIN)) return undefined;
    if (commands === undefined || namesIn(commands) === undefined) return undefined;
    const known = this.#cache.get(name);
    if (known?.etag === etag) return known.indexed;
    const indexed = IndexedText.of(kind, stored.bytes);
    if (indexed === undefined || fits(indexed.memberCount)) return undefined;
    if (indexed.bytes <= this.#bytesMax)
      this.#cache.set(name, { etag, entry: undefined, indexed }, indexed.bytes);
    return indexed;
  }

  #keep(name: string, decoded: Decoded, stored: StoredEntry, members: number): void {
    // Of a name that the text has twice, a change of the first one must not count.
    const entryBytes = stored.bytes.length + members * MEMBER_BYTES;
    const isUseful =
      decoded.indexed?.memberCount === members &&
      entryBytes + decoded.indexed.bytes <= this.#bytesMax;
    const indexed = isUseful ? decoded.indexed : undefined;
    const bytes = entryBytes + (indexed?.bytes ?? 0);
    if (bytes <= this.#bytesMax) this.#cache.set(name, { ...decoded, indexed }, bytes);
    else if (this.#cache.get(name)?.etag !== decoded.etag) this.#cache.delete(name);
  }
}

function partOf(
  indexed: IndexedText | undefined,
  stored: StoredEntry,
  commands?: Commands,
): Entry | undefined {
  const names = indexed && commands && namesIn(commands);
  return names && excerptOf(indexed, stored, names)?.entry;
}
