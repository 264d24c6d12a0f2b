/**
 * The version of a linked bucket: the lowest cluster version among all clusters that its records reach, also through
 * a third one.
 *
 * Invariant: a cluster reports a version only if each cluster beyond it has reached it, or is covered by the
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

  haveReached(version: number, { name }: Bucket): boolean {
    const links = this.#table.of(name);
    return links.length > 0 && links.every(({ far }) => far.version >= version);
  }

  /** Answers the question `version`. */
  async lowest(bucketName: string, covered: readonly Uint8Array[]): Promise<number> {
    const { identity, buckets, clusterVersion } = this.#node;
    const { current } = clusterVersion;
    // A link to a cluster below the supported versions is refused, so no record reaches it.
    if (current === VERSIONS.min) return current;
    const linked = this.#table.of(bucketName).map(({ far }) => far);
    // The links of a restored cluster do not run.
    if (linked.length < buckets.get(bucketName).properties.links.length) return UNKNOWN_VERSION;
    const known = new Set(covered.map(hex));
    const beyond = linked.filter(({ id }) => id === undefined || !known.has(hex(id)));
    const further = [...covered, identity.clusterId, ...beyond.flatMap(({ id }) => id ?? [])];
    const versions = await Promise.all(beyond.map((far) => versionOf(far, current, further)));
    const supported = versions.filter((version) => version >= VERSIONS.min);
    const lowest = Math.min(current, ...supported);
    // An older cluster decides, also beside one that is not known.
    return lowest < current || supported.length === versions.length ? lowest : UNKNOWN_VERSION;
  }
}

/** A lower version in its last answer may be that of a cluster which has been upgraded since, and is now asking. */
async function versionOf(
  far: FarCluster,
  own: number,
  covered: readonly Uint8Array[],
): Promise<number> {
  if (far.version >= own || !far.isUp || covered.length > COVERED_MAX) return far.version;
  try {
    return await far.askVersion(covered, PASS_ON_TIMEOUT_MS);
  } catch (thrown) {
    if (!(thrown instanceof FarFailure || thrown instanceof DecodeError)) throw thrown;
    return far.version;
  }
}
