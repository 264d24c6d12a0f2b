/**
 * The buckets that a backup has to contain. The list is complete, or the command fails.
 *
 * The cluster computes the list (`cluster/whole-buckets/listing/bucket-inventory.ts`). While some node runs an older
 * version, the command puts it together from the lists of the nodes instead.
 */
import { HutchError } from "../../base/errors.ts";
import { RequestError } from "../../client/values/errors.ts";
import { type ListedBucket, ask } from "../../administration/answers.ts";
import { connect } from "../../cli/console/connect.ts";
import type { Options } from "../../cli/console/option-values.ts";
import { withRetries } from "../transfer/with-retries.ts";
import { isServed } from "../../cli/keys/buckets.ts";
import type { NamedBucket } from "../format/manifest.ts";
import { unionOfNodeLists } from "./node-bucket-lists.ts";

/** The nodes seek once for each bucket in each partition, which takes a while with thousands of buckets. */
const LIST_TIMEOUT_MS = 70_000;

/**
 * Returns every bucket that holds a key or has properties, sorted by name. Paused and syncing nodes
 * are waited for, for about a minute.
 *
 * @throws HutchError `unavailable` if too few nodes respond, `data-corrupt` if damage may hide a
 * bucket
 */
export async function allBuckets(options: Options): Promise<readonly NamedBucket[]> {
  try {
    return await withRetries(() => listOnce(options), "asking again");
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

async function listOnce(options: Options): Promise<readonly NamedBucket[]> {
  const buckets = (await listOfCluster(options)) ?? (await unionOfNodeLists(options));
  for (const { name, problem } of buckets)
    if (problem !== undefined)
      throw new HutchError(
        "unavailable",
        `Cannot list all buckets: no node can read the properties of "${name}": ${problem}`,
      );
  return buckets.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns `undefined` if the asked node, or another one, is too old to give the list. */
async function listOfCluster(options: Options): Promise<readonly ListedBucket[] | undefined> {
  try {
    const client = connect(options, LIST_TIMEOUT_MS);
    const { buckets, complete } = await ask(client, "/v1/buckets?complete=true");
    if (complete === false)
      throw new HutchError(
        "forbidden",
        "Cannot list all buckets: the scopes of the token hide some; use a token without scopes",
      );
    // A node of a later version may know the properties that the asked node cannot interpret.
    return complete === true && buckets.every(isServed) ? buckets : undefined;
  } catch (thrown) {
    if (thrown instanceof HutchError && thrown.code === "not-implemented") return undefined;
    throw thrown;
  }
}
