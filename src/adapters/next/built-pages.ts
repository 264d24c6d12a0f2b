/**
 * The pages that `next build` has rendered. A server may lack the variables and files that they were made of, so they
 * are served from the files of the build until they are revalidated.
 *
 * Invariant: a revalidated page never falls back to the build, although its entry may be evicted, refused or expire.
 *
 * Each built page has a tag of its own, which a later render invalidates. The state of a tag lives `LIFE_SECONDS`, so a
 * page is served only if it was built, or found valid, within that time.
 *
 * Reproducible images give all files a fixed date, such as 1980. The first use of such a build stands in for its date
 * in that rule. It is recorded once for all servers, in a tag of the build. Every known invalidation still counts,
 * because it may be later than the build.
 */

import type { GetContext, PageEntry, ServerContext, SetContext } from "./page-types.ts";
import { LIFE_SECONDS, type SharedStore } from "./shared-store.ts";
import type { Invalidated, Tags } from "./tags.ts";

const PAGE_KINDS: readonly string[] = ["APP_PAGE", "APP_ROUTE", "PAGES"];
const CONFIRM_EVERY_MS = 86_400_000;
/** 2023-01-01. No supported version of Next.js existed then, so an earlier date is not that of the build. */
const DATED_MS_MIN = 1_672_531_200_000;

/** Where an entry is stored. Fetched data belongs to no build. */
export interface Place {
  readonly kind: "fetch" | "page";
  readonly build: string;
  readonly name: string;
}

export class BuiltPages {
  readonly #store: SharedStore;
  readonly #tags: Tags;
  readonly #server: ServerContext;

  constructor(store: SharedStore, tags: Tags, server: ServerContext) {
    this.#store = store;
    this.#tags = tags;
    this.#server = server;
  }

  async read(key: string, context: GetContext): Promise<PageEntry | null> {
    if (this.#server.fs === undefined || !PAGE_KINDS.includes(context.kind ?? "")) return null;
    const store = this.#store;
    const page = await store.ask(() => store.world.builtPage(this.#server, key, context), null);
    // In the state of a tag, 0 means never.
    return page?.lastModified === 0 ? { ...page, lastModified: 1 } : page;
  }

  /** The kind of a new value says nothing here: a page may have become a redirect, or `null`. */
  async has(key: string, context: SetContext): Promise<boolean> {
    for (const kind of PAGE_KINDS) if (await this.read(key, { ...context, kind })) return true;
    return false;
  }

  /** The tag of the page that is stored under `name`. */
  tagOf(name: string): string {
    return `hutch-built/${name}`;
  }

  /** The tags that `isKnown` needs, besides those that Next.js has given the page. */
  tagsOf({ build, name }: Place, builtMs: number): string[] {
    return builtMs < DATED_MS_MIN ? [this.tagOf(name), tagOfBuild(build)] : [this.tagOf(name)];
  }

  /** Whether `invalidated` has all invalidations since the build. If there was none, that is recorded for later. */
  async isKnown(
    { build, name }: Place,
    builtMs: number,
    invalidated: Invalidated,
  ): Promise<boolean> {
    if (builtMs < DATED_MS_MIN && invalidated.validMs === 0) {
      await this.#tags.noteFirstUse(tagOfBuild(build));
      return true;
    }
    const ageMs = this.#store.world.nowMs() - Math.max(builtMs, invalidated.validMs);
    if (ageMs >= 1000 * LIFE_SECONDS) return false;
    const isValid = builtMs > Math.max(invalidated.expiredMs, invalidated.staleMs);
    if (isValid && ageMs >= CONFIRM_EVERY_MS) await this.#tags.confirm(this.tagOf(name));
    return true;
  }
}

function tagOfBuild(build: string): string {
  return `hutch-build/${build}`;
}
