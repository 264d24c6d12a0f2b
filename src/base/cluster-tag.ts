/**
 * The header by which the health checks of a node tell its cluster from another one. They need no token, so it has
 * only the first digits of the cluster's id: the whole id would admit gossip.
 */

export const CLUSTER_HEADER = "X-Cluster";

/** The header of a node that is not open yet, and may still join any cluster. */
export const STARTING_TAG = "starting";

const TAG_DIGITS = 8;

/** @param id in hex */
export function clusterTagOf(id: string): string {
  return id.slice(0, TAG_DIGITS);
}

/** The cluster of the node that has responded; `undefined` for a starting node, an older one, or none. */
export function clusterTagIn(response: Response | undefined): string | undefined {
  const tag = response?.headers.get(CLUSTER_HEADER);
  return tag && tag !== STARTING_TAG ? tag : undefined;
}

/** Names one address of each cluster, or returns "" unless there are several. `tags` are in the order of `urls`. */
export function differentClusters(
  urls: readonly string[],
  tags: readonly (string | undefined)[],
): string {
  const clusters = [...new Set(tags)].filter((tag) => tag !== undefined);
  if (clusters.length < 2) return "";
  return clusters.map((tag) => `${urls[tags.indexOf(tag)]} is in cluster ${tag}`).join(", ");
}
