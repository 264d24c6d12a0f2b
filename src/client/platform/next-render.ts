/**
 * Next.js replaces the global `fetch` with one that caches responses, and that decides whether a page is dynamic. Its
 * documented options turn off the cache only by making the page dynamic, which fails a static export. This file
 * therefore uses two internals of Next.js, which `test/e2e/client/client-runtimes.test.ts` checks against real
 * versions.
 *
 * Invariant: no response comes from the cache of Next.js, and a page is static exactly if a plain `fetch` leaves it so.
 */

import { type Load, type Recent, RecentReads } from "../../base/collections/recent-reads.ts";

/** The settings of the page that is being rendered. */
interface Render {
  readonly cacheComponentsEnabled?: boolean;
  readonly fetchCache?: string;
}

/** An `AsyncLocalStorage`. */
interface Renders {
  getStore(): Render | undefined;
  run<Result>(render: undefined, work: () => Result): Result;
}

/** In the edge runtime of Next.js, `setImmediate` and the functions of `process` exist, but throw. */
export function isEdgeRuntime(): boolean {
  return "EdgeRuntime" in globalThis;
}

function renders(): Renders | undefined {
  const world = globalThis as { readonly fetch?: { __nextGetStaticStore?(): Renders } };
  return world.fetch?.__nextGetStaticStore?.();
}

/** Whether a request makes the current page dynamic, so that Next.js has to see it. */
function isDynamicByFetch(): boolean {
  const render = renders()?.getStore();
  return !!render?.cacheComponentsEnabled || !!render?.fetchCache?.endsWith("no-store");
}

/** Returns the `fetch` options that avoid the cache: an internal request bypasses it, and a unique one misses it. */
export function pastNextCache({ headers }: RequestInit, newId: () => string): object | undefined {
  if (renders()?.getStore() === undefined) return undefined;
  return { headers: { ...headers, "X-Nonce": newId() }, next: { internal: !isDynamicByFetch() } };
}

/** Time and randomness fail a prerender, although those of the client never reach the page. */
export function outsideRender<Result>(work: () => Result): Result {
  const storage = renders();
  return storage?.getStore() === undefined ? work() : storage.run(undefined, work);
}

/** Whether `fetch` has thrown in order to end a prerender. Nothing was sent, and Next.js has to get this error back. */
export function endsPrerender(thrown: unknown): boolean {
  const { digest } = Object(thrown);
  return digest === "DYNAMIC_SERVER_USAGE" || digest === "HANGING_PROMISE_REJECTION";
}

/** A cached result would make a dynamic page static, and a shared load would end with another page's prerender. */
export class RenderAwareReads<Result> extends RecentReads<Result> {
  override read(
    key: string,
    level: string,
    boundMs: number,
    timeoutMs: number | undefined,
    load: Load<Result>,
  ): Recent<Result> | Promise<Recent<Result>> {
    if (isDynamicByFetch()) return super.read(key, level, 0, NaN, load);
    return super.read(key, level, boundMs, timeoutMs, load);
  }
}
