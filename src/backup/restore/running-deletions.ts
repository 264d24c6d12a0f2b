/**
 * Finds a deletion by prefix that would go on to delete restored keys. Restored and unchanged keys may be older than
 * the job, which therefore does not keep them. Only its own node knows a job, so every member is asked.
 */

import { fromBase64url, startsWith, utf8 } from "../../base/bytes.ts";
import { Semaphore } from "../../base/concurrency/semaphore.ts";
import { HutchError } from "../../base/errors.ts";
import { failureText } from "../../base/text/failure-text.ts";
import { visible } from "../../base/text/visible.ts";
import type { Client } from "../../client/client.ts";
import type { DeletionStatus } from "../../client/operations/prefix-deletion.ts";
import { readJson } from "../../client/wire/readings.ts";
import { ask } from "../../administration/answers.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { observer } from "../observer/observer.ts";
import { withRetries } from "../transfer/with-retries.ts";
import type { KeyRange } from "../transfer/selection.ts";
import type { BucketRun } from "./restore-bucket.ts";

const NODES_AT_ONCE_MAX = 16;
/** The time limit for the client of this search. */
export const DELETIONS_TIMEOUT_MS = 10_000;

type Restored = Pick<BucketRun, "target" | "ranges">;

interface Job extends DeletionStatus {
  readonly bucket: string;
  readonly prefix?: string;
  readonly prefixB64?: string;
}

/** Describes the first such job, with the command that ends it. A node that does not respond gets a warning. */
export async function runningDeletion(
  client: Client,
  buckets: readonly Restored[],
): Promise<string | undefined> {
  const turns = new Semaphore(NODES_AT_ONCE_MAX);
  const searches = (await memberNames(client)).map((node) =>
    turns.run(() => jobAt(client, node, buckets).catch((error) => warnOfSilence(node, error))),
  );
  const job = (await Promise.all(searches)).find((found) => found !== undefined);
  if (job === undefined) return undefined;
  return visible(
    `a deletion is running in bucket ${job.bucket}, and would delete the restored keys; ` +
      `\`hutch delete ${job.bucket} --cancel ${shellWord(job.id)}\` ends it`,
  );
}

/** `undefined` stands for the node that responds. */
async function memberNames(client: Client): Promise<readonly (string | undefined)[]> {
  try {
    const { nodes } = await withRetries(() => ask(client, "/v1/cluster/nodes"));
    return nodes.filter(({ state }) => state !== "left").map(({ id }) => id);
  } catch (error) {
    if (!(error instanceof HutchError) || error.code !== "forbidden") throw error;
    observer.note("the token may not list the nodes, so only one is asked for running deletions");
    return [undefined];
  }
}

async function jobAt(
  client: Client,
  node: string | undefined,
  buckets: readonly Restored[],
): Promise<Job | undefined> {
  const headers = node === undefined ? {} : { "X-Node": node };
  for (const { target, ranges } of buckets) {
    const request = { method: "GET", path: `/v1/deletions/${target}`, headers } as const;
    // The OpenAPI document guarantees these members.
    const { deletions } = (await client.exchange(request, readJson)) as { deletions: Job[] };
    const job = deletions.find((one) => one.state === "running" && overlaps(one, ranges));
    if (job !== undefined) return job;
  }
  return undefined;
}

function overlaps({ prefix = "", prefixB64 }: Job, ranges: readonly KeyRange[]): boolean {
  const bytes = (prefixB64 && fromBase64url(prefixB64)) || utf8(prefix);
  return ranges.some((range) => range.has(bytes) || startsWith(range.start, bytes));
}

function warnOfSilence(node: string | undefined, error: unknown): undefined {
  // Such a node keeps no data.
  if (error instanceof HutchError && error.code === "not-implemented") return;
  observer.warn(
    visible(
      `a running deletion on ${node ?? "the node"} would go unnoticed: ${failureText(error)}`,
    ),
  );
}
