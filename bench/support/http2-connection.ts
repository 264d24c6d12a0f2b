/**
 * An HTTP/2 connection. Its frames are written by hand (RFC 9113), so that this client takes as little CPU time from the
 * servers as the load generator of hutch does.
 */
import type { Target } from "../../src/load/lane.ts";
import { Wire, counted } from "./caller.ts";

const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 } as const;
const FLAG = { endStream: 1, ack: 1, endHeaders: 4 } as const;
const FRAME_HEAD_BYTES = 9;
const FRAME_BYTES_MAX = 16_384;
const SETTING_BYTES = 6;
const INITIAL_WINDOW_BYTES = 65_535;
/** Of the connection, and of each stream. That of a stream is never renewed, so a stream stalls after so many bytes. */
const RECEIVE_WINDOW_BYTES = 2 ** 30;
const SETTING_INITIAL_WINDOW = 4;
/** A call on a lost connection fails after this time, so that a closed loop does not spin. */
const LOST_MS = 20;
const NO_BYTES = Buffer.alloc(0);

/** Takes the response of one stream. */
export interface Receiver {
  /** @param block of HPACK */
  onHeaders(block: Buffer): void;
  onData(bytes: Buffer): void;
  /** Called once. @param problem why the stream did not reach its end */
  onEnd(problem?: string): void;
}

interface Upload {
  unsent: Buffer;
  readonly lastFlags: number;
  /** The updates of its stream's window, less the bytes that were sent. */
  creditBytes: number;
}

export class Http2Connection {
  #wire!: Wire;
  readonly #calls = new Map<number, Receiver>();
  /** The requests that wait for the server's flow-control window. */
  readonly #blocked = new Map<number, Upload>();
  #isLost = false;
  #nextStream = 1;
  #sendWindowBytes = INITIAL_WINDOW_BYTES;
  #streamWindowBytes = INITIAL_WINDOW_BYTES;
  #receivedBytes = 0;

  static async open(target: Target): Promise<Http2Connection> {
    const connection = new Http2Connection();
    connection.#wire = await Wire.open(
      target,
      (bytes) => connection.#parse(bytes),
      () => connection.#onLost(),
      "h2",
    );
    const settings = Buffer.alloc(SETTING_BYTES);
    settings.writeUInt16BE(SETTING_INITIAL_WINDOW);
    settings.writeUInt32BE(RECEIVE_WINDOW_BYTES, 2);
    connection.#wire.send(
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      frame(FRAME.settings, 0, 0, settings),
      windowUpdate(RECEIVE_WINDOW_BYTES),
    );
    return connection;
  }

  /** Open calls get no result. */
  close(): void {
    this.#calls.clear();
    this.#wire.close();
  }

  /** @param isLast the request ends with this body */
  request(headers: Buffer, body: Buffer | undefined, receiver: Receiver, isLast = true): void {
    if (this.#isLost) return void setTimeout(() => receiver.onEnd("connection lost"), LOST_MS);
    const stream = this.#nextStream;
    this.#nextStream += 2;
    this.#calls.set(stream, receiver);
    const lastFlags = isLast ? FLAG.endStream : 0;
    const flags = FLAG.endHeaders | (body === undefined ? lastFlags : 0);
    this.#wire.send(frame(FRAME.headers, flags, stream, headers));
    if (body === undefined) return;
    this.#blocked.set(stream, { unsent: body, lastFlags, creditBytes: 0 });
    this.#sendUnblocked();
  }

  #onLost(): void {
    this.#isLost = true;
    for (const stream of this.#calls.keys()) this.#end(stream, "connection lost");
  }

  #sendUnblocked(): void {
    for (const [stream, upload] of this.#blocked)
      while (upload.unsent.length > 0) {
        if (this.#sendWindowBytes === 0) return;
        const windowBytes = Math.min(
          this.#sendWindowBytes,
          this.#streamWindowBytes + upload.creditBytes,
        );
        if (windowBytes <= 0) break;
        const piece = upload.unsent.subarray(0, Math.min(windowBytes, FRAME_BYTES_MAX));
        const isLast = piece.length === upload.unsent.length;
        upload.unsent = upload.unsent.subarray(piece.length);
        upload.creditBytes -= piece.length;
        this.#sendWindowBytes -= piece.length;
        this.#wire.send(frame(FRAME.data, isLast ? upload.lastFlags : 0, stream, piece));
        if (isLast) this.#blocked.delete(stream);
      }
  }

  #onSettings(payload: Buffer): void {
    for (let at = 0; at < payload.length; at += SETTING_BYTES)
      if (payload.readUInt16BE(at) === SETTING_INITIAL_WINDOW)
        this.#streamWindowBytes = payload.readUInt32BE(at + 2);
    this.#sendUnblocked();
  }

  #parse(bytes: Buffer): number {
    const length =
      bytes.length < FRAME_HEAD_BYTES ? Infinity : FRAME_HEAD_BYTES + bytes.readUIntBE(0, 3);
    if (bytes.length < length) return 0;
    const [type, flags, stream] = [bytes[3]!, bytes[4]!, bytes.readUInt32BE(5)];
    const payload = bytes.subarray(FRAME_HEAD_BYTES, length);
    if (stream !== 0) this.#onStreamFrame(type, flags, stream, payload);
    else if (type === FRAME.windowUpdate) {
      this.#sendWindowBytes += payload.readUInt32BE();
      this.#sendUnblocked();
    } else if ((type === FRAME.settings || type === FRAME.ping) && (flags & FLAG.ack) === 0)
      this.#wire.send(frame(type, FLAG.ack, 0, type === FRAME.ping ? payload : NO_BYTES));
    if (type === FRAME.settings) this.#onSettings(payload);
    return length;
  }

  #onStreamFrame(type: number, flags: number, stream: number, payload: Buffer): void {
    if (type === FRAME.data) this.#onData(stream, payload);
    else if (type === FRAME.reset) this.#end(stream, "stream reset");
    else if (type === FRAME.windowUpdate && this.#blocked.has(stream)) {
      this.#blocked.get(stream)!.creditBytes += payload.readUInt32BE();
      this.#sendUnblocked();
    } else if (type === FRAME.headers) this.#calls.get(stream)?.onHeaders(payload);
    if (type <= FRAME.headers && (flags & FLAG.endStream) !== 0) this.#end(stream, undefined);
  }

  #onData(stream: number, payload: Buffer): void {
    this.#receivedBytes += payload.length;
    if (this.#receivedBytes > RECEIVE_WINDOW_BYTES / 2) {
      this.#wire.send(windowUpdate(this.#receivedBytes));
      this.#receivedBytes = 0;
    }
    this.#calls.get(stream)?.onData(payload);
  }

  #end(stream: number, problem: string | undefined): void {
    const call = this.#calls.get(stream);
    this.#calls.delete(stream);
    this.#blocked.delete(stream);
    call?.onEnd(problem);
  }
}

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEAD_BYTES + payload.length);
  bytes.writeUInt32BE(payload.length * 256 + type);
  bytes[4] = flags;
  bytes.writeUInt32BE(stream, 5);
  payload.copy(bytes, FRAME_HEAD_BYTES);
  return bytes;
}

function windowUpdate(count: number): Buffer {
  const payload = Buffer.alloc(4);
  payload.writeUInt32BE(count);
  return frame(FRAME.windowUpdate, 0, 0, payload);
}

/** HPACK literals that are not indexed (RFC 7541, section 6.2.2). */
export function literalsOf(headers: Readonly<Record<string, string>>): Buffer {
  return Buffer.from(
    Object.entries(headers)
      .map((header) => `\0${header.map(counted).join("")}`)
      .join(""),
  );
}
