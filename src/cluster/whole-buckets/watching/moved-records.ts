/**
 * Tells the records that this node has received as a new replica in the last layout change, which its feed leaves out.
 *
 * Invariant: a record is left out only if it was written before the reader's position, most of its former replicas are
 * still replicas and up, and the reader was at most seconds behind, both when the change began and when it connected.
 * Those replicas get every write too, and report it. In any other case, and after a restart, the record is reported. A
 * watch that has not fetched their reports by the next change asks again.
 *
 * These conditions are needed because the next change may take the keys from the former replicas before a slow client
 * has asked them. They may also fail before they respond, and lose a key before the client resumes again.
 */
import type { Layout } from "../../../ring/layout.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { ownersIn } from "../../local/view/cluster-view.ts";
import type { FeedPosition } from "./changes-message.ts";
import type { SequenceClock } from "./sequence-clock.ts";

type NodeParts = NodeWith<"id" | "identity" | "config" | "store" | "events" | "buckets" | "view">;

/** A live reader's position lags by a poll and a marker, besides the drift of two clocks. */
const LAG_MS_MAX = 5000;

interface Move {
  readonly from: Layout;
  readonly to: Layout;
  readonly startMs: number;
  /** The last sequence number of the store before the change was complete. */
  endSequence: number;
}

export type IsMoved = (internalKey: Uint8Array, sequence: number, changedMs: number) => boolean;

export class MovedRecords {
  readonly #node: NodeParts;
  readonly #clock: SequenceClock;
  #move: Move | undefined;

  constructor(node: NodeParts, clock: SequenceClock) {
    this.#node = node;
    this.#clock = clock;
    node.events.layoutsChanged.on(() => this.#follow(clock.nowMs()));
  }

  /** Returns `undefined` if a reader at this position gets all records. */
  filterAt({ ms, generation }: FeedPosition): IsMoved | undefined {
    const move = this.#move;
    if (move === undefined) return undefined;
    const { config, identity } = this.#node;
    const isConnected = generation === identity.generation;
    const liveMs = isConnected ? move.startMs : this.#clock.nowMs();
    if (ms < liveMs - 2 * config.driftMaxMs - LAG_MS_MAX) return undefined;
    return (internalKey, sequence, changedMs) =>
      changedMs < ms && sequence <= move.endSequence && this.#isToldByOthers(move, internalKey);
  }

  #follow(nowMs: number): void {
    const { view, store } = this.#node;
    const { layouts, layout } = view;
    const move = this.#move;
    if (move?.to.version === layout.version) {
      if (!view.isChanging) move.endSequence = Math.min(move.endSequence, store.lastSequence);
    } else
      this.#move =
        layouts.length === 2
          ? { from: layouts[0]!, to: layout, startMs: nowMs, endSequence: Infinity }
          : undefined;
  }

  #isToldByOthers({ from, to }: Move, internalKey: Uint8Array): boolean {
    const { view, id } = this.#node;
    const { bucket, partition } = this.#node.buckets.locate(internalKey);
    const copies = view.copiesOf(bucket);
    const [former, next] = [ownersIn(from, partition, copies), ownersIn(to, partition, copies)];
    const staying = former.filter((owner) => next.includes(owner) && view.isServing(owner));
    return !former.includes(id) && 2 * staying.length > former.length;
  }
}
