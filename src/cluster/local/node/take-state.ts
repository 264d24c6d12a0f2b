/** Merges a state from another node into the local replica of the key. */
import { readSent } from "../../../base/encoding/byte-reader.ts";
import { HutchError } from "../../../base/errors.ts";
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import { decodeAbridged } from "../../../causality/abridged-record.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { MergeMessage, PeerReply } from "../../peers/peer-messages.ts";
import type { MergeTally } from "../replica/merge-gate.ts";
import { notOwner } from "../replica/replica-rules.ts";
import { receiptKeyOf } from "../replica/rival-writes.ts";
import type { Store, WritePurpose } from "../../../storage/store.ts";
import type { Decision, SharedBatches } from "../replica/shared-batch.ts";
import type { LocalNode } from "./local-node.ts";
import { purposeOfMissed, purposeOfWrite } from "./disk-reserve.ts";

/** The maximum number of back-pressure waits of a write. Each wait is short, or ends with a flush. */
const ADMISSION_WAITS_MAX = 3;

/**
 * Tells the waiter the reply of a peer when the state is durable, or the reason why it was rejected.
 *
 * @param from the sender, which is this node itself when it delivers a hint to its own replica
 */
export function takeState(
  node: LocalNode,
  message: MergeMessage,
  from: NodeId,
  waiter: Waiter<PeerReply>,
  tally?: MergeTally,
): void {
  if (message.purpose === "write") node.work.foreground.operations++;
  node.work.deciding.add(new Merge(node, message, from, waiter, tally));
}

class Merge implements Decision {
  readonly #node: LocalNode;
  readonly #message: MergeMessage;
  readonly #from: NodeId;
  readonly #waiter: Waiter<PeerReply>;
  readonly #tally: MergeTally | undefined;
  readonly #pausesBefore: number;
  #hasWaited = false;
  holdsUnseen = false;

  constructor(
    node: LocalNode,
    message: MergeMessage,
    from: NodeId,
    waiter: Waiter<PeerReply>,
    tally: MergeTally | undefined,
  ) {
    this.#node = node;
    this.#message = message;
    this.#from = from;
    this.#pausesBefore = node.time.pauseCount;
    this.#waiter = waiter;
    this.#tally = tally;
  }

  decide(batches: SharedBatches): void {
    let durable: Promise<void> | undefined;
    try {
      const wait = this.#hasWaited ? undefined : this.#whenReady();
      if (wait !== undefined) return this.#resumeAfter(wait);
      durable = this.#merge(batches);
    } catch (thrown) {
      return this.#waiter.reject(thrown);
    }
    const { side } = this.#message;
    if (side !== undefined) this.#node.cluster.claims.settle(side.key, durable);
    if (this.holdsUnseen) this.#reportUnseen(durable);
    else if (durable === undefined) this.#waiter.resolve(this.#node.work.storedReply);
    else this.#node.work.storing.add(durable, this.#waiter);
  }

  #reportUnseen(durable: Promise<void> = Promise.resolve()): void {
    const reply = { ...this.#node.work.storedReply, holdsUnseen: true } as const;
    detour(durable, this.#waiter, () => this.#waiter.resolve(reply));
  }

  #whenReady(): Promise<void> | undefined {
    const { id, store } = this.#node;
    const { internalKey, isConditional, side } = this.#message;
    const fetching =
      isConditional && side !== undefined
        ? store.whenAllCached([internalKey, receiptKeyOf(side.key, id)])
        : store.whenCached(internalKey);
    return fetching?.then(() => this.#whenAdmitted()) ?? this.#whenAdmitted();
  }

  #whenAdmitted(): Promise<void> | undefined {
    const { internalKey, record, purpose } = this.#message;
    const purposeOf = purpose === "write" || purpose === "link" ? purposeOfWrite : purposeOfMissed;
    return admitted(this.#node.store, purposeOf(this.#node, internalKey, record));
  }

  #resumeAfter(wait: Promise<void>): void {
    this.#hasWaited = true;
    detour(wait, this.#waiter, () => this.#node.work.deciding.runNow(this));
  }

  /** A merge holds no epoch, so the bucket's properties and the key's replicas are looked up only now. */
  #merge(batches: SharedBatches): Promise<void> | undefined {
    const node = this.#node;
    const { internalKey, record, purpose, isConditional, side } = this.#message;
    // The state is as stale as the messages that are dropped with their links.
    if (node.time.pauseCount !== this.#pausesBefore)
      throw new HutchError(
        "unavailable",
        "Cannot merge the state: the node was paused since it arrived",
      );
    const place = node.buckets.locate(internalKey);
    if (!node.cluster.isOwner(place)) throw notOwner(node.view, place);
    const incoming = recordIn(record, decodeAbridged);
    const source = { node: this.#from, purpose, ownedSince: 0 };
    // A state from a linked cluster may be older than unrelated local tombstones, so the floor does not apply.
    const isVerified = purpose === "link";
    const options = {
      encoded: record,
      isConditional,
      side,
      isFromPeer: true,
      isVerified,
      source,
      tally: this.#tally,
      observer: purpose === "write" ? this : undefined,
    };
    return node.data.replica.merge(place, incoming, options, batches.before(place, record.length));
  }
}

/** The back-pressure of the local storage; `undefined` if there is none. Throws `overloaded` and `disk-full`. */
export function admitted(store: Store, purpose: WritePurpose): Promise<void> | undefined {
  const pause = store.admit(purpose);
  return pause === undefined ? undefined : untilAdmitted(store, purpose, pause);
}

async function untilAdmitted(
  store: Store,
  purpose: WritePurpose,
  firstPause: Promise<void>,
): Promise<void> {
  let pause: Promise<void> | undefined = firstPause;
  for (let waits = 0; waits < ADMISSION_WAITS_MAX && pause !== undefined; waits++) {
    await pause;
    pause = store.admit(purpose);
  }
}

/** Throws `bad-request` for a malformed state. */
export function recordIn(record: Uint8Array, decode: typeof decodeRecord = decodeRecord): Record {
  return readSent(() => decode(record), "Cannot read the state: ");
}
