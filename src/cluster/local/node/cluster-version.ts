/**
 * The cluster version: the protocol version whose messages, options and formats the cluster uses. A node reads those of
 * its own release from its start, and writes them only when the version has risen, at the end of a rolling upgrade.
 * Apart from the handshake, nothing else compares the versions of peers.
 *
 * Invariants:
 * - A node raises the version only when it has seen every member support it, or has met a node that has.
 * - It records that on disk first, and the version never falls. From then on the node refuses links of the previous
 *   release, and that release refuses its data directory.
 * - A gate names the version that adds its feature, so a later release does not switch that feature off.
 *
 * A new cluster begins at the highest version that all founding members support (`formation.ts`), and a single node
 * raises it at its start. The nodes raise it at different moments, so one that has not may receive the new
 * forms already.
 */
import { assert } from "../../../base/assert.ts";
import { type NodeId, announcedIn } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import type { VERSIONS } from "../../peers/peer-protocol.ts";
import type { Bucket } from "../buckets/bucket-properties.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { NodeDirectory } from "./node-config.ts";
import type { NodeEvents } from "./node-events.ts";
import type { NodeParameters } from "./node-parameters.ts";

const WATCH_EVERY_MS = 2000;
/** Operators know a version by the release that has introduced it. */
export const RELEASES: Readonly<Record<number, string>> = { 18: "0.14.0", 19: "0.15.0" };

export function releaseOf(version: number): string {
  const release = RELEASES[version];
  assert(release !== undefined, "each version of VERSIONS has its release");
  return release;
}

/** A version that a supported peer may lack. When `VERSIONS.min` reaches it, the type checker finds its gates. */
export type GatedVersion = Exclude<typeof VERSIONS.max, typeof VERSIONS.min>;

interface NodeParts {
  readonly ports: { readonly directory: NodeDirectory };
  readonly parameters: NodeParameters;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly events: NodeEvents;
  readonly view: ClusterView;
}

/** The other clusters that hold a bucket (`links/links.ts`). */
export interface LinkedVersions {
  /** True if each has said that it has reached the version, and so have the clusters beyond it. */
  haveReached(version: number, bucket: Bucket): boolean;
}

export class ClusterVersion {
  /** `undefined` on a node without links to other clusters. */
  linked: LinkedVersions | undefined = undefined;
  readonly #node: NodeParts;

  constructor(node: NodeParts) {
    this.#node = node;
    node.events.viewChanged.on(() => this.#raiseIfPossible());
    this.#watch();
  }

  get current(): number {
    return this.#node.ports.directory.identity.peerVersionMin;
  }

  /**
   * The gate of a feature: whether this node may send the messages that `version` adds, and store its formats.
   *
   * @param bucket if the feature changes records, which also reach the linked clusters of their bucket
   */
  hasReached(version: GatedVersion, bucket?: Bucket): boolean {
    if (this.current < version) return false;
    if (bucket === undefined || bucket.properties.links.length === 0) return true;
    return this.linked?.haveReached(version, bucket) === true;
  }

  /** The version to which the cluster rises when all members run this release. */
  get target(): number {
    return this.#node.parameters.announcedVersion;
  }

  /** The members that keep the version from rising, as far as this node knows. */
  get heldBackBy(): readonly NodeId[] {
    return this.#hasRisen ? [] : this.#node.view.others.filter((id) => !this.#isUpgraded(id));
  }

  get #hasRisen(): boolean {
    return this.current >= this.target;
  }

  /** Repeats until the version has risen, because a handshake and a disk that recovers change no view. */
  #watch(): void {
    this.#raiseIfPossible();
    if (!this.#hasRisen) this.#node.clock.after(WATCH_EVERY_MS, () => this.#watch());
  }

  #raiseIfPossible(): void {
    if (this.#hasRisen || !this.#mayRise()) return;
    const { ports, logger, events } = this.#node;
    ports.directory.refusePeersBefore(this.target);
    if (!this.#hasRisen) return;
    logger.info("cluster_version_raised", { version: releaseOf(this.target) });
    events.versionRaised.tell();
  }

  #mayRise(): boolean {
    const { peers, view } = this.#node;
    const hasRisen = (member: NodeId): boolean =>
      (peers.versionsOf(member)?.min ?? 0) >= this.target;
    return view.others.every((member) => this.#isUpgraded(member)) || view.others.some(hasRisen);
  }

  /** The version of a member that has been down since all others started is not known. */
  #isUpgraded(member: NodeId): boolean {
    const record = this.#node.view.members.get(member)?.record;
    return ((record && announcedIn(record)) ?? 0) >= this.target;
  }
}
