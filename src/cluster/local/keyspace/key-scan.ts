/**
 * The keys of a bucket in byte order, from the local store (`bucket-scan.ts`) or from several nodes
 * (`cluster-scan.ts`). Deleted and expired keys are included, and the caller filters them.
 */
import type { HutchError } from "../../../base/errors.ts";

/** Keys k with lower <= k < upper; an `undefined` upper is no bound. */
export interface KeyRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array | undefined;
}

export interface KeyScan extends Disposable {
  /** Must be awaited before the first access and after every move. Returns `undefined` if the entry is ready. */
  settle(): Promise<void> | undefined;
  /** On a key, as opposed to past the last one. */
  readonly isValid: boolean;
  /** The caller may keep it. Requires `isValid`. */
  readonly key: Uint8Array;
  /** The encoded record, as a view until the next move. A scan for a page gives less (`live-scan.ts`). */
  readonly value: Uint8Array;
  /** The state of the key may be on fewer replicas than a quorum. Absent for the local store. */
  readonly isUnconfirmed?: boolean;
  /** For the local store: the key may be returned once this sequence number is durable. 0 if it already is. */
  readonly sequence: number;
  /** See `Snapshot.whenDurable`. */
  whenDurable(sequence: number): Promise<void> | undefined;
  /** The error that explains why keys up to this position may be missing, or `undefined`. */
  readonly gap: HutchError | undefined;
  /** The dead keys that the scan has passed over by itself. */
  readonly skippedCount: number;
  /** The partitions in which it has sought its first key. */
  readonly soughtCount: number;
  next(): void;
  /** Moves past every key that starts with `group`. The current key must start with it. */
  skip(group: Uint8Array): void;
}
