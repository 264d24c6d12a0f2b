/**
 * The actor under which this node assigns versions as a fallback node, when all replicas of a key are down.
 *
 * A fallback node hands its writes off and then drops them, so it must not keep using the same actor: a later dot would
 * imply that the dropped ones are superseded. Its incarnations have the highest bit set, which the node's own
 * incarnations never reach, and it takes a new one whenever a hint has been removed since its last write. They come
 * from a leased range that is on disk before the first of them is used. If the lease is lost to damage or a restore,
 * they continue from the time in seconds, which no lease has reached.
 */
import { attempt, CorruptionError } from "../../../base/errors.ts";
import { type Actor, makeActor } from "../../../causality/actor.ts";
import { HLC_EPOCH_MS } from "../../../causality/hlc.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type Message, message, u64 } from "../../../base/encoding/message-table.ts";

type NodeParts = NodeWith<"identity" | "store" | "data" | "nowMs">;

export const LEASE = new OwnTable("fallback-incarnation", {
  afterDamage: "rewritten",
  afterRestore: "amended",
});
const LEASE_END: Message<number> = message(u64, 1);
const LEASED_AT_ONCE = 1024;
const FIRST = 0x80000000;
const LAST = 0xffffffff;

export class FallbackActor {
  private readonly node: NodeParts;
  /** Read at the start, so that the first lease does not block on a cold disk. `undefined` if it is damaged. */
  private readonly storedEnd: number | undefined;
  /** 0 before the first lease. */
  private next = 0;
  private leaseEnd = 0;
  private current: Actor | undefined;
  private removalsAtMint = -1;
  private renewal: Promise<void> | undefined;

  constructor(node: NodeParts) {
    this.node = node;
    this.storedEnd = attempt(
      CorruptionError,
      () => ownEntry(node.store, LEASE.start, LEASE_END) ?? FIRST,
    );
  }

  /** The number of hints that have been removed so far, for any reason. */
  private get removals(): number {
    const { removed, dropped, takenBack } = this.node.data.hints.counters;
    return removed + dropped + takenBack;
  }

  /** Settles when `take` can be called; `undefined` where it can be now. */
  prepare(): Promise<void> | undefined {
    if (this.next < this.leaseEnd) return undefined;
    this.renewal ??= this.renew().finally(() => (this.renewal = undefined));
    return this.renewal;
  }

  private async renew(): Promise<void> {
    // An earlier process may have used its whole lease.
    if (this.next === 0) this.next = this.lastLeaseEnd();
    const end = Math.min(this.next + LEASED_AT_ONCE, LAST);
    await this.node.store.apply(new WriteBatch().put(LEASE.start, LEASE_END.encode(end)));
    this.leaseEnd = end;
  }

  /** Takes a new lease, because the stored one is destroyed or may not be the last. Settles when it is on disk. */
  async leaseAnew(): Promise<void> {
    this.next = Math.max(this.next || this.lastLeaseEnd(), this.afterLoss());
    this.leaseEnd = 0;
    this.current = undefined;
    await this.renew();
  }

  private lastLeaseEnd(): number {
    return this.storedEnd ?? this.afterLoss();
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
