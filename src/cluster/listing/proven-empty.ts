/** Whether a bucket is empty for certain. */
import { FIRST_PAGE, type ListRequest } from "../../quorum/operation.ts";
import type { Bucket } from "../buckets/bucket-properties.ts";
import type { Listing } from "./listing.ts";

const FIRST_KEY: ListRequest = { ...FIRST_PAGE, limit: 1 };

/** Does the bucket hold no live key? Empty pages with a cursor are followed to the end, and a gap counts as a key. */
export async function isProvenEmpty(listing: Listing, bucket: Bucket): Promise<boolean> {
  let page = await listing.page(bucket, FIRST_KEY);
  while (page.keys.length === 0 && page.cursor !== "")
    page = await listing.page(bucket, { ...FIRST_KEY, cursor: page.cursor });
  return page.keys.length === 0 && !page.isPartial;
}
