/** The group of clusters that share a bucket, as their greetings describe it. Every pair of them has to be linked. */
import { equalBytes, hex } from "../../base/bytes.ts";
import type { FarCluster } from "./far-cluster.ts";
import { type Greeting, names } from "./link-messages.ts";

/**
 * True if this cluster replicates with `other` already, under another address or through a third cluster. A link to it
 * then brings no key or tombstone that would not arrive anyway.
 */
export function isInGroup(other: Greeting, linked: readonly FarCluster[]): boolean {
  return linked.some(({ id, isUp, greeting }) => {
    if (id !== undefined && equalBytes(id, other.cluster)) return true;
    if (!isUp || greeting === undefined) return false;
    return names(greeting, other.cluster) && names(other, greeting.cluster);
  });
}

/**
 * The clusters to which only one of this cluster and `far` is linked: by name, or by id if only `far` knows them. There
 * are none while a link is not up, because a greeting omits the clusters that its sender has not reached. For
 * the same reason, a link of `far` that has been down since its restart looks like a missing one.
 */
export function unpairedWith(
  far: FarCluster,
  linked: readonly FarCluster[],
  ownId: Uint8Array,
): readonly string[] {
  const theirs = far.greeting;
  if (theirs === undefined || !linked.every(({ isUp }) => isUp)) return [];
  const ours = linked.flatMap(({ greeting }) => greeting ?? []);
  const onlyOurs = ours.filter(
    ({ cluster }) => !equalBytes(cluster, theirs.cluster) && !names(theirs, cluster),
  );
  const known = new Set([ownId, ...ours.map(({ cluster }) => cluster)].map(hex));
  const onlyTheirs = theirs.links.map(hex).filter((id) => !known.has(id));
  return [...new Set([...onlyOurs.map(({ name }) => name), ...onlyTheirs])];
}
