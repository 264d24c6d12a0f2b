/**
 * Many states from one node, merged as `replica.merge` would merge each, in a few batches instead of as many: read,
 * join and put, all records of a slice without an `await` in between, then one `apply`. Nothing is overwritten unread.
 *
 *   a record that cannot be merged     does not stop the others; told as unsettled
 *   a suspect                          merged by itself after the others, which asks the other owners about it; told
 *                                      where it is refused
 *
 * Between slices the store is asked for admission and the pace for time.
 */
import { DecodeError } from "../../base/byte-reader.ts";
import { CorruptionError, HutchError } from "../../base/errors.ts";
import { decodeRecord } from "../../causality/record.ts";
import type { NodeId } from "../../gossip/member.ts";
import { WriteBatch } from "../../storage/store.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { LocalNode } from "../node/local-node.ts";
import { admitted } from "../node/take-state.ts";
import { holdsTree } from "./held-trees.ts";
import { isSuspectState, notOwner } from "../replica/replica-rules.ts";
import type { StateSource } from "../replica/merge-gate.ts";
import type { Suspects } from "../tombstones/suspects.ts";
import type { ScannedEntry } from "../peers/peer-messages.ts";
import { forEachConcurrently } from "../pacing/for-each-concurrently.ts";

/** Records and bytes that are merged in one turn of the event loop: about a millisecond. */
const SLICE_RECORDS_MAX = 128;
const SLICE_BYTES_MAX = 256 * 1024;
/** About which the other owners are asked at the same time. */
const SUSPECTS_MAX = 16;

export interface MergeManyOptions {
  readonly from: NodeId;
  /** Since when `from` has held the partition without a gap, an HLC. */
  readonly ownedSince: number;
  /** On the clock's `monoMs`; what is not merged by then is unsettled. */
  readonly deadlineMs: number;
  readonly isVerified?: boolean;
  readonly isHealing?: boolean;
  /** Records of keys that are absent here are offered to `table`, and are not durable when the merge ends. */
  readonly shipping?: { readonly table: RecordTaker; readonly suspects: Suspects } | undefined;
}

export interface RecordTaker {
  /** False where the record has to go into a batch. `record` is valid during the call. */
  take(place: KeyPlace, record: Uint8Array): boolean;
}

export interface ManyMerged {
  /** Records that changed something here. */
  readonly changed: number;
  /** Positions of those that are not here now, ascending. */
  readonly unsettled: readonly number[];
  /** Those of them that may undo a deletion, as far as the other owners know. */
  readonly suspects: readonly number[];
}

export class ManyMerge {
  private readonly node: LocalNode;
  private readonly entries: readonly ScannedEntry[];
  private readonly options: MergeManyOptions;
  private readonly source: StateSource;
  private readonly durables: Promise<void>[] = [];
  private readonly unsettled: number[] = [];
  private readonly suspects: number[] = [];
  private readonly refused: number[] = [];
  private changed = 0;

  constructor(node: LocalNode, entries: readonly ScannedEntry[], options: MergeManyOptions) {
    this.node = node;
    this.entries = entries;
    this.options = options;
    this.source = { node: options.from, purpose: "exchange", ownedSince: options.ownedSince };
  }

  /** Settles when all that was merged is durable. Throws where the store takes nothing at all. */
  async run(): Promise<ManyMerged> {
    const { clock, pace, store } = this.node;
    let next = 0;
    while (next < this.entries.length && !this.isLate) {
      const end = this.sliceEnd(next);
      const fetching = store.whenAllCached(this.entries.slice(next, end).map(({ key }) => key));
      if (fetching !== undefined) await fetching;
      if (this.isLate) break;
      await admitted(store);
      const startMs = clock.monoMs();
      this.mergeSlice(next, end);
      next = end;
      await pace.rest(clock.monoMs() - startMs, 0);
    }
    for (; next < this.entries.length; next++) this.unsettled.push(next);
    await Promise.all(this.durables);
    await forEachConcurrently(SUSPECTS_MAX, this.suspects, (position) => this.judge(position));
    const { changed, unsettled, refused } = this;
    return { changed, unsettled: ascending(unsettled), suspects: ascending(refused) };
  }

  private get isLate(): boolean {
    return this.node.clock.monoMs() >= this.options.deadlineMs;
  }

  private sliceEnd(start: number): number {
    let end = start;
    let bytes = 0;
    while (end < this.entries.length && end - start < SLICE_RECORDS_MAX) {
      bytes += this.entries[end]!.record.length;
      if (bytes > SLICE_BYTES_MAX && end > start) break;
      end++;
    }
    return end;
  }

  /** No `await` in here: between read and apply nobody may come in between. */
  private mergeSlice(start: number, end: number): void {
    const batch = new WriteBatch();
    const changed: KeyPlace[] = [];
    for (let position = start; position < end; position++)
      try {
        const place = this.join(batch, this.entries[position]!);
        if (place !== undefined) changed.push(place);
      } catch (thrown) {
        this.failed(position, thrown);
      }
    if (changed.length === 0) return;
    this.changed += changed.length;
    this.awaitLater(this.node.replica.writer.apply(batch, changed));
  }

  /** Waited for with the others; until then nobody listens. */
  private awaitLater(durable: Promise<void> | undefined): void {
    if (durable === undefined) return;
    durable.catch(() => undefined);
    this.durables.push(durable);
  }

  /** `undefined` where the batch has got nothing. */
  private join(batch: WriteBatch, { key, record }: ScannedEntry): KeyPlace | undefined {
    const { replica, store } = this.node;
    const place = this.node.locate(key);
    const { bucket, partition } = place;
    if (!holdsTree(this.node, { partition, n: this.node.view.copiesOf(bucket) }, bucket.name))
      throw new HutchError("not-owner", "Cannot store the state: its key is not this node's");
    const { isHealing = false, shipping } = this.options;
    const incoming = decodeRecord(record);
    const isVerified =
      this.options.isVerified === true ||
      shipping?.suspects.needsNoWitness(place, incoming, this.source) === true;
    const options = { encoded: record, isFromPeer: true, isVerified, isHealing };
    const joined = replica.join(place, incoming, options);
    if (joined.after === undefined) {
      this.awaitLater(store.whenDurable(joined.stored!.sequence)); // nothing to store: something is stored
      return undefined;
    }
    if (joined.stored === undefined && shipping?.table.take(place, joined.after)) return undefined;
    // The scratch of `join` is the next record's.
    const after = joined.after === record ? record : joined.after.slice();
    replica.writer.put(batch, place, joined.stored?.value, after);
    return place;
  }

  private failed(position: number, thrown: unknown): void {
    if (!(thrown instanceof HutchError || thrown instanceof DecodeError)) throw thrown;
    if (thrown instanceof CorruptionError) this.node.store.reportDamage(thrown);
    (isSuspectState(thrown) ? this.suspects : this.unsettled).push(position);
  }

  /** With the other owners' help, so this one waits for each. */
  private async judge(position: number): Promise<void> {
    if (this.isLate) return void this.unsettled.push(position);
    const { node, source } = this;
    const { key, record } = this.entries[position]!;
    try {
      const place = node.locate(key);
      // The partition may have gone to others, and been dropped here, while this one waited for its turn.
      if (!node.isOwner(place)) throw notOwner(node.view, place);
      const options = { encoded: record, isFromPeer: true, source };
      await node.replica.merge(place, decodeRecord(record), options);
      this.changed++;
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      this.unsettled.push(position);
      if (isSuspectState(thrown)) this.refused.push(position);
    }
  }
}

function ascending(positions: readonly number[]): number[] {
  return [...positions].sort((a, b) => a - b);
}
