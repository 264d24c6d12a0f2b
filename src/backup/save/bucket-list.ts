/**
 * The buckets that a backup has to contain. The list is complete, or the command fails.
 *
 * The cluster computes the list (`cluster/whole-buckets/listing/bucket-inventory.ts`).
 */
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { RequestError } from "../../client/values/errors.ts";
import { ask } from "../../administration/answers.ts";
import { withRetries } from "../transfer/with-retries.ts";
import type { NamedBucket } from "../format/manifest.ts";

/** The nodes seek once for each bucket in each partition, which takes a while with thousands of buckets. */
export const LIST_TIMEOUT_MS = 70_000;

/**
 * Returns every bucket that holds a key or has properties, sorted by name. Paused and syncing nodes
 * are waited for, for about a minute.
 *
 * @throws HutchError `unavailable` if too few nodes respond, `data-corrupt` if damage may hide a
 * bucket
 */
export async function allBuckets(client: Client): Promise<readonly NamedBucket[]> {
  try {
    return await withRetries(() => listOnce(client), "asking again");
  } catch (thrown) {
    // A node keeps the details of damage for its log, so its response has no advice.
    if (!(thrown instanceof RequestError) || thrown.code !== "data-corrupt") throw thrown;
    throw new HutchError(
      "data-corrupt",
      "Cannot list all buckets: the node's data are damaged, and its log has the cause; restore a " +
        "backup, or stop the node and run `hutch repair --data-dir DIR --accept-loss`",
      { cause: thrown },
    );
  }
}

async function listOnce(client: Client): Promise<readonly NamedBucket[]> {
  const { buckets, complete } = await ask(client, "/v1/buckets?complete=true");
  if (!complete)
    throw new HutchError(
      "forbidden",
      "Cannot list all buckets: the scopes of the token hide some; use a token without scopes",
    );
  for (const { name, problem } of buckets)
    if (problem !== undefined)
      throw new HutchError(
        "unavailable",
        `Cannot list all buckets: the node cannot read the properties of "${name}": ${problem}`,
      );
  return buckets.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}
