/** The cluster as this node knows it: the ring, the replicas of each key, and the condition of the members. */
import { type NodeId, generationOf } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Store } from "../../../storage/store.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import { StandAside } from "../../peers/health/stand-aside.ts";
import type { Buckets, KeyPlace } from "../buckets/bucket-properties.ts";
import { Claims } from "../replica/claims.ts";
import { BucketCopies } from "../view/bucket-copies.ts";
import { Downtimes } from "./downtimes.ts";
import { PeerHealth } from "../view/peer-health.ts";
import { Relay } from "../view/relay.ts";
import { ReplicaSets } from "../view/replica-sets.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import { LeftOver } from "./left-over.ts";
import type { NodeConfig, NodeDirectory } from "./node-config.ts";
import type { NodeEvents } from "./node-events.ts";
import { Steadiness } from "./steadiness.ts";

interface Parts {
  readonly id: NodeId;
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly store: Store;
  readonly peers: Peers;
  readonly events: NodeEvents;
  readonly buckets: Buckets;
  readonly ports: { readonly directory: NodeDirectory };
}

export class KnownCluster {
  readonly views: ViewHolder;
  readonly copies: BucketCopies;
  readonly replicaSets: ReplicaSets;
  readonly leftOver = new LeftOver();
  /** The partitions with a state that a read could not write back to the new replicas. The handover has to bring it. */
  readonly owedPartitions = new Set<number>();
  readonly aside: StandAside;
  /** Sends the requests that need one certain node. */
  readonly relay: Relay;
  readonly health: PeerHealth;
  readonly downtimes: Downtimes;
  readonly steadiness: Steadiness;
  readonly claims: Claims;
  readonly #id: NodeId;

  constructor(parts: Parts, views: ViewHolder) {
    const { id, clock, peers, events, buckets, ports } = parts;
    this.#id = id;
    this.views = views;
    this.copies = new BucketCopies(buckets, views);
    this.replicaSets = new ReplicaSets(views, peers);
    this.aside = new StandAside(clock, (node) =>
      generationOf(views.view.members.get(node)?.record.incarnation ?? 0),
    );
    this.relay = new Relay(clock, peers, this);
    this.health = new PeerHealth(views, peers, this.aside, this.relay);
    this.downtimes = new Downtimes(parts, views);
    this.steadiness = new Steadiness(clock);
    this.claims = new Claims(clock);
    if (ports.directory.previousGeneration > 0) this.claims.restore(ports.directory.savedClaims());
    this.claims.missed.noteAbsences(views.view.state.absences);
    events.layoutsLearned.on(({ absences }) => this.claims.missed.noteAbsences(absences));
  }

  /** The replicas of a partition, in any bucket, whose claims this node may have forgotten. */
  presumedClaimants(partition: number): NodeId[] {
    const { missed } = this.claims;
    if (missed.isEmpty || partition >= this.views.view.layout.q) return [];
    const replicas = this.copies.all().flatMap((n) => this.views.view.holders(partition, n));
    return [...new Set(replicas)].filter((node) => node !== this.#id && missed.includes(node));
  }

  /** True if this node is a replica of the key in any active layout, and may store the key now. */
  isOwner(place: KeyPlace): boolean {
    if (!this.replicaSets.of(place).hasSelf) return false;
    if (this.views.view.isChanging && this.#wouldLose(place)) return false;
    return this.leftOver.mayStore(place.partition, place.bucket.name);
  }

  /**
   * A new replica empties its partitions before it acknowledges their layout, and relies on the old replicas to hand
   * over what it has stored until then. One that was removed never does.
   */
  #wouldLose(place: KeyPlace): boolean {
    const { view } = this.views;
    const { trackers, removed } = view.state;
    return (
      view.holdersOf(place).some((id) => removed.has(id)) &&
      view.isForeignUpTo(trackers.of(this.#id).ack, place.partition, view.copiesOf(place.bucket))
    );
  }
}
