/** A watch as its feed sees it: a prefix, a queue and a position. `watch.ts` drains the queue. */
import type { HutchError } from "../../../base/errors.ts";
import type { WatchRequest } from "../../../quorum/operation.ts";
import type { Marker } from "./marker.ts";
import { PendingKeys } from "./pending-keys.ts";
import type { ChangedName, WatchedNodes } from "./watched-nodes.ts";

export class Watcher {
  readonly id: number;
  /** In hex. */
  readonly prefix: string;
  /** The start of a watch since a duration, to which earlier losses do not matter; otherwise 0. */
  readonly openedMs: number;
  readonly pending: PendingKeys;
  /** Every change that it covers has been delivered or is pending. */
  position: Marker;
  /** Of its latest joining. */
  ticket = 0;
  /** It wants no earlier changes, and its client does not know yet that it is open. */
  isFromNow: boolean;
  /** Set while it takes no new changes: the position of the feed when it left. */
  leftAt: Marker | undefined;
  /** It has dropped pending keys, and has not joined again yet. */
  isRewound = false;
  isCopying: boolean;
  /** The ticks of the feed since the client took a marker. */
  unmarkedTicks = 0;
  hasEnded = false;
  failure: HutchError | undefined;
  readonly #nodes: WatchedNodes;
  #wake: (() => void) | undefined;

  constructor(nodes: WatchedNodes, request: WatchRequest, since: Marker | undefined) {
    this.#nodes = nodes;
    this.id = ++nodes.lastWatchId;
    this.prefix = request.prefix.toHex();
    this.openedMs = request.isDuration === true ? nodes.nowMs : 0;
    this.pending = new PendingKeys(nodes, nodes.node.parameters.watchQueueKeys);
    this.position = since ?? nodes.markerOfNow;
    this.isFromNow = since === undefined;
    this.isCopying = request.since === "0";
  }

  /** Covers only what the client has received. */
  get marker(): Marker {
    return this.pending.oldest?.marker ?? this.position;
  }

  notify(name: ChangedName): void {
    if (this.#nodes.delivered.has(this.id, name.state)) return;
    this.pending.add(name, this.position);
    this.wake();
  }

  end(failure?: HutchError): void {
    this.hasEnded = true;
    this.failure ??= failure;
    this.wake();
  }

  wake(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  untilWoken(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}
