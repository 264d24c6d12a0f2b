/**
 * Read repair: updates stale replicas to the state that a read has merged. It runs at once if the response waits for
 * it. Otherwise it runs in the background under a budget, because the next read or anti-entropy makes up for a skipped
 * repair. A fallback node stores the state as a hint for the replica that is down.
 */
import { HutchError, messageOf } from "../../../base/errors.ts";
import { decodeRecord } from "../../../causality/record.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { timeoutForBytes } from "../../peers/transfer-time.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { PeerError, type PeerRequest } from "../../peers/peer-messages.ts";
import type { ActingReplica } from "../../local/view/replica-set.ts";
import { Budget } from "../../peers/pacing/budget.ts";
import { purposeOfMissed } from "../../local/node/disk-reserve.ts";

/** The limits for background repairs: per second, and concurrently. */
const REPAIRS_PER_SECOND = 1000;
const REPAIRS_AT_ONCE_MAX = 256;

export class ReadRepair {
  readonly counters = { blocking: 0, background: 0, skipped: 0 };
  private readonly node: LocalNode;
  private readonly budget = new Budget(REPAIRS_PER_SECOND);
  private earnedMs: number;
  private inFlight = 0;

  constructor(node: LocalNode) {
    this.node = node;
    this.earnedMs = node.clock.monoMs();
  }

  /**
   * True when `replica` has at least `value` on disk. Never rejects.
   *
   * @param ifNotOwner the result if the node responds that it is no replica of the key
   */
  repair(
    place: KeyPlace,
    replica: ActingReplica,
    value: Uint8Array,
    ifNotOwner = false,
  ): Promise<boolean> {
    this.counters.blocking++;
    return this.bring(place, replica, value, ifNotOwner);
  }

  repairLater(place: KeyPlace, replica: ActingReplica, value: Uint8Array): void {
    const nowMs = this.node.clock.monoMs();
    this.budget.earn(((nowMs - this.earnedMs) * REPAIRS_PER_SECOND) / 1000);
    this.earnedMs = nowMs;
    if (this.inFlight >= REPAIRS_AT_ONCE_MAX || !this.budget.take()) {
      this.counters.skipped++;
      return;
    }
    this.counters.background++;
    this.inFlight++;
    void this.bring(place, replica, value, false).then(() => this.inFlight--);
  }

  private async bring(
    place: KeyPlace,
    replica: ActingReplica,
    value: Uint8Array,
    ifNotOwner: boolean,
  ): Promise<boolean> {
    try {
      return replica.node === this.node.id
        ? await this.bringHere(place, replica, value, ifNotOwner)
        : await this.bringThere(place, replica, value, ifNotOwner);
    } catch (thrown) {
      // The replica is unreachable or cannot store the state now. A later read or anti-entropy repairs it.
      if (thrown instanceof PeerError) return false;
      if (!(thrown instanceof HutchError))
        this.node.logger.error("read_repair_failed", {
          reason: messageOf(thrown),
        });
      return false;
    }
  }

  private async bringHere(
    place: KeyPlace,
    { owner }: ActingReplica,
    value: Uint8Array,
    ifNotOwner: boolean,
  ): Promise<boolean> {
    const { id } = this.node;
    const { replica, hints } = this.node.data;
    const options = { encoded: value, isFromPeer: true };
    const fetching = owner === id ? this.node.store.whenCached(place.internalKey) : undefined;
    if (fetching !== undefined) await fetching;
    this.node.store.expectRoomFor(purposeOfMissed(this.node, place.internalKey, value));
    if (owner !== id) await hints.add(owner, place.internalKey, value, undefined);
    // The read may have begun under an older layout, and this node may have dropped the partition since.
    else if (!this.node.cluster.isOwner(place)) return ifNotOwner;
    else await replica.merge(place, decodeRecord(value), options);
    return true;
  }

  private async bringThere(
    { internalKey }: KeyPlace,
    { node, owner }: ActingReplica,
    record: Uint8Array,
    ifNotOwner: boolean,
  ): Promise<boolean> {
    const { cluster, config, view } = this.node;
    const side = undefined;
    const message: PeerRequest =
      node === owner
        ? { kind: "merge", internalKey, record, purpose: "repair", isConditional: false, side }
        : {
            kind: "hint",
            target: owner,
            targetIncarnation: view.incarnationOf(owner),
            internalKey,
            record,
            side,
          };
    const timeoutMs = timeoutForBytes(config.replicaTimeoutMs, record.length);
    const reply = await cluster.relay.call(node, message, timeoutMs, "repair");
    if (reply.kind === "failed" && reply.code === "not-owner") return ifNotOwner;
    return reply.kind === "stored";
  }
}
