/** Listings of keys: the request for a page, and the parsing of its response. */

import type { SiblingJson } from "../../base/encoding/sibling-json.ts";
import { RequestError } from "../values/errors.ts";
import {
  bytesOfBase64url,
  type EntryJson,
  isList,
  listIn,
  readJson,
  unreadable,
} from "./readings.ts";
import type { ListedKey, ListedPage, ListOptions, PageOptions } from "../values/types.ts";
import type { Query } from "./wire.ts";

export interface ListedJson extends EntryJson {
  readonly key?: string;
  readonly keyB64?: string;
  readonly etag: string;
  readonly size: number;
  readonly siblings: number | readonly SiblingJson[];
}

export interface PageJson {
  readonly keys: readonly ListedJson[];
  readonly prefixes?: readonly (string | { readonly prefixB64: string })[];
  readonly cursor?: string;
  readonly partial: boolean;
}

export function listQuery(
  options: Omit<PageOptions, "prefix"> & { readonly prefix?: Query[string] },
  withValues: boolean,
): Query {
  const { prefix, start, end, take, limit = take, cursor, delimiter, isReverse = false } = options;
  return {
    prefix,
    start,
    end,
    limit,
    cursor,
    delimiter,
    reverse: isReverse ? 1 : undefined,
    values: withValues ? 1 : undefined,
  };
}

/** The default `limit` of a node. */
const PAGE_KEYS = 1000;

/** Yields one page after the other, up to `options.take` keys. */
export async function* pagesOf(
  options: ListOptions,
  read: (options: PageOptions) => Promise<PageJson>,
): AsyncGenerator<PageJson, void, undefined> {
  const { limit, take } = options;
  // A node refuses any other `take` than a whole number, as the `limit` that it becomes.
  for (let cursor = options.cursor ?? "", left = take ?? Infinity; left !== 0;) {
    const page = await read({
      ...options,
      take: undefined,
      cursor,
      limit: left >= (limit ?? PAGE_KEYS) ? limit : left,
    });
    yield page;
    if (!page.cursor) return;
    if (page.cursor === cursor) throw unreadable("a page leads to itself");
    cursor = page.cursor;
    left -= page.keys.length;
  }
}

export function listedPage({ keys, prefixes = [], cursor = "", partial }: PageJson): ListedPage {
  return {
    keys: keys.map(listedKey),
    prefixes: prefixes.map(groupOf),
    cursor,
    isPartial: partial,
  };
}

function groupOf(prefix: string | { readonly prefixB64: string } | null): string {
  const text = typeof prefix === "string" ? prefix : prefix?.prefixB64;
  if (text !== undefined) return text;
  throw unreadable("it names a group that is none");
}

function listedKey({ key, keyB64, etag, size, expiresAt, siblings, crdt }: ListedJson): ListedKey {
  return {
    key: key ?? keyB64 ?? "",
    keyBytes: keyB64 === undefined ? undefined : bytesOfBase64url(keyB64),
    etag,
    sizeBytes: size,
    expiresAt: expiresAt ?? undefined,
    siblingCount: typeof siblings === "number" ? siblings : siblings.length,
    ...(crdt && { isCrdt: true }),
  };
}

/** Reads a page. With `isWhole`, a page that misses part of the bucket is requested again. */
export async function readPage(response: Response, isWhole: boolean): Promise<PageJson> {
  // The shape is that of docs/reference/rest.md; the response comes from a node.
  const page = (await readJson(response)) as PageJson;
  const keys = listIn<ListedJson>(page, "keys");
  const isKnown = ({ siblings }: ListedJson): boolean =>
    typeof siblings === "number" || isList(siblings);
  if (!keys.every(isKnown)) throw unreadable("it does not say how many siblings a key has");
  if (!isWhole || !page.partial) return page;
  throw new RequestError(
    "unavailable",
    "Cannot list all keys: a part of the bucket cannot be read just now",
    { status: response.status, retry: "safe" },
  );
}
