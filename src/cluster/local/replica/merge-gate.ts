/** The options of a merge, and the gate that checks a state which could resurrect a deleted key (provenance). */
import type { Record } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { SideEntry } from "../../peers/peer-messages.ts";

export interface MergeOptions {
  /** The state comes from another node, so it must not contain a dot of this node that has not been assigned yet. */
  readonly isFromPeer?: boolean;
  /** The encoding of the incoming record, if it is available. */
  readonly encoded?: Uint8Array;
  /** Refuse, and write nothing, if the local state has a rival of the write (`rival-writes.ts`). */
  readonly isConditional?: boolean;
  readonly side?: SideEntry | undefined;
  /** The other replicas have verified the state. */
  readonly isVerified?: boolean;
  /** The origin of the state, which matters if it is suspect. */
  readonly source?: StateSource;
  /** The merge heals the key, so a corrupt local record counts as absent. */
  readonly isHealing?: boolean;
  /** Counts the effects of this merge, including parts of it that are applied later. */
  readonly tally?: MergeTally | undefined;
  /** Is told if the local state has an earlier value that the incoming one has not seen. */
  readonly observer?: { holdsUnseen: boolean } | undefined;
}

export interface MergeTally {
  /** Concurrent values that a last-write-wins bucket has dropped. */
  conflictDropped: number;
}

/** The origin of a state. */
export interface StateSource {
  readonly node: NodeId;
  readonly purpose: "write" | "repair" | "handoff" | "exchange" | "link";
  /**
   * The state is the sender's own, and the sender has held the partition without data loss since this time. 0 if it
   * makes no such claim.
   */
  readonly ownedSince: number;
}

/** Knows where an absent key may be a garbage-collected tombstone (`suspects.ts`). */
export interface MergeGate {
  /** Could `incoming` resurrect a deleted value, given the local state `before`? */
  isSuspect(partition: number, before: Record, incoming: Record): boolean;
  /**
   * Merges the parts of a suspect state that the other replicas confirm. Rejects with `suspect-state` or `unavailable`.
   */
  consider(place: KeyPlace, incoming: Record, options: MergeOptions): Promise<void>;
}
