/** The `cacheHandlers` of Next.js: the values of functions with `use cache`. */

import { pack } from "./packed.ts";
import { LIFE_SECONDS, type SharedStore, type Write } from "./shared-store.ts";
import type { Tags } from "./tags.ts";

/** Times are in seconds, but for `timestamp`: milliseconds since 1970. */
export interface UseCacheEntry {
  readonly value: ReadableStream<Uint8Array>;
  readonly tags: string[];
  readonly stale: number;
  readonly timestamp: number;
  readonly expire: number;
  readonly revalidate: number;
}

/** JSON has no `Infinity`: it is left out. */
type Head = Pick<UseCacheEntry, "tags" | "timestamp"> &
  Partial<Record<"stale" | "expire" | "revalidate", number | null>>;

/** With this value Next.js serves an entry once more, and regenerates it in the background. */
const IS_STALE = -1;

export class UseCache {
  readonly #store: SharedStore;
  readonly #tags: Tags;
  /** A read of an entry that is being written waits for it. */
  readonly #writing = new Map<string, Promise<void>>();

  constructor(store: SharedStore, tags: Tags) {
    this.#store = store;
    this.#tags = tags;
  }

  async get(key: string): Promise<UseCacheEntry | undefined> {
    await this.#writing.get(key);
    return this.#store.ask(async () => {
      const stored = await this.#store.read<Head>("use", key);
      if (stored === undefined) return undefined;
      const { tags, timestamp, stale, expire, revalidate } = stored.head;
      const { expiredMs, staleMs } = await this.#tags.read(tags);
      if (timestamp <= expiredMs) return undefined;
      return {
        value: new Response(stored.parts[0] as Uint8Array<ArrayBuffer>).body!,
        tags,
        timestamp,
        stale: stale ?? Infinity,
        expire: expire ?? Infinity,
        revalidate: timestamp <= staleMs ? IS_STALE : (revalidate ?? Infinity),
      };
    }, undefined);
  }

  async set(key: string, pending: Promise<UseCacheEntry>): Promise<void> {
    const writing = this.#store.inOrder(`use/${key}`, (write) => this.#write(key, pending, write));
    this.#writing.set(key, writing);
    await writing;
    if (this.#writing.get(key) === writing) this.#writing.delete(key);
  }

  async #write(key: string, pending: Promise<UseCacheEntry>, write: Write): Promise<void> {
    try {
      const { value, ...head } = await pending;
      // An entry that is regenerated for each request is never read again.
      if (head.expire <= 0) return void (await value.cancel());
      const part = new Uint8Array(await new Response(value).arrayBuffer());
      const entry = { head, parts: [part] };
      const seconds = Math.min(head.expire, LIFE_SECONDS);
      await this.#store.ask(() => write("use", key, pack(entry), seconds), undefined);
    } catch {
      // The rendering failed, which Next.js reports itself, so there is nothing to store.
    }
  }

  /** Entries older than the result are not used. If no node responds, that covers all entries. */
  async getExpiration(tags: readonly string[]): Promise<number> {
    if (this.#store.isBuilding) return 0;
    const nowMs = this.#store.world.nowMs();
    return this.#store.ask(async () => (await this.#tags.read(tags)).expiredMs, nowMs);
  }
}
