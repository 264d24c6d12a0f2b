/**
 * The version of a linked bucket: the lowest cluster version among all clusters that its records reach, also through
 * a third one.
 *
 * Invariant: a cluster reports the newest version only if each cluster beyond it has done so, or is covered by the
 * question. It then refuses to link the bucket to an older cluster, so the asker may remember the answer.
 */
import { hex } from "../../base/bytes.ts";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import type { Bucket } from "../local/buckets/bucket-properties.ts";
import type { LinkedVersions } from "../local/node/cluster-version.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import { VERSIONS } from "../peers/peer-protocol.ts";
import { type FarCluster, FarFailure } from "./far-cluster.ts";
import { COVERED_MAX, UNKNOWN_VERSION } from "./link-messages.ts";
import type { LinkTable } from "./link-table.ts";

type NodeParts = NodeWith<"identity" | "buckets" | "clusterVersion">;

/** Shorter than the greeting of the cluster that waits for the answer. */
const PASS_ON_TIMEOUT_MS = 1500;

export class LinkVersions implements LinkedVersions {
  readonly #node: NodeParts;
  readonly #table: LinkTable;

  constructor(node: NodeParts, table: LinkTable) {
    this.#node = node;
    this.#table = table;
    node.clusterVersion.linked = this;
  }

  areNewest({ name }: Bucket): boolean {
    const links = this.#table.of(name);
    return links.length > 0 && links.every(({ far }) => far.version >= VERSIONS.max);
  }

  /** False for a bucket that is linked to an older cluster, so the links of that one may change. */
  mayHoldNewest(bucketName: string): boolean {
    const { isNewest } = this.#node.clusterVersion;
    return isNewest && !this.#table.of(bucketName).some(({ far }) => far.isOlder);
  }

  /** Answers the question `version`. */
  async lowest(bucketName: string, covered: readonly Uint8Array[]): Promise<number> {
    const { identity, buckets, clusterVersion } = this.#node;
    if (!clusterVersion.isNewest) return clusterVersion.current;
    const linked = this.#table.of(bucketName).map(({ far }) => far);
    // The links of a restored cluster do not run.
    if (linked.length < buckets.get(bucketName).properties.links.length) return UNKNOWN_VERSION;
    const known = new Set(covered.map(hex));
    const beyond = linked.filter(({ id }) => id === undefined || !known.has(hex(id)));
    const further = [...covered, identity.clusterId, ...beyond.flatMap(({ id }) => id ?? [])];
    const versions = await Promise.all(beyond.map((far) => versionOf(far, further)));
    // An older cluster decides, also beside one that is not known.
    if (versions.includes(VERSIONS.min)) return VERSIONS.min;
    return Math.min(VERSIONS.max, ...versions);
  }
}

/** An older version in its last answer may be that of a cluster which has been upgraded since, and is now asking. */
async function versionOf(far: FarCluster, covered: readonly Uint8Array[]): Promise<number> {
  if (far.version >= VERSIONS.max) return VERSIONS.max;
  const last = far.isOlder ? VERSIONS.min : UNKNOWN_VERSION;
  if (!far.isUp || covered.length > COVERED_MAX) return last;
  try {
    return await far.askVersion(covered, PASS_ON_TIMEOUT_MS);
  } catch (thrown) {
    if (!(thrown instanceof FarFailure || thrown instanceof DecodeError)) throw thrown;
    return last;
  }
}
