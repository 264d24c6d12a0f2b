/**
 * Long collections that a node has decoded, so that reading one member does not parse all of them
 * again.
 *
 * Invariant: an entry is never changed. Only a `Room` that cannot write gets it, and `run` of
 * `command-table.ts` refuses a write there before it begins.
 */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { SecondChanceCache } from "../../base/collections/second-chance.ts";
import type { Entry } from "../limits/room.ts";
import { IndexedText } from "./indexed-text.ts";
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

interface Decoded {
  readonly etag: string;
  readonly entry: Entry;
  /** Of a sorted set, whose next version is then derived from this one. */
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
   */
  known(bucket: string, key: string, etag: string, stored: StoredEntry): Entry | undefined {
    const name = `${bucket}/${key}`;
    const known = this.#cache.get(name);
    if (known === undefined) return undefined;
    const { contentType, expiresAtMs, traits } = stored;
    const { value } = known.entry;
    // A touch changes the expiry, but not the ETag.
    if (known.etag === etag) return { value, expiresAtMs, contentType, traits };
    if (value.kind !== "zset" || kindOf(contentType) !== "zset") return undefined;
    const next = known.indexed?.followedBy(utf8Text(stored.bytes) ?? "");
    const changed = next && decodeValue({ bytes: utf8(`{${next.changed.join()}}`), contentType });
    if (changed?.kind !== "zset") return undefined;
    const items = withScores(value.items, changed.items);
    const entry: Entry = { value: { kind: "zset", items }, expiresAtMs, contentType, traits };
    this.#keep(name, { etag, entry, indexed: next?.indexed }, stored, items.size);
    return entry;
  }

  /** Decodes the whole collection, unless it is `known`. */
  entryOf(bucket: string, key: string, etag: string, stored: StoredEntry): Entry {
    const known = this.known(bucket, key, etag, stored);
    if (known !== undefined) return known;
    const entry = entryOf(stored)!; // `stored` is defined
    const { value } = entry;
    if (value.kind === "string") return entry;
    const name = `${bucket}/${key}`;
    if (value.kind === "zset") keepOrderOf(value.items);
    // A set that is read again after a change will probably change again.
    const isChanging = value.kind === "zset" && this.#cache.get(name) !== undefined;
    const indexed = isChanging ? IndexedText.of("zset", utf8Text(stored.bytes) ?? "") : undefined;
    const members = value.kind === "list" ? value.items.length : value.items.size;
    this.#keep(name, { etag, entry, indexed }, stored, members);
    return entry;
  }

  #keep(name: string, decoded: Decoded, stored: StoredEntry, members: number): void {
    // Of a name that the text has twice, a change of the first one must not count.
    const indexed = decoded.indexed?.memberCount === members ? decoded.indexed : undefined;
    const bytes = stored.bytes.length + members * MEMBER_BYTES + (indexed?.bytes ?? 0);
    if (bytes <= this.#bytesMax) this.#cache.set(name, { ...decoded, indexed }, bytes);
    else this.#cache.delete(name);
  }
}
