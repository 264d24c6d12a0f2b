/**
 * The keys that a node which is up did not acknowledge in time. Storing hints would add load to an overloaded cluster,
 * so only the keys are kept, in memory, and the node later gets their current state. There are at most
 * `UNACKNOWLEDGED_KEYS_MAX` for all nodes together.
 */
import { hex } from "../../../base/bytes.ts";
import { SlotMap } from "../../../base/collections/slots.ts";
import type { NodeId } from "../../../gossip/member.ts";

/** Keys have up to 4 KiB, mostly far less: 40 MiB at the very worst, and a megabyte as a rule. */
export const UNACKNOWLEDGED_KEYS_MAX = 10_000;

export class UnacknowledgedKeys {
  /** By target, then by the key's text, in the order of their last note. */
  private readonly byTarget = new Map<NodeId, SlotMap<string, Uint8Array>>();
  private total = 0;

  targets(): NodeId[] {
    return [...this.byTarget.keys()];
  }

  countOf(target: NodeId): number {
    return this.byTarget.get(target)?.size ?? 0;
  }

  /** Returns false at the limit. */
  note(target: NodeId, internalKey: Uint8Array): boolean {
    const text = hex(internalKey);
    const keys = this.byTarget.get(target) ?? new SlotMap<string, Uint8Array>();
    if (keys.delete(text)) this.total--;
    if (this.total >= UNACKNOWLEDGED_KEYS_MAX) return false;
    this.byTarget.set(target, keys);
    // A new copy each time: `settle` sees whether the key was noted again.
    keys.set(text, internalKey.slice());
    this.total++;
    return true;
  }

  /** The `countMax` that have waited longest. */
  first(target: NodeId, countMax: number): Uint8Array[] {
    const keys = this.byTarget.get(target);
    return keys === undefined ? [] : [...keys.values().take(countMax)];
  }

  /**
   * Records that the target has a state from after the key was noted. `internalKey` must be the same object that
   * `first` returned.
   */
  settle(target: NodeId, internalKey: Uint8Array): void {
    const keys = this.byTarget.get(target);
    const text = hex(internalKey);
    if (keys?.get(text) !== internalKey) return;
    keys.delete(text);
    this.total--;
    if (keys.size === 0) this.byTarget.delete(target);
  }

  forget(target: NodeId): void {
    this.total -= this.countOf(target);
    this.byTarget.delete(target);
  }
}
