/**
 * Stores a value that is too large to hold in memory (`causality/large-value.ts`) in chunks, each on its own replicas,
 * as the client sends them. The value is invisible until an ordinary write stores its key. The chunks of a failed
 * upload are deleted at once or, if that fails too, by `chunk-sweep.ts`.
 *
 * An upload frees each piece of its request once it is copied. It reuses a record's buffer when every replica has
 * replied, but not after a timeout, when a queued message may refer to it.
 */
import { EMPTY_BYTES, concatBytes } from "../../../base/bytes.ts";
import { type LargeValue, UPLOAD_ID_BYTES } from "../../../causality/large-value.ts";
import { PLAIN_HEAD_BYTES } from "../../../causality/record.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import { unattended } from "../../../ports/logger.ts";
import type { Upload } from "./chunks.ts";
import { type ChunkWrites, UNDER_WAY_MAX } from "./chunk-writes.ts";
import { UploadTicket } from "./upload-ticket.ts";

export const CHUNK_BYTES = 256 * 1024;
/** The chunk count of the first ticket. Each later ticket doubles it. */
const FIRST_COUNT = 16;
/** Records that one upload keeps for reuse; a further one is left to the garbage collector. */
const SPARES_MAX = 2 * UNDER_WAY_MAX;

/** The upload of one large value. Its ticket is renewed until it fails or is disposed of. */
export class LargeUpload implements Disposable {
  private readonly upload: Upload;
  private readonly writes: ChunkWrites;
  private readonly ticket: UploadTicket;
  private readonly chunkBytes: number;
  private sizeBytes = 0;
  private digest: Uint8Array = EMPTY_BYTES;
  private count = 0;
  private readonly sending = new Set<Promise<void>>();
  /** Records that nothing reads any more, for the next chunks. As garbage they would add up to about 50 MiB. */
  private readonly spares: Uint8Array[] = [];
  private failure: { readonly thrown: unknown } | undefined;
  /** The chunk count in the ticket. */
  private countMax = 0;

  constructor(writes: ChunkWrites, bucketName: string, key: Uint8Array, chunkBytes: number) {
    this.upload = { bucketName, uploadId: writes.node.ports.random.bytes(UPLOAD_ID_BYTES) };
    this.writes = writes;
    this.ticket = new UploadTicket(writes, this.upload, key);
    this.chunkBytes = chunkBytes;
  }

  /** Resolves when all chunks are durable. Throws any error that prevents that, including one of the body. */
  async store(body: AsyncIterable<Uint8Array>): Promise<LargeValue> {
    try {
      await this.storeAll(body);
    } catch (thrown) {
      this.discard();
      throw thrown;
    }
    const { upload, chunkBytes, digest, sizeBytes } = this;
    return { uploadId: upload.uploadId, chunkBytes, digest, sizeBytes };
  }

  /** For a key that is not written right after `store`. Throws if chunks may have been deleted meanwhile. */
  expectKept(): void {
    this.ticket.expectKept();
  }

  [Symbol.dispose](): void {
    void this.ticket.stop();
  }

  private async storeAll(body: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const bytes of this.chunksOf(body)) {
      this.expectKept();
      if (this.count === this.countMax) await this.raiseCount();
      this.send(this.count++, bytes);
      if (this.sending.size >= UNDER_WAY_MAX) await Promise.race(this.sending);
      if (this.failure !== undefined) break;
    }
    await Promise.all(this.sending);
    if (this.failure !== undefined) throw this.failure.thrown;
    await this.ticket.write(this.count);
  }

  private raiseCount(): Promise<void> {
    this.countMax = Math.max(FIRST_COUNT, 2 * this.countMax);
    return this.ticket.write(this.countMax);
  }

  private send(index: number, bytes: Uint8Array): void {
    const sending = this.writes
      .putChunk(this.upload, index, bytes, () => this.keepSpare(bytes))
      .catch((thrown: unknown) => void (this.failure ??= { thrown }))
      .finally(() => this.sending.delete(sending));
    this.sending.add(sending);
  }

  /** Only the last chunk is short, and no record is needed after it. */
  private keepSpare(record: Uint8Array): void {
    if (this.spares.length < SPARES_MAX) this.spares.push(record);
  }

  /** Deletes the chunks in the background, once none is in flight. */
  private discard(): void {
    const { writes, upload, sending, ticket } = this;
    void unattended(writes.node.logger, "upload_not_discarded", async () => {
      await Promise.all([ticket.stop(), ...sending]);
      await writes.deleteAll(upload, this.count);
    });
  }

  /** Splits the body into chunks. Each is a new array, with `PLAIN_HEAD_BYTES` of free space at its start. */
  private async *chunksOf(
    body: AsyncIterable<Uint8Array>,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    let record = this.emptyRecord();
    let filled = PLAIN_HEAD_BYTES;
    for await (const piece of body) {
      this.sizeBytes += piece.length;
      for (let at = 0; at < piece.length;) {
        const taken = piece.subarray(at, at + record.length - filled);
        record.set(taken, filled);
        filled += taken.length;
        at += taken.length;
        if (filled < record.length) continue;
        yield this.digested(record);
        record = this.emptyRecord();
        filled = PLAIN_HEAD_BYTES;
      }
    }
    if (filled > PLAIN_HEAD_BYTES) yield this.digested(record.subarray(0, filled));
  }

  private emptyRecord(): Uint8Array {
    return this.spares.pop() ?? new Uint8Array(PLAIN_HEAD_BYTES + this.chunkBytes);
  }

  private digested(record: Uint8Array): Uint8Array {
    this.digest = digestWith(this.digest, record.subarray(PLAIN_HEAD_BYTES));
    return record;
  }
}

/** The digest of a large value up to `chunk`. `before` is empty for the first chunk. */
export function digestWith(before: Uint8Array, chunk: Uint8Array): Uint8Array {
  return stateDigest(concatBytes(before, stateDigest(chunk)));
}
