/** The buckets that a backup has to contain. The list is complete, or the command fails. */
import { HutchError } from "../../base/errors.ts";
import type { BucketProperties } from "../../quorum/operation.ts";
import type { Options } from "../console/option-values.ts";
import { withRetries } from "../console/with-retries.ts";
import { unionOfNodeLists } from "./node-bucket-lists.ts";

export type NamedBucket = BucketProperties & { readonly name: string };

/**
 * Returns every bucket that holds a key or has properties, sorted by name. Paused and syncing nodes are waited for, for
 * about a minute.
 *
 * @throws HutchError `unavailable` if too few nodes answer, `data-corrupt` if damage may hide a bucket
 */
export function allBuckets(options: Options): Promise<readonly NamedBucket[]> {
  return withRetries(() => listOnce(options), "asking again");
}

async function listOnce(options: Options): Promise<readonly NamedBucket[]> {
  const buckets = await unionOfNodeLists(options);
  for (const { name, problem } of buckets)
    if (problem !== undefined)
      throw new HutchError(
        "unavailable",
        `Cannot list all buckets: no node can tell the properties of "${name}": ${problem}`,
      );
  return buckets.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}
