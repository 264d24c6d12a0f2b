/** Any name is a valid, empty bucket for the REST API, so a command on a misspelt one would succeed and do nothing. */

import { ask } from "../../administration/answers.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { connect, connectionFlags } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";

/**
 * Passes for a token that may not list the bucket's keys. Such a token may still delete them, and otherwise the
 * command itself is refused.
 *
 * @param verb what the command does to the bucket
 * @throws HutchError `usage` if the bucket does not exist, and `unavailable` if too few nodes respond to tell
 */
export async function expectBucket(verb: string, bucket: string, options: Options): Promise<void> {
  if (await mayExist(connect(options), bucket)) return;
  throw new HutchError(
    "usage",
    `Cannot ${verb} bucket "${bucket}": the cluster has none of that name; ` +
      `\`hutch buckets${connectionFlags(options)}\` lists them`,
  );
}

/** Each question costs more than the one before. */
async function mayExist(client: Client, bucket: string): Promise<boolean> {
  try {
    if ((await client.list(bucket, { limit: 1 })).keys.length > 0) return true;
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    // After any other failure, the lists decide.
    if (thrown.code === "forbidden") return true;
  }
  const isIt = ({ name }: { readonly name: string }): boolean => name === bucket;
  if ((await ask(client, "/v1/buckets")).buckets.some(isIt)) return true;
  // This node may not have heard of the bucket yet. A node of 0.14.0 names no databases.
  const { buckets, redisDatabases = [] } = await ask(client, "/v1/buckets?complete=true");
  return buckets.some(isIt) || redisDatabases.includes(bucket);
}
