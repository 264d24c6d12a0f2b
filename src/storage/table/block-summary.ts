/**
 * Block summaries: the facts that let a scan skip a data block without reading it. Tables have them from version 2 on.
 *
 *   summary | due varint | highest sequence varint | entry count varint | tag u16 for each entry |
 *
 *   due       the earliest time at which an entry of the block needs attention, by the program's `DueOf`:
 *             0 for never, else Unix ms + 1
 *   tag       the low 16 bits of word 2 of the key's hash
 *
 * Invariant: a summary never hides an entry. Its due time is not later, and its sequence not lower, than that of any
 * entry of the block, and it has the tag of every key, those of tombstones included.
 */
import { ByteReader } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import type { Field } from "../../base/encoding/message-table.ts";

/**
 * Unix ms from which the program wants to find this put entry again; `Infinity` for never. The result may depend on the
 * entry alone, because it is stored.
 */
export type DueOf = (
  keyBytes: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueBytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
) => number;

/** For a program that says nothing about its values: no scan skips them. */
export const alwaysDue: DueOf = () => 0;

/** The blocks that a scan needs. A block is read only if both predicates accept it. */
export interface Selection {
  /** Called for runs and blocks, with the earliest due time and the highest sequence number of their entries. */
  wants(dueMs: number, sequenceMax: number): boolean;
  /** Called for each key of a block; `undefined` selects every key. */
  readonly wantsTag?: (tag: number) => boolean;
  /** The scan ends before this key, so no later summary is read. */
  readonly upper?: Uint8Array;
}

const TAG_BYTES = 2;
const DUE_MS_MAX = Number.MAX_SAFE_INTEGER - 1;

export const DUE: Field<number> = {
  bytesMin: 1,
  write: (writer, dueMs) =>
    writer.varint(dueMs === Infinity ? 0 : Math.floor(Math.min(dueMs, DUE_MS_MAX)) + 1),
  read: (reader) => {
    const stored = reader.varint();
    return stored === 0 ? Infinity : stored - 1;
  },
};

/** Collects the summaries while the blocks are written. */
export class BlockSummaryWriter {
  private readonly writer = new ByteWriter(4096);
  private readonly tags = new ByteWriter(256);
  private dueMs = Infinity;
  private sequenceMax = 0;

  get bytes(): number {
    return this.writer.length + this.tags.length;
  }

  /** @param hashWord word 2 of the key's hash */
  add(hashWord: number, sequence: number, dueMs: number): void {
    this.tags.u16(hashWord & 0xffff);
    if (sequence > this.sequenceMax) this.sequenceMax = sequence;
    if (dueMs < this.dueMs) this.dueMs = dueMs;
  }

  endBlock(): void {
    const { writer, tags } = this;
    DUE.write(writer, this.dueMs);
    writer.varint(this.sequenceMax);
    writer.varint(tags.length / TAG_BYTES);
    writer.raw(tags.view());
    tags.reset();
    this.dueMs = Infinity;
    this.sequenceMax = 0;
  }

  content(): Uint8Array {
    return this.writer.view();
  }
}

/** Reads consecutive summaries. The fields describe the one that `next` read last. */
export class BlockSummaryReader {
  dueMs = Infinity;
  sequenceMax = 0;
  private readonly content: Uint8Array;
  private readonly reader: ByteReader;
  private tagsStart = 0;

  constructor(content: Uint8Array) {
    this.content = content;
    this.reader = new ByteReader(content);
  }

  /** Where the next summary begins. */
  get offset(): number {
    return this.reader.offset;
  }

  /** Throws `DecodeError`. */
  next(): void {
    const { reader } = this;
    this.dueMs = DUE.read(reader);
    this.sequenceMax = reader.varint();
    const tagBytes = reader.varint() * TAG_BYTES;
    this.tagsStart = reader.offset;
    reader.raw(tagBytes);
  }

  isSelected(selection: Selection): boolean {
    if (!selection.wants(this.dueMs, this.sequenceMax)) return false;
    const { wantsTag } = selection;
    if (wantsTag === undefined) return true;
    const { content } = this;
    for (let at = this.tagsStart; at < this.reader.offset; at += TAG_BYTES)
      if (wantsTag(content[at]! | (content[at + 1]! << 8))) return true;
    return false;
  }
}
