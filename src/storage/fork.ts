/**
 * A fork is a separate cluster that is started from copies of another cluster's data directories (`fork-cluster`).
 *
 * Every copy derives the same new cluster id from the old id and the name of the fork, so the copies need no
 * coordination, and the nodes of the old cluster refuse them. The id under which the data were first written stays in
 * use inside the data: in the headers of logs and manifests, and in the actors of strong buckets and large values.
 */
import { concatBytes, utf8 } from "../base/bytes.ts";
import { stateDigest } from "../kernels/kernels.ts";

export interface Fork {
  readonly name: string;
  /** The 16 bytes of the id of the cluster that first wrote the data. A fork of a fork keeps it. */
  readonly originId: Uint8Array;
}

export interface ClusterIds {
  readonly clusterId: Uint8Array;
  /** Left out for a cluster that was founded empty. */
  readonly fork?: Fork;
}

/** Returns the cluster id that the stored data carry. */
export function originIdOf({ clusterId, fork }: ClusterIds): Uint8Array {
  return fork?.originId ?? clusterId;
}

/** Returns the ids of the fork `name` of the cluster `parent`. The derivation is frozen. */
export function forkOf(parent: ClusterIds, name: string): Required<ClusterIds> {
  const clusterId = stateDigest(concatBytes(parent.clusterId, utf8(`fork ${name}`)));
  return { clusterId, fork: { name, originId: originIdOf(parent) } };
}
