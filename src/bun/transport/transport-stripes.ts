/**
 * The bytes of the connecting side, striped over several HTTP/2 streams of the link's connection. `Bun.serve` has a
 * fixed receive window of 1 MiB per stream, so one stream is slow at a distance
 * (docs/internals/decisions/interfaces.md).
 *
 * Invariant: byte `n` of the link travels on stream `floor(n / STRIPE_BYTES) % STRIPED_STREAMS`, where stream 0 is the
 * link's own request. Both sides count bytes, so a stripe needs no header. The receiver reads only the stream whose
 * turn it is. Flow control bounds the bytes that arrive early on the other streams.
 *
 * Both constants are part of the protocol. Other values need another `STRIPES_VERSION`.
 *
 * A failed stream ends the link. Responses and links with TLS need no stripes. On Bun 1.4.5 a node uses none, because
 * one blocked stream holds back the others.
 */
import { assert } from "../../base/assert.ts";
import type { StreamLink } from "./transport-link.ts";

export const STRIPES_VERSION = "1";
export const STRIPE_BYTES = 256 * 1024;
/**
 * The windows of all streams fit into the connection's 16 MiB, so streams that wait for their turn cannot block the
 * one that is being read.
 */
export const STRIPED_STREAMS = 8;

/**
 * In the client of Bun 1.4.5, a stream that waits for its window holds back writes to the other streams, which could
 * stall a striped link. Its server is not affected.
 */
export const CAN_SEND_STRIPES = Bun.semver.order(Bun.version, "1.5.0") >= 0;

export interface ByteSink {
  write(bytes: Uint8Array, taken: () => void): unknown;
}

/** A reader of a request body. */
interface ByteSource {
  /** The value is absent at the end. */
  read(): Promise<{ readonly value?: Uint8Array | undefined }>;
}

/** A stream that fails has ended. */
const ENDED = { value: undefined } as const;

export class StripeWriter implements ByteSink {
  private readonly streams: ByteSink[];
  private readonly open: (index: number) => ByteSink;
  private turn = 0;
  private stripeBytesLeft = STRIPE_BYTES;

  /** @param open opens a further stream; a link that sends no more than one stripe never calls it */
  constructor(first: ByteSink, open: (index: number) => ByteSink) {
    this.streams = [first];
    this.open = open;
  }

  write(bytes: Uint8Array, taken: () => void): void {
    if (bytes.length <= this.stripeBytesLeft) return this.writeInStripe(bytes, taken);
    let untakenBytes = bytes.length;
    for (let at = 0; at < bytes.length;) {
      if (this.stripeBytesLeft === 0) this.nextStripe();
      const part = bytes.subarray(at, at + this.stripeBytesLeft);
      at += part.length;
      this.writeInStripe(part, () => {
        untakenBytes -= part.length;
        if (untakenBytes === 0) taken();
      });
    }
  }

  private writeInStripe(bytes: Uint8Array, taken: () => void): void {
    this.stripeBytesLeft -= bytes.length;
    this.streams[this.turn]!.write(bytes, taken);
  }

  private nextStripe(): void {
    const { streams } = this;
    // All are opened now, because a session with megabytes in its queue refuses to open a stream.
    while (streams.length < STRIPED_STREAMS) streams.push(this.open(streams.length));
    this.turn = (this.turn + 1) % STRIPED_STREAMS;
    this.stripeBytesLeft = STRIPE_BYTES;
  }
}

export class StripeReader {
  private readonly streams: (ByteSource | undefined)[];
  private readonly stripeBytes: number;
  private onAttach: (() => void) | undefined;

  /** @param isStriped false if the first stream carries all bytes */
  constructor(first: ByteSource, isStriped: boolean) {
    this.streams = [first];
    this.stripeBytes = isStriped ? STRIPE_BYTES : Infinity;
  }

  lacks(index: number): boolean {
    const exists = Number.isInteger(index) && index >= 0 && index < STRIPED_STREAMS;
    return exists && this.streams[index] === undefined;
  }

  attach(index: number, stream: ByteSource): void {
    assert(this.lacks(index), "a stream is attached once");
    this.streams[index] = stream;
    this.onAttach?.();
  }

  /** Passes the bytes to `link` in order, until the link or a stream ends. */
  async readInto(link: Pick<StreamLink, "isOpen" | "received">): Promise<void> {
    // For each stream, the part of its last chunk that belongs to its next stripe.
    const rests: (Uint8Array | undefined)[] = [];
    for (let turn = 0; link.isOpen; turn = (turn + 1) % STRIPED_STREAMS) {
      const stream = this.streams[turn] ?? (await this.attached(turn));
      for (let bytesLeft = this.stripeBytes; bytesLeft > 0 && link.isOpen;) {
        const chunk = rests[turn] ?? (await stream.read().catch(() => ENDED)).value;
        if (chunk === undefined) return;
        const fits = chunk.length <= bytesLeft;
        rests[turn] = fits ? undefined : chunk.subarray(bytesLeft);
        link.received(fits ? chunk : chunk.subarray(0, bytesLeft));
        bytesLeft -= chunk.length;
      }
    }
  }

  private async attached(index: number): Promise<ByteSource> {
    while (this.streams[index] === undefined) {
      await new Promise<void>((resolve) => (this.onAttach = resolve));
    }
    return this.streams[index];
  }
}
