/** Keeps the `ReplicaSet` of each partition for as long as the view lasts, so that a request need not compute it. */
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import type { ClusterView } from "./cluster-view.ts";
import { ReplicaSet } from "./replica-set.ts";
import type { ViewHolder } from "./view-holder.ts";

/** A power of two. A set that falls into a taken slot replaces the one there. */
const SLOTS = 4096;
/** A prime that separates the slots of different replication factors. */
const COPIES_STRIDE = 1031;

export class ReplicaSets {
  readonly #views: ViewHolder;
  readonly #peers: Peers;
  /** Emptied when it has `SLOTS` entries. */
  readonly #byReplicas = new Map<string, ReplicaSet>();
  #slots: (ReplicaSet | undefined)[] = [];
  #view: ClusterView | undefined;

  constructor(views: ViewHolder, peers: Peers) {
    this.#views = views;
    this.#peers = peers;
  }

  /** The set in the current view. */
  of(place: KeyPlace): ReplicaSet {
    const { view } = this.#views;
    if (view !== this.#view) this.#beginWith(view);
    const copies = view.copiesOf(place.bucket);
    const slot = (place.partition + copies * COPIES_STRIDE) & (SLOTS - 1);
    const kept = this.#slots[slot];
    if (kept?.partition === place.partition && kept.copies === copies) return kept;
    if (this.#byReplicas.size >= SLOTS) this.#byReplicas.clear();
    return (this.#slots[slot] = new ReplicaSet(view, this.#peers, place, this.#byReplicas));
  }

  #beginWith(view: ClusterView): void {
    this.#view = view;
    this.#slots = new Array(SLOTS);
    this.#byReplicas.clear();
  }
}
