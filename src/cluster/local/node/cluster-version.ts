/**
 * The cluster version: the protocol version whose messages, options and formats the cluster uses. A node reads those of
 * its own release from its start, and writes them only when the version has risen, at the end of a rolling upgrade.
 * Apart from the handshake, nothing else compares the versions of peers.
 *
 * Invariants:
 * - A node raises the version only when it has seen every member on the newest one, or has met a node that has.
 * - It records that on disk first, and the version never falls. From then on the node refuses links of the previous
 *   release, and that release refuses its data directory.
 *
 * A new cluster begins at the newest version unless a founding member is older (`formation.ts`), and a single node
 * raises it at its start. The nodes raise it at different moments, so one that has not may receive the new
 * forms already.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import { type NodeId, announcedIn } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import { VERSIONS } from "../../peers/peer-protocol.ts";
import type { Bucket } from "../buckets/bucket-properties.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { NodeDirectory } from "./node-config.ts";
import type { NodeEvents } from "./node-events.ts";
import type { NodeParameters } from "./node-parameters.ts";

const WATCH_EVERY_MS = 2000;
/** Operators know a version by the release that has introduced it. */
const RELEASES: Readonly<Record<number, string>> = { 17: "0.13.0", 18: "0.14.0" };

export function releaseOf(version: number): string {
  const release = RELEASES[version];
  assert(release !== undefined, "each version of VERSIONS has its release");
  return release;
}

/** For the store, which opens before the node has its parts. */
export function isNewestIn({ peerVersionMin }: NodeDirectory["identity"]): boolean {
  return peerVersionMin >= VERSIONS.max;
}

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
  /** True if each has said that it uses the newest version, and so do the clusters beyond it. */
  areNewest(bucket: Bucket): boolean;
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
    return Math.max(VERSIONS.min, this.#node.ports.directory.identity.peerVersionMin);
  }

  /** Whether this node may send the messages of its release, and store its formats. */
  get isNewest(): boolean {
    return isNewestIn(this.#node.ports.directory.identity);
  }

  /** The same for the records of a bucket, which also reach its linked clusters. */
  isNewestFor(bucket: Bucket): boolean {
    if (!this.isNewest) return false;
    return bucket.properties.links.length === 0 || this.linked?.areNewest(bucket) === true;
  }

  /**
   * @param what the requested action, for the message: "make the bucket strong"
   * @param bucket if the action stores records that linked clusters have to read
   * @throws HutchError `not-implemented`
   */
  expectNewest(what: string, bucket?: Bucket): void {
    if (bucket === undefined ? this.isNewest : this.isNewestFor(bucket)) return;
    const remedy = this.isNewest
      ? "upgrade all clusters that are linked to the bucket, and let them reach each other"
      : "upgrade or remove the members that `hutch status` names";
    throw new HutchError(
      "not-implemented",
      `Cannot ${what} until the upgrade has finished; ${remedy}`,
    );
  }

  /** The members that keep the version from rising, as far as this node knows. */
  get heldBackBy(): readonly NodeId[] {
    return this.isNewest ? [] : this.#node.view.others.filter((id) => !this.#isUpgraded(id));
  }

  /** Repeats until the version has risen, because a handshake and a disk that recovers change no view. */
  #watch(): void {
    this.#raiseIfPossible();
    if (!this.isNewest) this.#node.clock.after(WATCH_EVERY_MS, () => this.#watch());
  }

  #raiseIfPossible(): void {
    if (this.isNewest || !this.#mayRise()) return;
    const { ports, logger, events } = this.#node;
    ports.directory.refusePeersBefore(VERSIONS.max);
    if (!this.isNewest) return;
    logger.info("cluster_version_raised", { version: releaseOf(VERSIONS.max) });
    events.versionRaised.tell();
  }

  #mayRise(): boolean {
    const { parameters, peers, view } = this.#node;
    if (parameters.announcedVersion < VERSIONS.max) return false;
    const hasRisen = (member: NodeId): boolean =>
      (peers.versionsOf(member)?.min ?? 0) >= VERSIONS.max;
    return view.others.every((member) => this.#isUpgraded(member)) || view.others.some(hasRisen);
  }

  /** The version of a member that has been down since all others started is not known. */
  #isUpgraded(member: NodeId): boolean {
    const record = this.#node.view.members.get(member)?.record;
    return ((record && announcedIn(record)) ?? 0) >= VERSIONS.max;
  }
}
