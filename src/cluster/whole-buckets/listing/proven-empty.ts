/** Whether a bucket is empty for certain. */
import { HutchError } from "../../../base/errors.ts";
import { FIRST_PAGE, type ListPage, type ListRequest } from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { Listing } from "./listing.ts";

const FIRST_KEY: ListRequest = { ...FIRST_PAGE, limit: 1 };

/** Does the bucket hold no live key? A gap counts as a key. */
export async function isProvenEmpty(listing: Listing, bucket: Bucket): Promise<boolean> {
  const { keys, isPartial } = await firstKeyPage(listing, bucket);
  return keys.length === 0 && !isPartial;
}

/** @throws HutchError `unavailable` if no live key was found, and a part of the bucket could not be read */
export async function holdsKeys(listing: Listing, bucket: Bucket): Promise<boolean> {
  const { keys, isPartial } = await firstKeyPage(listing, bucket);
  if (keys.length > 0 || !isPartial) return keys.length > 0;
  throw new HutchError(
    "unavailable",
    `Cannot tell whether bucket "${bucket.name}" is empty: a part of it cannot be read; retry when its replicas are up`,
  );
}

/** Follows empty pages up to the first live key, the first gap or the end. */
export async function firstKeyPage(listing: Listing, bucket: Bucket): Promise<ListPage> {
  let page = await listing.page(bucket, FIRST_KEY);
  while (page.keys.length === 0 && page.cursor !== "" && !page.isPartial)
    page = await listing.page(bucket, { ...FIRST_KEY, cursor: page.cursor });
  return page;
}
