/** The properties of a restored bucket: a new one gets the saved ones, and those that an operator has set stay. */

import { HutchError } from "../../base/errors.ts";
import { choiceRemedy } from "../../administration/unchosen-kind.ts";
import { visible } from "../../base/text/visible.ts";
import type { Client } from "../../client/client.ts";
import { type BucketProperties, DEFAULT_BUCKET_PROPERTIES } from "../../quorum/operation.ts";
import { ask } from "../../administration/answers.ts";
import { observer } from "../observer/observer.ts";
import { isUsed } from "../transfer/export-lines.ts";
import { withRetries } from "../transfer/with-retries.ts";
import type { NamedBucket } from "../format/manifest.ts";
import { takesProperties } from "./restore-route.ts";

/** The bucket in the cluster is of another kind than the saved one, and cannot take that kind. */
export class OtherKindError extends HutchError {
  /** The tombstones of an ordinary bucket keep it from becoming strong (`continues-timeline.ts`). */
  readonly mustAwaitCollection: boolean;
  readonly isStrongHere: boolean;

  constructor(target: string, here: BucketProperties, saved: BucketProperties) {
    super(
      "bucket-not-empty",
      `Cannot restore into bucket "${target}": it is ${kindOf(here)} here and ${kindOf(saved)} in the backup`,
    );
    this.mustAwaitCollection = saved.strong && !here.cache;
    this.isStrongHere = here.strong;
  }
}

/** Returns the properties that `target` has now. Rejects with `OtherKindError`. */
export async function restoreProperties(
  client: Client,
  bucket: NamedBucket,
  target: string,
  savedMs: number,
): Promise<BucketProperties> {
  const { links = [] } = bucket;
  const properties = restorableOf(bucket);
  const saved = { ...DEFAULT_BUCKET_PROPERTIES, ...properties };
  const here = await patchProperties(client, target, properties, `until=${savedMs}`);
  if (kindOf(here) !== kindOf(saved)) throw new OtherKindError(target, here, saved);
  if (links.length > 0 && here.links.length === 0)
    observer.note(
      `bucket ${target} was linked to ${visible(links.join(", "))}; \`hutch link\` links it again`,
    );
  if (saved.readOnly && here.readOnly && here.links.length === 0)
    observer.note(
      `bucket ${target} is read-only, as in the backup; ` +
        `\`hutch buckets set ${target} --read-only false\` admits writers`,
    );
  if (here.kindChosen === false && !here.strong && bucket.kindChosen === undefined)
    observer.note(
      `the backup does not say whether the kind of bucket ${target} was chosen; ` +
        `a cluster refuses Redis writes to it, unless you ${choiceRemedy(target)}`,
    );
  noteKept(target, differencesOf(here, properties));
  return here;
}

async function patchProperties(
  client: Client,
  target: string,
  properties: Partial<BucketProperties>,
  query: string,
): Promise<BucketProperties> {
  const patch = (): Promise<unknown> =>
    client.ask("PATCH", `/v1/restore/${target}?${query}`, properties);
  const saved = { ...DEFAULT_BUCKET_PROPERTIES, ...properties };
  return (await withRetries(patch, "trying again").catch(async (error: unknown) => {
    if (!(error instanceof HutchError) || error.code !== "bucket-not-empty") throw error;
    const kept = await propertiesOf(client, target);
    throw kindOf(kept) === kindOf(saved) ? error : new OtherKindError(target, kept, saved);
  })) as BucketProperties; // by the node's contract
}

/** Rejects as the restore of the properties would. Returns false for a node of 0.14.0, which refuses the dry run. */
async function checkAtNode(
  client: Client,
  target: string,
  properties: Partial<BucketProperties>,
  savedMs: number,
): Promise<boolean> {
  try {
    await patchProperties(client, target, properties, `until=${savedMs}&dry-run=1`);
    return true;
  } catch (error) {
    if (error instanceof HutchError && error.code === "bad-request") return false;
    throw error;
  }
}

/** Shows what `restoreProperties` would change, and returns or rejects as it would. */
export async function previewProperties(
  client: Client,
  bucket: NamedBucket,
  target: string,
  savedMs: number,
): Promise<BucketProperties> {
  const here = await propertiesOf(client, target);
  const properties = restorableOf(bucket);
  const differences = differencesOf(here, properties);
  const isTaking =
    differences.length === 0 ? undefined : await takesProperties(client, target, savedMs);
  const isChecked = isTaking === true && (await checkAtNode(client, target, properties, savedMs));
  if (!isChecked && kindOf(here) !== kindOf(bucket)) {
    // A bucket has another kind than the ordinary one only where it was set so, or by a Redis write.
    const isSet =
      Boolean(here.cache) || (here.strong && here.kindChosen !== false) || isTaking === false;
    if (isSet || (await withRetries(() => isTaken(client, target))))
      throw new OtherKindError(target, here, bucket);
  }
  // An operator stops the writers with `readOnly` before a rollback.
  const notable = differences.filter(({ name }) => name !== "readOnly");
  if (isTaking === false) noteKept(target, notable);
  if (isTaking !== true) return here;
  const changes = differences.map(({ name, now, saved }) => `${name} ${saved} (now: ${now})`);
  observer.note(`bucket ${target} would get its saved properties: ${visible(changes.join(", "))}`);
  return { ...here, ...properties };
}

/**
 * The links lead to the partners of the saved cluster, which a copy must not join unasked. The command of an older
 * release saves the `size` that a newer node shows, which is no property.
 */
function restorableOf(
  bucket: NamedBucket & { readonly size?: unknown },
): Partial<BucketProperties> {
  const { name: _, size: _size, impliedLinks: _notes, links: _links, ...rest } = bucket;
  return rest;
}

/** A property with its two values as JSON. */
interface Difference {
  readonly name: string;
  readonly now: string;
  readonly saved: string;
}

function differencesOf(
  here: BucketProperties,
  properties: Partial<BucketProperties>,
): readonly Difference[] {
  return (Object.keys(properties) as (keyof BucketProperties)[])
    .map((name) => ({
      name,
      now: JSON.stringify(here[name]) ?? "unset",
      saved: JSON.stringify(properties[name]),
    }))
    .filter(({ now, saved }) => now !== saved);
}

function noteKept(target: string, differences: readonly Difference[]): void {
  const kept = differences.map(({ name, now, saved }) => `${name} ${now} (saved: ${saved})`);
  if (kept.length > 0)
    observer.note(`bucket ${target} keeps its properties: ${visible(kept.join(", "))}`);
}

/** A deleted bucket is no longer listed, and takes the saved kind although its tombstones remain. */
async function isTaken(client: Client, bucket: string): Promise<boolean> {
  const { buckets } = await ask(client, "/v1/buckets");
  if (buckets.some(({ name }) => name === bucket)) return isUsed(client, bucket);
  // A node also lists no bucket of which only other nodes have keys.
  return (await client.list(bucket, { limit: 1 })).keys.length > 0;
}

async function propertiesOf(client: Client, bucket: string): Promise<BucketProperties> {
  return (await withRetries(() => client.json(`/v1/buckets/${bucket}`))) as BucketProperties; // by the node's contract
}

function kindOf({ strong, cache }: BucketProperties): string {
  return cache ? "a cache" : strong ? "strong" : "an ordinary bucket";
}
