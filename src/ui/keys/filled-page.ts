/** A node ends a page early after a long run of deleted and expired keys, so an empty page need not be the last. */
import type { ListAnswer } from "../../client/client.ts";

/** After this many empty pages, the user decides whether to go on. */
export const EMPTY_PAGES_MAX = 20;

export function isEmptyPage({ keys, prefixes = [] }: ListAnswer): boolean {
  return keys.length + prefixes.length === 0;
}

/** The first page from `cursor` on that has an entry or a gap, or is the last. */
export async function filledPage(
  pageAt: (cursor: string) => Promise<ListAnswer>,
  cursor: string,
): Promise<ListAnswer> {
  let page = await pageAt(cursor);
  for (let count = 1; count < EMPTY_PAGES_MAX; count++) {
    if (!isEmptyPage(page) || page.partial || !page.cursor) break;
    page = await pageAt(page.cursor);
  }
  return page;
}
