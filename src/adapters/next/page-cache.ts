/**
 * The `cacheHandler` of Next.js: pages, route responses, `fetch` and `unstable_cache`. Next.js
 * creates one per request, and they share the store.
 *
 * Pages belong to the build that made them, for they name its files. Fetched data outlives a build.
 */

import { BuiltPages, type Place } from "./built-pages.ts";
import { type Unpacked, pack } from "./packed.ts";
import type { GetContext, PageEntry, PageValue, ServerContext, SetContext } from "./page-types.ts";
import { LIFE_SECONDS, type SharedStore, type Write } from "./shared-store.ts";
import type { Tags } from "./tags.ts";

interface Head extends PageEntry {
  /** Fields of the value that are bytes (`null`) or a `Map` of them (its keys), in the order of the parts. */
  readonly bytesIn: Readonly<Record<string, readonly string[] | null>>;
}

const TAGS_HEADER = "x-next-cache-tags";
/** The shortest that Next.js takes. */
const REVALIDATE_SECONDS_MIN = 1;

export class PageCache {
  readonly #store: SharedStore;
  readonly #tags: Tags;
  readonly #server: ServerContext;
  readonly #built: BuiltPages;
  /** The keys that this request could not look up. Their renders stand in for the build's, and do not replace them. */
  readonly #unread = new Set<string>();

  constructor(store: SharedStore, tags: Tags, server: ServerContext = {}) {
    this.#store = store;
    this.#tags = tags;
    this.#server = server;
    this.#built = new BuiltPages(store, tags, server);
  }

  async get(key: string, context: GetContext = {}): Promise<PageEntry | null> {
    const entry = await this.#store.ask(() => this.#find(key, context), undefined);
    if (entry === undefined) this.#unread.add(key);
    return entry ?? null;
  }

  async #find(key: string, context: GetContext): Promise<PageEntry | null> {
    const isFetch = context.kind === "FETCH";
    const place = await this.#placeOf(key, isFetch);
    const stored = await this.#store.read<Head>(place.kind, place.name);
    const isBuilt = stored === undefined;
    const found = isBuilt
      ? await this.#built.read(key, context)
      : { ...stored.head, value: valueOf(stored) };
    if (found === null) return null;
    const { lastModified, value, cacheControl } = found;
    const tags = isFetch ? [...(context.tags ?? []), ...(context.softTags ?? [])] : tagsOf(value);
    if (isBuilt) tags.push(...this.#built.tagsOf(place, lastModified));
    const invalidated = await this.#tags.read(tags);
    if (lastModified <= invalidated.expiredMs) return null;
    if (isBuilt && !(await this.#built.isKnown(place, lastModified, invalidated))) return null;
    const entry = { lastModified, value, cacheControl };
    return lastModified <= invalidated.staleMs ? this.#stale(entry, isFetch) : entry;
  }

  async set(key: string, value: PageValue, context: SetContext = {}): Promise<void> {
    const { fetchCache: isFetch = false, cacheControl } = context;
    const lastModified = this.#store.world.nowMs();
    const seconds = cacheControl?.expire ?? LIFE_SECONDS;
    const prepare = async (write: Write): Promise<void> => {
      const entry = pack(entryOf({ lastModified, value, cacheControl }));
      const { kind, name } = await this.#placeOf(key, isFetch);
      if (!isFetch && (await this.#built.has(key, context))) {
        if (this.#unread.has(key)) return;
        await this.#tags.invalidate([this.#built.tagOf(name)]);
      }
      await write(kind, name, entry, seconds);
    };
    const id = isFetch ? `fetch/${key}` : `page/${this.#server.serverDistDir}/${key}`;
    await this.#store.ask(() => this.#store.inOrder(id, prepare), undefined);
  }

  revalidateTag(
    tags: string | readonly string[],
    durations?: { readonly expire?: number | undefined },
  ): Promise<void> {
    return this.#tags.invalidate(typeof tags === "string" ? [tags] : tags, durations);
  }

  /** Nothing is kept for a request. */
  resetRequestCache(): void {}

  /**
   * Next.js sees by its age that an entry is stale, serves it once more, and regenerates it in the
   * background.
   */
  #stale(entry: PageEntry, isFetch: boolean): PageEntry {
    if (isFetch) return { ...entry, lastModified: 0 };
    const beforeMs = this.#store.world.nowMs() - 1000 * REVALIDATE_SECONDS_MIN - 1;
    return {
      ...entry,
      lastModified: Math.min(entry.lastModified, beforeMs),
      cacheControl: { ...entry.cacheControl, revalidate: REVALIDATE_SECONDS_MIN },
    };
  }

  async #placeOf(key: string, isFetch: boolean): Promise<Place> {
    if (isFetch) return { kind: "fetch", build: "", name: key };
    const build = await this.#build();
    return { kind: "page", build, name: `${build}/${key}` };
  }

  /** With a deployment id all builds of an application may have one name. */
  async #build(): Promise<string> {
    const { fs, serverDistDir } = this.#server;
    const deployment = this.#store.world.variable("NEXT_DEPLOYMENT_ID");
    if (fs === undefined || serverDistDir === undefined) return deployment;
    return `${String(await fs.readFile(`${serverDistDir}/../BUILD_ID`, "utf8"))}${deployment}`;
  }
}

function tagsOf(value: PageValue): string[] {
  const headers = value?.["headers"] as Readonly<Record<string, unknown>> | undefined;
  const tags = headers?.[TAGS_HEADER];
  return typeof tags === "string" && tags !== "" ? tags.split(",") : [];
}

function entryOf(entry: PageEntry): Unpacked<Head> {
  const value: Record<string, unknown> = {};
  const bytesIn: Record<string, readonly string[] | null> = {};
  const parts: Uint8Array[] = [];
  for (const [name, field] of Object.entries(entry.value ?? {})) {
    if (field instanceof Map) {
      bytesIn[name] = [...field.keys()];
      parts.push(...field.values());
    } else if (field instanceof Uint8Array) {
      bytesIn[name] = null;
      parts.push(field);
    } else value[name] = field;
  }
  return { head: { ...entry, value: entry.value === null ? null : value, bytesIn }, parts };
}

function valueOf({ head: { value, bytesIn }, parts }: Unpacked<Head>): PageValue {
  if (value === null) return null;
  const rest = parts.values();
  const next = (): Uint8Array => {
    const { buffer, byteOffset, length } = rest.next().value!;
    return Buffer.from(buffer, byteOffset, length);
  };
  const fields = Object.entries(bytesIn).map(([name, keys]) => {
    return [name, keys === null ? next() : new Map(keys.map((key) => [key, next()]))];
  });
  return { ...value, ...Object.fromEntries(fields) };
}
