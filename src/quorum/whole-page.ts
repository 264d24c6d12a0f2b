/** Pages for interfaces that have no way to say "a part is missing" or "this page is empty, but more follow". */
import { HutchError } from "../base/errors.ts";
import type { ListPage, ListRequest } from "./operation.ts";

interface Lister {
  list(bucket: string, request: ListRequest): Promise<ListPage>;
}

/**
 * The next page that has a key, or the last page. A page ends without one after a long run of tombstones.
 *
 * @throws HutchError `unavailable` where keys may be missing
 */
export async function wholePage(
  store: Lister,
  bucket: string,
  request: ListRequest,
): Promise<ListPage> {
  let page = await store.list(bucket, request);
  while (page.keys.length === 0 && page.cursor !== "" && !page.isPartial)
    page = await store.list(bucket, { ...request, cursor: page.cursor });
  if (!page.isPartial) return page;
  throw new HutchError(
    "unavailable",
    `Cannot list all keys of bucket "${bucket}": a part of it cannot be read; retry when its replicas are up`,
  );
}
