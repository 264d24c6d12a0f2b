/**
 * One end of a link over a stream of bytes each way, whichever side opened it.
 *
 * A message is written at once. A sender of many batches the messages of one turn of the event loop
 * (`cluster/peers/peer-flush.ts`): many small responses cost one system call and one HTTP/2 frame
 * then (docs/internals/decisions/interfaces.md#peer-links).
 */
import type { Link, LinkEvents } from "../../ports/transport.ts";
import { MESSAGE_BYTES_MAX } from "../../ports/transport.ts";
import { carried } from "../memory/carried-bytes.ts";
import { frameBytes, framesOf, MessageReader } from "./peer-frames.ts";

/** The byte stream that carries a link. */
export interface ByteStream {
  /** `taken` is called when the network has taken the bytes, at once or later; not at all when the stream has ended. */
  write(bytes: Uint8Array, taken: () => void): void;
  /** Ends both directions. */
  end(): void;
}

export class StreamLink implements Link {
  isOpen = true;
  certified: readonly string[] | undefined = undefined;
  exporter: Uint8Array | undefined = undefined;
  private readonly reader: MessageReader;
  private events: LinkEvents | undefined;
  private stream: ByteStream | undefined;
  /** Sent before there was a stream. */
  private early: Uint8Array[] = [];
  private earlyBytes = 0;
  /** Written, and not taken yet. */
  private writtenBytes = 0;
  private endReason = "";

  private onHello: ((hello: Uint8Array) => void) | undefined;

  /** @param onHello gets the first message, which is not one for the owner */
  constructor(onHello?: (hello: Uint8Array) => void) {
    this.onHello = onHello;
    this.reader = new MessageReader((message) => this.hear(message));
  }

  get bufferedBytes(): number {
    return this.earlyBytes + this.writtenBytes;
  }

  /** Lets the owner open it. Nothing may have been received before. */
  begin(open: (link: Link) => LinkEvents): void {
    const events = open(this);
    this.events = events;
    // Its owner may have closed it while it opened it.
    if (!this.isOpen) events.ended(this.endReason);
  }

  /** Sends the buffered messages, and all later ones. */
  attach(stream: ByteStream): void {
    this.stream = stream;
    if (!this.isOpen) return stream.end();
    const { early } = this;
    this.early = [];
    this.earlyBytes = 0;
    this.write(stream, early);
  }

  send(message: Uint8Array): void {
    if (!this.isOpen) return;
    if (message.length > MESSAGE_BYTES_MAX) return this.end("a message is too long");
    if (this.stream !== undefined) return this.write(this.stream, [message]);
    this.early.push(message);
    this.earlyBytes += frameBytes(message);
  }

  /** The next bytes from the other side. */
  received(chunk: Uint8Array): void {
    carried.bytes += chunk.length;
    if (this.isOpen && !this.reader.take(chunk)) this.end("the peer sends what is no message");
  }

  close(): void {
    this.end("closed");
  }

  end(reason: string): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.endReason = reason;
    this.early = [];
    this.earlyBytes = 0;
    this.writtenBytes = 0;
    this.stream?.end();
    this.events?.ended(reason);
  }

  private hear(message: Uint8Array): void {
    const { onHello } = this;
    this.onHello = undefined;
    if (onHello !== undefined) onHello(message);
    else if (this.isOpen) this.events?.message(message);
  }

  private write(stream: ByteStream, messages: readonly Uint8Array[]): void {
    for (const piece of framesOf(messages)) {
      carried.bytes += piece.length;
      this.writtenBytes += piece.length;
      stream.write(piece, () => {
        if (this.isOpen) this.writtenBytes -= piece.length;
      });
    }
  }
}
