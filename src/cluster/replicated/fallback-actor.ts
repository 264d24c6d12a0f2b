/**
 * The actor under which this node mints for owners that are all down.
 *
 * What a fallback has minted it hands over and forgets, so it must not go on under the same name: a later dot would
 * claim that the forgotten ones are superseded. Its incarnations have the highest bit set, which no incarnation of the
 * node itself reaches, and a new one is taken whenever a hint has gone since the last mint. They come from a lease that
 * is on disk before the first of them is used. Where the lease is lost with a damaged table they go on from the time in
 * seconds, which no lease has reached.
 */
import { attempt, CorruptionError } from "../../base/errors.ts";
import { type Actor, makeActor } from "../../causality/actor.ts";
import { HLC_EPOCH_MS } from "../../causality/hlc.ts";
import { WriteBatch } from "../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { ownEntry } from "../keyspace/replica-store.ts";
import type { LocalNode } from "../node/local-node.ts";
import { type Message, message, u64 } from "../../base/message-table.ts";

export const LEASE = new OwnTable("fallback-incarnation");
const LEASE_END: Message<number> = message(u64, 1);
const LEASED_AT_ONCE = 1024;
const FIRST = 0x80000000;
const LAST = 0xffffffff;

export class FallbackActor {
  private readonly node: LocalNode;
  /** 0 before the first lease. */
  private next = 0;
  private leaseEnd = 0;
  private current: Actor | undefined;
  private removalsAtMint = -1;
  private renewal: Promise<void> | undefined;

  constructor(node: LocalNode) {
    this.node = node;
  }

  /** Hints that have gone so far. */
  private get removals(): number {
    const { removed, dropped, takenBack } = this.node.hints.counters;
    return removed + dropped + takenBack;
  }

  /** Settles when `take` can be called; `undefined` where it can be now. */
  prepare(): Promise<void> | undefined {
    if (this.next < this.leaseEnd) return undefined;
    this.renewal ??= this.renew().finally(() => (this.renewal = undefined));
    return this.renewal;
  }

  private async renew(): Promise<void> {
    // What an earlier process leased it may have used.
    if (this.next === 0) this.next = this.lastLeaseEnd();
    const end = Math.min(this.next + LEASED_AT_ONCE, LAST);
    await this.node.store.apply(new WriteBatch().put(LEASE.start, LEASE_END.encode(end)));
    this.leaseEnd = end;
  }

  /** Damage has taken the lease: names go on from where they are, under a new one. Settles when that is on disk. */
  async leaseAnew(): Promise<void> {
    if (this.next === 0) this.next = this.afterLoss();
    this.leaseEnd = 0;
    await this.prepare();
  }

  private lastLeaseEnd(): number {
    const { store } = this.node;
    const end = attempt(CorruptionError, () => ownEntry(store, LEASE.start, LEASE_END) ?? FIRST);
    return end ?? this.afterLoss();
  }

  /** No lease has reached as far as the time in seconds. */
  private afterLoss(): number {
    return FIRST + Math.floor((this.node.nowMs() - HLC_EPOCH_MS) / 1000);
  }

  /** Requires `prepare`. */
  take(): Actor {
    const { removals } = this;
    if (this.current === undefined || removals !== this.removalsAtMint) {
      this.current = makeActor(this.node.identity.nodeId, this.next++);
      this.removalsAtMint = removals;
    }
    return this.current;
  }
}
