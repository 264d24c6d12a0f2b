/** Whether a bucket is empty for certain. */
import { FIRST_PAGE, type ListPage, type ListRequest } from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { Listing } from "./listing.ts";

const FIRST_KEY: ListRequest = { ...FIRST_PAGE, limit: 1 };

/** Does the bucket hold no live key? A gap counts as a key. */
export async function isProvenEmpty(listing: Listing, bucket: Bucket): Promise<boolean> {
  const { keys, isPartial } = await firstKeyPage(listing, bucket);
  return keys.length === 0 && !isPartial;
}

/** Follows empty pages up to the first live key, the first gap or the end. */
export async function firstKeyPage(listing: Listing, bucket: Bucket): Promise<ListPage> {
  let page = await listing.page(bucket, FIRST_KEY);
  while (page.keys.length === 0 && page.cursor !== "" && !page.isPartial)
    page = await listing.page(bucket, { ...FIRST_KEY, cursor: page.cursor });
  return page;
}
