/**
 * The journal of leaf changes: with the saved trees it gives the exact trees after a crash, without reading a record.
 *
 *   slot   system key `merkle/slot/<u8>`               the changes of one batch, written in that batch
 *   page   system key `merkle/page/<u64, big-endian>`  the changes of all slots, written in the batch with that
 *                                                      sequence, which starts again at slot 0
 *
 *   a change   | sequence v | partition v | copies v | leaf v | low 4 | high 4 |     v is a varint
 *
 * A write adds one small entry. The slots are overwritten all the time, so a flush writes at most `SLOT_COUNT` of them,
 * and only the pages reach the tables in bulk. Pages are deleted when the saved trees contain their changes.
 *
 * Invariant: the store recovers a prefix of its batches, and after each batch every change that a saved, unmarked tree
 * lacks is in exactly one place: in a page, or in a slot whose sequence is not below that of the newest page.
 */
import { assert } from "../../../base/assert.ts";
import { ByteReader, DecodeError } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import type { Store, VisibleIterator, WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";

/** The saved trees and their journal. Trees that cannot be loaded are rebuilt from the records. */
export const MERKLE = new OwnTable("merkle/", { afterDamage: "dropped", afterRestore: "kept" });
export const SLOTS = MERKLE.under("slot/");
export const PAGES = MERKLE.under("page/");
export const SLOT_COUNT = 256;
const SLOT_KEYS = Array.from({ length: SLOT_COUNT }, (_, slot) => SLOTS.key(Uint8Array.of(slot)));
/** At this size the slots become a page early, so that large batches do not stay in memory. */
const PAGE_BYTES = 64 * 1024;
/** At least the bytes of one change: a varint has up to 8. */
const CHANGE_BYTES_MAX = 40;
const SEQUENCE_BYTES = 8;

/** A hash that is toggled into one leaf. */
export interface LeafChange {
  /** The sequence number of the first entry of its batch. */
  readonly sequence: number;
  readonly partition: number;
  readonly copies: number;
  readonly leaf: number;
  readonly low: number;
  readonly high: number;
}

interface Page {
  /** The sequence number of the batch that wrote the page. All its changes are older. */
  readonly sequence: number;
  readonly bytes: number;
  /** Kept while a full disk can still roll the page back. */
  value: Uint8Array | undefined;
}

export class MerkleJournal {
  /** The size of all pages in the store. */
  bytes = 0;
  private readonly store: Store;
  /** The value of a slot with one change, by its length. A new view for each write would cost more than the rest. */
  private readonly singles = Array.from(
    { length: CHANGE_BYTES_MAX + 1 },
    (_, length) => new Uint8Array(length),
  );
  /** Oldest first. */
  private pages: Page[] = [];
  /** The changes that are in slots and in no page. */
  private readonly recent = new ByteWriter();
  /** After a start and after a rollback it is unknown which slots are free, so the next batch writes a page. */
  private nextSlot = SLOT_COUNT;
  /** No change is newer. */
  private newestSequence = 0;

  constructor(store: Store) {
    this.store = store;
  }

  /** Visits every stored change once, before the first `append`. Throws `DecodeError`, `CorruptionError`. */
  replay(iterator: VisibleIterator, visit: (change: LeafChange) => void): void {
    PAGES.visit(iterator, (rest, value) => {
      this.addPage({ sequence: sequenceNamed(rest), bytes: value.length, value: undefined });
      decodeChanges(value).forEach(visit);
    });
    const pagedBelow = this.pages.at(-1)?.sequence ?? 0;
    SLOTS.visit(iterator, (_, value) => {
      const changes = decodeChanges(value);
      if (changes.some(({ sequence }) => sequence < pagedBelow)) return;
      this.recent.raw(value);
      changes.forEach(visit);
    });
  }

  /** Adds the changes to their batch, which must be the next one that the store applies. */
  append(batch: WriteBatch, changes: readonly LeafChange[]): void {
    const { recent } = this;
    const sequence = this.store.lastSequence + 1;
    assert(changes[0]?.sequence === sequence, "changes carry the sequence of their batch");
    if (this.nextSlot === SLOT_COUNT || recent.length >= PAGE_BYTES)
      this.closePage(batch, sequence);
    this.newestSequence = sequence;
    const start = recent.length;
    for (let i = 0; i < changes.length; i++) writeChange(recent, changes[i]!);
    batch.put(SLOT_KEYS[this.nextSlot++]!, this.recentFrom(start));
  }

  /** Valid until the next `append`. */
  private recentFrom(start: number): Uint8Array {
    const { buffer, length } = this.recent;
    if (length - start > CHANGE_BYTES_MAX) return buffer.subarray(start, length);
    const single = this.singles[length - start]!;
    for (let i = 0; i < single.length; i++) single[i] = buffer[start + i]!;
    return single;
  }

  private closePage(batch: WriteBatch, sequence: number): void {
    this.nextSlot = 0;
    if (this.recent.length === 0) return;
    this.releaseDurablePages();
    const value = this.recent.finish();
    batch.put(pageKey(sequence), value);
    this.addPage({ sequence, bytes: value.length, value });
    this.recent.reset();
  }

  private addPage(page: Page): void {
    this.pages.push(page);
    this.bytes += page.bytes;
  }

  private releaseDurablePages(): void {
    for (let at = this.pages.length - 1; this.pages[at]?.value !== undefined; at--) {
      const page = this.pages[at]!;
      if (this.store.whenDurable(page.sequence) === undefined) page.value = undefined;
    }
  }

  /** Forgets the changes of batches that the store does not have any more, and returns them. */
  rollBack(): LeafChange[] {
    const { lastSequence } = this.store;
    if (this.newestSequence <= lastSequence) return [];
    this.newestSequence = lastSequence;
    const values = [this.recent.view()];
    while ((this.pages.at(-1)?.sequence ?? 0) > lastSequence) {
      const { bytes, value } = this.pages.pop()!;
      assert(value !== undefined, "a page that is rolled back was not durable");
      this.bytes -= bytes;
      values.push(value);
    }
    const changes = values.flatMap(decodeChanges);
    this.recent.reset();
    for (const change of changes)
      if (change.sequence <= lastSequence) writeChange(this.recent, change);
    this.nextSlot = SLOT_COUNT;
    return changes.filter(({ sequence }) => sequence > lastSequence);
  }

  /** Deletes the pages that were written up to `sequence`. Call `trimmed` when the batch is durable. */
  trimIn(batch: WriteBatch, sequence: number): void {
    for (const page of this.pages)
      if (page.sequence <= sequence) batch.delete(pageKey(page.sequence));
  }

  trimmed(sequence: number): void {
    this.pages = this.pages.filter((page) => page.sequence > sequence);
    this.bytes = this.pages.reduce((sum, page) => sum + page.bytes, 0);
  }
}

function pageKey(sequence: number): Uint8Array {
  const name = new Uint8Array(SEQUENCE_BYTES);
  new DataView(name.buffer).setBigUint64(0, BigInt(sequence));
  return PAGES.key(name);
}

function sequenceNamed(name: Uint8Array): number {
  if (name.length !== SEQUENCE_BYTES)
    throw new DecodeError(`Cannot read journal page: its name has ${name.length} bytes`);
  return Number(new DataView(name.buffer, name.byteOffset).getBigUint64(0));
}

export function writeChange(writer: ByteWriter, change: LeafChange): void {
  writer.varint(change.sequence);
  writer.varint(change.partition);
  writer.varint(change.copies);
  writer.varint(change.leaf);
  writer.u32(change.low);
  writer.u32(change.high);
}

/** Throws `DecodeError`. */
export function decodeChanges(bytes: Uint8Array): LeafChange[] {
  const reader = new ByteReader(bytes);
  const changes: LeafChange[] = [];
  while (reader.remaining > 0)
    changes.push({
      sequence: reader.varint(),
      partition: reader.varint(),
      copies: reader.varint(),
      leaf: reader.varint(),
      low: reader.u32(),
      high: reader.u32(),
    });
  return changes;
}
