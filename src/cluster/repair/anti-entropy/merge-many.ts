/**
 * Merges many states from one node as `replica.merge` would, but in a few batches. All records of a slice are read,
 * joined and put without an `await` in between, followed by one `apply`. No record is overwritten without being read.
 *
 *   a record that cannot be merged     does not stop the others; reported as unsettled
 *   a record without room on the disk  likewise, unless the replica can go without it (`node/disk-reserve.ts`)
 *   a suspect                          merged separately afterwards, which consults the other replicas; reported if
 *                                      it is refused
 *
 * Admission control and pacing apply between slices.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { CorruptionError, HutchError } from "../../../base/errors.ts";
import { decodeRecord } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { admitted } from "../../local/node/take-state.ts";
import { holdsTree } from "./held-trees.ts";
import { isSuspectState, notOwner } from "../../local/replica/replica-rules.ts";
import type { StateSource } from "../../local/replica/merge-gate.ts";
import type { Suspects } from "../tombstones/suspects.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import { mayGoWithout, purposeOfMissed } from "../../local/node/disk-reserve.ts";

/** The bytes that are merged in one turn of the event loop: about a millisecond. */
const SLICE_BYTES_MAX = 256 * 1024;
/** The maximum number of suspect records that are verified concurrently. */
const SUSPECTS_MAX = 16;

export interface MergeManyOptions {
  readonly from: NodeId;
  /** The HLC since which `from` has held the partition continuously. */
  readonly ownedSince: number;
  /** On the clock's `monoMs`. Records not merged by then are unsettled. */
  readonly deadlineMs: number;
  readonly isVerified?: boolean;
  readonly isHealing?: boolean;
  /** Set for shipped records, of which those that the sender vouches for share their batches too. */
  readonly shipping?: Suspects;
}

export interface ManyMerged {
  /** Records that changed something here. */
  readonly changed: number;
  /** The positions of the records that were not stored, ascending. */
  readonly unsettled: readonly number[];
  /** The unsettled records that may resurrect a deleted key, as far as the other replicas know. */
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

  /** Resolves when all merged records are durable. Throws if the store accepts no writes at all. */
  async run(): Promise<ManyMerged> {
    const { clock, store } = this.node;
    const { pace } = this.node.work;
    let next = 0;
    while (next < this.entries.length && !this.isLate) {
      const end = this.sliceEnd(next);
      const fetching = store.whenAllCached(this.entries.slice(next, end).map(({ key }) => key));
      if (fetching !== undefined) await fetching;
      if (this.isLate) break;
      // Below the reserve, `join` admits each record by itself.
      if (this.isBulk) await admitted(store, "put");
      else if (store.hasRoomFor("delete")) await admitted(store, "delete");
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

  /** A transfer of whole ranges ends at the reserve. */
  private get isBulk(): boolean {
    return this.options.shipping !== undefined || this.options.isHealing === true;
  }

  private get isLate(): boolean {
    return this.node.clock.monoMs() >= this.options.deadlineMs;
  }

  private sliceEnd(start: number): number {
    let end = start;
    let bytes = 0;
    while (end < this.entries.length && end - start < this.node.parameters.mergeSliceRecords) {
      bytes += this.entries[end]!.record.length;
      if (bytes > SLICE_BYTES_MAX && end > start) break;
      end++;
    }
    return end;
  }

  /** There must be no `await` here, so that no other write comes between read and apply. */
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
    this.awaitLater(this.node.data.replica.writer.apply(batch, changed));
  }

  /** The promise is awaited later with the others. Until then its rejection must not count as unhandled. */
  private awaitLater(durable: Promise<void> | undefined): void {
    if (durable === undefined) return;
    durable.catch(() => undefined);
    this.durables.push(durable);
  }

  /** Returns `undefined` if nothing was added to the batch. */
  private join(batch: WriteBatch, { key, record }: ScannedEntry): KeyPlace | undefined {
    const { store } = this.node;
    const { replica } = this.node.data;
    const place = this.node.buckets.locate(key);
    const { bucket, partition } = place;
    if (!holdsTree(this.node, { partition, n: this.node.view.copiesOf(bucket) }, bucket.name))
      throw new HutchError("not-owner", "Cannot store the state: its key is not this node's");
    const { isHealing = false, shipping } = this.options;
    const incoming = decodeRecord(record);
    const purpose = purposeOfMissed(this.node, key, record);
    if (!this.isBulk && !store.hasRoomFor(purpose)) {
      if (mayGoWithout(this.node, this.options.from, key, record)) return undefined;
      store.expectRoomFor(purpose);
    }
    const isVerified =
      this.options.isVerified === true ||
      shipping?.needsNoWitness(place, incoming, this.source) === true;
    const options = { encoded: record, isFromPeer: true, isVerified, isHealing };
    const joined = replica.join(place, incoming, options);
    if (joined.after === undefined) {
      this.awaitLater(store.whenDurable(joined.stored!.sequence)); // so a record is stored
      return undefined;
    }
    // `join` reuses its scratch buffer for the next record.
    const after = joined.after === record ? record : joined.after.slice();
    replica.writer.put(batch, place, joined.stored?.value, after);
    return place;
  }

  private failed(position: number, thrown: unknown): void {
    if (!(thrown instanceof HutchError || thrown instanceof DecodeError)) throw thrown;
    if (thrown instanceof CorruptionError) this.node.store.reportDamage(thrown);
    (isSuspectState(thrown) ? this.suspects : this.unsettled).push(position);
  }

  /** Merges a suspect record, and waits while the other replicas verify it. */
  private async judge(position: number): Promise<void> {
    if (this.isLate) return void this.unsettled.push(position);
    const { node, source } = this;
    const { isHealing = false } = this.options;
    const { key, record } = this.entries[position]!;
    try {
      const place = node.buckets.locate(key);
      // The partition may have moved to other nodes, and been dropped here, while this record was queued.
      if (!node.cluster.isOwner(place)) throw notOwner(node.view, place);
      const options = { encoded: record, isFromPeer: true, source, isHealing };
      await node.data.replica.merge(place, decodeRecord(record), options);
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
