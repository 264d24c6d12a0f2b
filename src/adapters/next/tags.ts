/**
 * When each tag was invalidated last. A tag is a key, which all servers change field by field:
 *
 *   expired   older entries are gone
 *   stale     older entries may be served once more while they are regenerated ...
 *   end       ... until then
 *   valid     the page of the build that has this tag was found valid (`built-pages.ts`)
 *   seen      the build that has this tag, and whose files have no true date, was first used
 *
 * An invalidation that no node has accepted is kept, and retried before the next read. Until then
 * this server reads nothing from the cache.
 */

import type { BatchResult } from "../../client/index.ts";
import { LIFE_SECONDS, type SharedStore } from "./shared-store.ts";

type Tag = Readonly<Partial<Record<"expired" | "stale" | "end" | "valid" | "seen", number>>>;

/**
 * The latest invalidation among several tags. Entries from before `expiredMs` are gone, from before
 * `staleMs` stale; 0: never.
 */
export interface Invalidated {
  readonly expiredMs: number;
  readonly staleMs: number;
  /** The latest `confirm` or `noteFirstUse` among them. */
  readonly validMs: number;
}

/** The most operations in one batch. */
const TAGS_AT_ONCE = 1000;
/**
 * Beyond this limit the oldest pending invalidation is dropped, and entries with that tag live
 * until they expire.
 */
const UNTOLD_MAX = 100_000;
/** A first use has to outlive its build, which would otherwise count as new again. */
const SEEN_SECONDS = 10 * 365 * 86_400;

export class Tags {
  readonly #store: SharedStore;
  readonly #untold = new Map<string, Tag>();

  constructor(store: SharedStore) {
    this.#store = store;
  }

  /** @param durations entries become stale, and are gone after `expire` seconds; without it they are gone at once */
  async invalidate(
    tags: readonly string[],
    durations?: { readonly expire?: number | undefined },
  ): Promise<void> {
    if (this.#store.isBuilding) return;
    const nowMs = this.#store.world.nowMs();
    const { expire } = durations ?? {};
    const end = expire === undefined ? undefined : { end: nowMs + expire * 1000 };
    const change: Tag = durations === undefined ? { expired: nowMs } : { stale: nowMs, ...end };
    await this.#change(tags, change);
  }

  confirm(tag: string): Promise<void> {
    return this.#change([tag], { valid: this.#store.world.nowMs() });
  }

  noteFirstUse(tag: string): Promise<void> {
    return this.#change([tag], { seen: this.#store.world.nowMs() });
  }

  async #change(tags: readonly string[], change: Tag): Promise<void> {
    for (const tag of tags) this.#untold.set(tag, { ...this.#untold.get(tag), ...change });
    for (const tag of this.#untold.keys()) {
      if (this.#untold.size <= UNTOLD_MAX) break;
      this.#untold.delete(tag);
    }
    this.#store.endPause();
    await this.#store.ask(() => this.#tell(), undefined);
  }

  /** Throws if a node does not respond. */
  async read(tags: readonly string[]): Promise<Invalidated> {
    await this.#tell();
    const nowMs = this.#store.world.nowMs();
    let expiredMs = 0;
    let staleMs = 0;
    let validMs = 0;
    for (let start = 0; start < tags.length; start += TAGS_AT_ONCE) {
      const keys = await this.#keysOf(tags.slice(start, start + TAGS_AT_ONCE));
      for (const result of await this.#store.tags.batch(keys.map((key) => ({ op: "get", key })))) {
        const { expired = 0, stale = 0, end = Infinity, valid = 0, seen = 0 } = tagIn(result);
        expiredMs = Math.max(expiredMs, expired, end <= nowMs ? stale : 0);
        staleMs = Math.max(staleMs, stale);
        validMs = Math.max(validMs, valid, seen);
      }
    }
    return { expiredMs, staleMs, validMs };
  }

  async #tell(): Promise<void> {
    while (this.#untold.size > 0) {
      const told = [...this.#untold].slice(0, TAGS_AT_ONCE);
      const keys = await this.#keysOf(told.map(([tag]) => tag));
      const changes = told.map(([, set], index) => {
        const ttl = set.seen === undefined ? LIFE_SECONDS : SEEN_SECONDS;
        return { op: "patch", key: keys[index]!, patch: { set }, ttl } as const;
      });
      (await this.#store.tags.batch(changes)).forEach(tagIn);
      // A tag that was invalidated again meanwhile is sent again.
      for (const [tag, change] of told)
        if (this.#untold.get(tag) === change) this.#untold.delete(tag);
    }
  }

  #keysOf(tags: readonly string[]): Promise<string[]> {
    return Promise.all(tags.map((tag) => this.#store.keyOf("tag", tag)));
  }
}

function tagIn(result: BatchResult<unknown>): Tag {
  if (result.kind === "failed") throw result.error;
  // Only this class writes such keys.
  return result.kind === "value" ? (result.value as Tag) : {};
}
