/** A version from a leader on its way through the stage "decide" of a replica, until it is on disk. */
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { purposeOfVersion } from "../../local/node/disk-reserve.ts";
import type { Decision, SharedBatches } from "../../local/replica/shared-batch.ts";
import type { StrongCopy } from "./strong-copy.ts";
import { type ReplicaReply, YES } from "./strong-messages.ts";

export class Acceptance implements Decision, Waiter<unknown> {
  readonly #copies: StrongCopy;
  readonly #place: KeyPlace;
  readonly #record: Uint8Array;
  readonly #from: NodeId;
  readonly #waiter: Waiter<ReplicaReply>;
  #hasWaited = false;
  #word: ReplicaReply = YES;

  constructor(
    copies: StrongCopy,
    place: KeyPlace,
    record: Uint8Array,
    from: NodeId,
    waiter: Waiter<ReplicaReply>,
  ) {
    this.#copies = copies;
    this.#place = place;
    this.#record = record;
    this.#from = from;
    this.#waiter = waiter;
  }

  decide(batches: SharedBatches): void {
    try {
      // There must be no `await` between checking the promise and storing, so all waits come first.
      const wait = this.#hasWaited ? undefined : this.#whenReady();
      if (wait !== undefined) return this.#resumeAfter(wait);
      const { word, durable } = this.#copies.accept(this.#place, this.#record, this.#from, batches);
      this.#word = word;
      if (durable === undefined) this.resolve();
      else this.#copies.node.work.storing.add(durable, this);
    } catch (thrown) {
      this.reject(thrown);
    }
  }

  #whenReady(): Promise<void> | undefined {
    const fetching = this.#copies.whenCached(this.#place);
    return fetching?.then(() => this.#whenPrepared()) ?? this.#whenPrepared();
  }

  #whenPrepared(): Promise<void> | undefined {
    const copies = this.#copies;
    return copies.whenPrepared(
      purposeOfVersion(copies.node, this.#place.internalKey, this.#record),
    );
  }

  #resumeAfter(wait: Promise<void>): void {
    this.#hasWaited = true;
    detour(wait, this, () => this.#copies.node.work.deciding.runNow(this));
  }

  resolve(): void {
    this.#waiter.resolve(this.#word);
  }

  reject(thrown: unknown): void {
    this.#waiter.reject(thrown);
  }
}
