/** The properties of a restored bucket: a new one gets the saved ones, and those that an operator has set stay. */

import { HutchError } from "../../../base/errors.ts";
import type { Client } from "../../../client/client.ts";
import { type BucketProperties, DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import { ask } from "../../console/answers.ts";
import { note, visible } from "../../console/terminal.ts";
import { withRetries } from "../../console/with-retries.ts";
import { isUsed } from "../../keys/export-lines.ts";
import type { NamedBucket } from "../save/bucket-list.ts";
import { explainOlderNode } from "./restore-route.ts";

/** Returns the properties that `target` has now. Rejects with `bucket-not-empty` if it is of another kind. */
export async function restoreProperties(
  client: Client,
  bucket: NamedBucket & { readonly size?: unknown },
  target: string,
  savedMs: number,
): Promise<BucketProperties> {
  // The links lead to the partners of the saved cluster, which a copy must not join unasked.
  // The command of an older release saves the `size` that a newer node shows, which is no property.
  const { name: _, size: _size, impliedLinks: _notes, links = [], ...properties } = bucket;
  const path = `/v1/restore/${target}?until=${savedMs}`;
  const patch = (): Promise<unknown> =>
    client.ask("PATCH", path, properties).catch(explainOlderNode);
  const here = (await withRetries(patch, "trying again")) as BucketProperties; // by the node's contract
  const saved = { ...DEFAULT_BUCKET_PROPERTIES, ...properties };
  if (kindOf(here) !== kindOf(saved)) throw otherKind(target, here, saved);
  if (links.length > 0 && here.links.length === 0)
    note(
      `bucket ${target} was linked to ${visible(links.join(", "))}; \`hutch link\` links it again`,
    );
  if (saved.readOnly && here.readOnly && here.links.length === 0)
    note(
      `bucket ${target} is read-only, as in the backup; ` +
        `\`hutch buckets set ${target} --read-only false\` admits writers`,
    );
  const differences = (Object.keys(properties) as (keyof BucketProperties)[])
    .map((name) => ({ name, now: JSON.stringify(here[name]), then: JSON.stringify(saved[name]) }))
    .filter(({ now, then }) => now !== then)
    .map(({ name, now, then }) => `${name} ${now} (saved: ${then})`);
  if (differences.length > 0)
    note(`bucket ${target} keeps its properties: ${visible(differences.join(", "))}`);
  return here;
}

/** For a dry run: rejects as `restoreProperties` would where `target` holds keys and is of another kind. */
export async function expectSameKind(
  client: Client,
  bucket: NamedBucket,
  target: string,
): Promise<BucketProperties> {
  const path = `/v1/buckets/${target}`;
  const here = (await withRetries(() => client.json(path))) as BucketProperties; // by the node's contract
  if (kindOf(here) === kindOf(bucket)) return here;
  // A bucket has another kind than the ordinary one only where it was set so.
  const isSet = Boolean(here.cache) || here.strong;
  if (isSet || (await withRetries(() => isTaken(client, target))))
    throw otherKind(target, here, bucket);
  return here;
}

/** A deleted bucket is no longer listed, and takes the saved kind although its tombstones remain. */
async function isTaken(client: Client, bucket: string): Promise<boolean> {
  const { buckets } = await ask(client, "/v1/buckets");
  if (buckets.some(({ name }) => name === bucket)) return isUsed(client, bucket);
  // A node also lists no bucket of which only other nodes have keys.
  return (await client.list(bucket, { limit: 1 })).keys.length > 0;
}

function otherKind(target: string, here: BucketProperties, saved: BucketProperties): HutchError {
  return new HutchError(
    "bucket-not-empty",
    `Cannot restore into bucket "${target}": it is ${kindOf(here)} here and ${kindOf(saved)} in the backup`,
  );
}

function kindOf({ strong, cache }: BucketProperties): string {
  return cache ? "a cache" : strong ? "strong" : "an ordinary bucket";
}
