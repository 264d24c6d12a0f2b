/**
 * The buckets of a cluster with nodes of an older version, put together from the list of each node.
 *
 * A node lists the buckets that have properties and those that it has stored a key of. The union of
 * these lists is complete if a majority of the replicas of every partition has responded, no list
 * has reached its limit, and no node has lost its bucket table. An older node does not report
 * damage, so the last condition is checked by its symptoms.
 */
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { isAwayOrBusy } from "../../client/transport/retry.ts";
import type { NodeSummary } from "../../administration/reports.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../quorum/operation.ts";
import { type ListedBucket, ask } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, connect, connectTo } from "../../cli/console/connect.ts";
import type { Options } from "../../cli/console/option-values.ts";
import { isServed } from "../../cli/keys/buckets.ts";

/** Older versions take writes to further buckets without listing them. */
const OLDER_LIST_LENGTH_MAX = 10_000;
/** A node with a damaged bucket table refuses to show the properties of any bucket that it does not list. */
const PROBE_PATH = "/v1/buckets/hutch-backup-probe";

/** Makes one attempt. Rejects with `unavailable` if a later one may succeed, and otherwise with `data-corrupt`. */
export async function unionOfNodeLists(options: Options): Promise<readonly ListedBucket[]> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const { nodes } = await ask(client, "/v1/cluster/nodes");
  const members = nodes.filter(({ state }) => state !== "left");
  const lists = await Promise.all(members.map((node) => listOf(node, options)));
  const silent = members.filter((_, index) => lists[index] === undefined);
  if (silent.length > 0) await expectQuorums(client, silent);
  const byName = new Map<string, ListedBucket>();
  // The size is no property, and a backup does not save it.
  for (const { size: _, ...bucket } of lists.flatMap((list) => list ?? []))
    if (isServed(bucket) || !byName.has(bucket.name)) byName.set(bucket.name, bucket);
  return [...byName.values()];
}

/** Returns `undefined` for a node that does not serve or does not respond. */
async function listOf(
  { id, state, keys }: NodeSummary,
  options: Options,
): Promise<readonly ListedBucket[] | undefined> {
  if (state !== "up" && state !== "leaving") return undefined;
  try {
    const client = await connectTo(options, id, ANSWER_TIMEOUT_MS);
    const { buckets } = await ask(client, "/v1/buckets");
    await client.json(PROBE_PATH);
    if (buckets.length >= OLDER_LIST_LENGTH_MAX)
      throw incomplete(`node "${id}" lists only the first ${OLDER_LIST_LENGTH_MAX} buckets`);
    if (buckets.length === 0 && keys > 0)
      throw incomplete(`node "${id}" holds keys but lists no bucket`);
    return buckets;
  } catch (thrown) {
    if (isAwayOrBusy(thrown)) return undefined;
    throw thrown;
  }
}

function incomplete(reason: string): HutchError {
  return new HutchError(
    "data-corrupt",
    `Cannot list all buckets: ${reason}; upgrade all nodes, so that they find buckets by their keys`,
  );
}

/** Throws `unavailable` unless every partition has a majority of its replicas outside `silent`. */
async function expectQuorums(client: Client, silent: readonly NodeSummary[]): Promise<void> {
  const { change, n, nodes } = await ask(client, "/v1/cluster/layout");
  const { partitions } = await ask(client, "/v1/cluster/ring");
  const names = new Set(silent.map(({ id }) => id));
  // A bucket with another replication factor has properties, which every node knows.
  const copies = Math.min(DEFAULT_BUCKET_PROPERTIES.n, nodes.length);
  const hasQuorum = (owners: readonly string[]): boolean =>
    owners.slice(0, copies).filter((owner) => !names.has(owner)).length > copies / 2;
  // During a layout change the ring names future replicas, which may not hold the keys yet.
  const isCovered =
    change === null &&
    ((n < copies && names.size < copies / 2) ||
      partitions.every(({ owners }) => hasQuorum(owners)));
  if (isCovered) return;
  const states = silent.map(({ id, state }) => `${id} (${state === "up" ? "no response" : state})`);
  throw new HutchError(
    "unavailable",
    `Cannot list all buckets: too few replicas of some partitions responded; start more of these ` +
      `nodes: ${states.join(", ")}`,
  );
}
