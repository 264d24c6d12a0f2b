/**
 * Carries out the verdicts of `suspects.ts` on rejected values: it puts them into the quarantine, withdraws them from
 * the local replica, or discards them.
 *
 * Invariant: a value leaves the replica in the batch that quarantines it, unless it may be discarded.
 *
 * A rejected value takes its causal context with it unless a sibling stays, because the context alone would destroy the
 * values that it has replaced.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Record } from "../../../causality/record.ts";
import { merge, valueCount } from "../../../causality/siblings.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { StateSource } from "../../local/replica/merge-gate.ts";
import type { SuspectStore } from "./suspect-store.ts";

type NodeParts = NodeWith<"id" | "logger" | "store" | "data" | "events" | "nowMs">;

type Counters = { resurrections: number; withdrawn: number; discarded: number };

export class SuspectKeeper {
  private readonly node: NodeParts;
  private readonly quarantine: SuspectStore;
  private readonly counters: Counters;

  constructor(node: NodeParts, quarantine: SuspectStore, counters: Counters) {
    this.node = node;
    this.quarantine = quarantine;
    this.counters = counters;
  }

  async keep(
    place: KeyPlace,
    record: Record,
    source: StateSource | undefined,
  ): Promise<"quarantined" | "refused" | "no-room"> {
    const { store, id } = this.node;
    const isFromRebuilding =
      source?.purpose === "exchange" && source.ownedSince === 0 && source.node !== id;
    if (isFromRebuilding) return "refused";
    const batch = new WriteBatch();
    if (!this.addTo(batch, place, record, source?.node ?? id)) return "no-room";
    await store.apply(batch);
    return "quarantined";
  }

  private addTo(
    batch: WriteBatch,
    { partition, internalKey }: KeyPlace,
    record: Record,
    broughtBy: NodeId,
  ): boolean {
    const entry = { internalKey, sinceMs: this.node.nowMs(), broughtBy, record };
    const isAdded = this.quarantine.addTo(batch, entry);
    this.counters.resurrections++;
    const event = isAdded ? "suspect_quarantined" : "suspects_full";
    this.node.logger.warn(event, { partition, broughtBy });
    return isAdded;
  }

  /** Call it in the turn in which `leaving` was read. */
  withdraw(place: KeyPlace, leaving: Record, mayDiscard: boolean): Promise<void> {
    const { store, id } = this.node;
    const { replica, state } = this.node.data;
    const { writer } = replica;
    assert(!mayDiscard || state.phase === "rebuilding", "an intact replica discards no value");
    const { value } = store.get(place.internalKey)!; // `leaving` is part of it
    const [rest, context] = withoutBareContext(
      decodeStored(value).filter(({ actor }) => !leaving.some((entry) => entry.actor === actor)),
    );
    const batch = new WriteBatch();
    const isSetAside =
      (mayDiscard && this.discards()) || this.addTo(batch, place, merge(leaving, context), id);
    if (!isSetAside) return Promise.reject(quarantineFull());
    if (rest.length === 0) writer.drop(batch, place, value);
    else writer.put(batch, place, value, encodeState(rest));
    this.counters.withdrawn++;
    this.node.events.valueWithdrawn.tell();
    return writer.apply(batch, [place]);
  }

  /** Returns true, and counts the record, if the quarantine should not take a refuted record of this node. */
  discards(): boolean {
    if (!this.quarantine.isHalfFull) return false;
    const isFirst = this.counters.discarded++ === 0;
    if (isFirst) this.node.logger.warn("suspects_discarded", this.quarantine.held);
    return true;
  }
}

/**
 * Splits what remains of a state without its rejected values into the part that counts and the part that goes with
 * them. A context without any value must go, or it would destroy the values that the rejected ones have replaced.
 */
export function withoutBareContext(remaining: Record): readonly [kept: Record, context: Record] {
  return valueCount(remaining) > 0 ? [remaining, []] : [[], remaining];
}

export function quarantineFull(): HutchError {
  return new HutchError(
    "unavailable",
    "Cannot set aside a state that may have been deleted: the quarantine is full; review " +
      "GET /v1/admin/suspects",
  );
}
