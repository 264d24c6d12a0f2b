/**
 * A FIFO queue of frames. Each frame is written once into one buffer, and copied once into its batch.
 *
 *   buffer   | gone | frame | frame | frame | ...            each frame has an owner
 *                   ^ head
 *
 * Adjacent frames are moved in one copy. A frame that its owner has withdrawn is skipped. The owner of the queue bounds
 * its size.
 */
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { BATCH_HEAD_BYTES } from "./peer-protocol.ts";

/** A node has four queues for each member, and most of them carry little or nothing. */
const BUFFER_BYTES_START = 0;
/** A longer buffer is released when its frames have been sent. */
const BUFFER_BYTES_KEPT = 256 * 1024;

export class FrameQueue<Owner> {
  /** The next frame is appended to this writer. */
  writer = new ByteWriter(BUFFER_BYTES_START);
  private owners: Owner[] = [];
  private starts: number[] = [];
  private head = 0;

  get count(): number {
    return this.owners.length - this.head;
  }

  get bytes(): number {
    return this.count === 0 ? 0 : this.writer.length - this.starts[this.head]!;
  }

  /** Records the bytes from `start` on as a frame of `owner`. */
  push(owner: Owner, start: number): void {
    this.owners.push(owner);
    this.starts.push(start);
  }

  /**
   * Moves at most `countMax` frames into `batch`, as long as it stays within `bytesMax`. An empty batch takes the first
   * frame whatever its size.
   *
   * @param leaves whether to send the frame that starts at `start` of `writer`; it may still modify the frame
   * @returns the number of frames that were moved
   */
  moveInto(
    batch: ByteWriter,
    bytesMax: number,
    countMax: number,
    leaves: (owner: Owner, writer: ByteWriter, start: number) => boolean,
  ): number {
    const { owners, writer } = this;
    let runStart = this.startAt(this.head);
    let runEnd = runStart;
    let count = 0;
    for (; this.head < owners.length && count < countMax; this.head++) {
      const end = this.startAt(this.head + 1);
      const bytes = batch.length + end - runStart;
      if (bytes > bytesMax && (runEnd > runStart || batch.length > BATCH_HEAD_BYTES)) break;
      if (leaves(owners[this.head]!, writer, runEnd)) {
        count++;
      } else {
        batch.raw(writer.buffer.subarray(runStart, runEnd));
        runStart = end;
      }
      runEnd = end;
    }
    batch.raw(writer.buffer.subarray(runStart, runEnd));
    this.compact();
    return count;
  }

  private startAt(index: number): number {
    return index < this.starts.length ? this.starts[index]! : this.writer.length;
  }

  /** Calls `visit` with the owner of each waiting frame. */
  forEach(visit: (owner: Owner) => void): void {
    for (let i = this.head; i < this.owners.length; i++) visit(this.owners[i]!);
  }

  clear(): void {
    this.head = this.owners.length;
    this.compact();
  }

  /** Frees buffer space: all of it if no frame waits, and otherwise the sent part once it is the larger one. */
  private compact(): void {
    const gone = this.startAt(this.head);
    if (this.count > 0 && gone * 2 < this.writer.length) return;
    if (this.count === 0) this.emptyBuffer();
    else this.shiftBuffer(gone);
    this.head = 0;
  }

  private emptyBuffer(): void {
    if (this.writer.buffer.length > BUFFER_BYTES_KEPT)
      this.writer = new ByteWriter(BUFFER_BYTES_START);
    this.writer.reset();
    this.owners = [];
    this.starts = [];
  }

  private shiftBuffer(gone: number): void {
    const { writer, starts } = this;
    writer.buffer.copyWithin(0, gone, writer.length);
    writer.length -= gone;
    for (let i = this.head; i < starts.length; i++) starts[i]! -= gone;
    this.owners.splice(0, this.head);
    starts.splice(0, this.head);
  }
}
