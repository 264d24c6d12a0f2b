/**
 * What this node's replicas hold of a fenced bucket. They are scanned once for a change of kind, however long that
 * takes. Records that arrive meanwhile or afterwards, as hints and repairs do, are examined as they are stored.
 *
 * Invariant: once `scanned` has resolved, every record that the replicas hold has been examined.
 */
import type { Record } from "../../../causality/record.ts";
import { isLive } from "../../../causality/restore-plan.ts";
import { REPLICAS_MAX } from "../../../ring/layout.ts";
import { continuesTimeline } from "../../keys/strong/continues-timeline.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { hasReplica } from "../listing/local-content.ts";

export class Inspection {
  /** Rejects if a record may have been lost to corruption. */
  readonly scanned: Promise<unknown>;
  hasRecord = false;
  hasLiveRecord = false;
  readonly #node: LocalNode;
  /** By the n of a strong bucket that could continue all records so far. It is filled at the first record. */
  readonly #timelines = new Map<number, (record: Record) => boolean>();

  /** @param isWanted the scan ends early when it returns false */
  constructor(node: LocalNode, bucket: Bucket, isWanted: () => boolean) {
    this.#node = node;
    this.scanned = hasReplica(node, bucket, (record) => {
      this.examine(record);
      return this.hasLiveRecord || !isWanted();
    });
  }

  examine(record: Record): void {
    if (!this.hasRecord)
      for (let n = 1; n <= REPLICAS_MAX; n++)
        this.#timelines.set(n, continuesTimeline(this.#node, n));
    this.hasRecord = true;
    this.hasLiveRecord ||= isLive(record, this.#node.nowMs());
    for (const [n, continues] of this.#timelines) if (!continues(record)) this.#timelines.delete(n);
  }

  allowsStrong(n: number): boolean {
    return !this.hasRecord || this.#timelines.has(n);
  }
}
