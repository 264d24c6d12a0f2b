/**
 * A gRPC connection. The HTTP/2 frames are written by hand (RFC 9113), so that this client takes as little CPU time
 * from the servers as the load generator of hutch does. A call succeeds only with a message and `grpc-status: 0`.
 */
import { type Done, type Endpoint, Wire, counted } from "./caller.ts";
import { StatusReader } from "./grpc-status.ts";

const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 } as const;
const FLAG = { endStream: 1, ack: 1, endHeaders: 4 } as const;
const FRAME_HEAD_BYTES = 9;
const FRAME_BYTES_MAX = 16_384;
const SETTING_BYTES = 6;
const INITIAL_WINDOW_BYTES = 65_535;
/** Of the connection, and of each stream. That of a stream is never renewed, so a stream stalls after so many bytes. */
const RECEIVE_WINDOW_BYTES = 2 ** 30;
const SETTING_INITIAL_WINDOW = 4;
/** A compression flag and a length. */
const MESSAGE_HEAD_BYTES = 5;
/** A call on a lost connection fails after this time, so that a closed loop does not spin. */
const LOST_MS = 20;
const NO_BYTES = Buffer.alloc(0);

interface Call {
  readonly onMessage: (message: Buffer) => void;
  readonly onEnd: (problem: string | undefined) => void;
  /** The start of a message whose rest is in a later frame. */
  unread: Buffer[];
  /** Of that message, once its head is known. */
  missingBytes: number;
}

interface Upload {
  unsent: Buffer;
  readonly lastFlags: number;
  /** The updates of its stream's window, less the bytes that were sent. */
  creditBytes: number;
}

export class Channel {
  #wire!: Wire;
  readonly #calls = new Map<number, Call>();
  /** The requests that wait for the server's flow-control window. */
  readonly #blocked = new Map<number, Upload>();
  readonly #statuses = new StatusReader();
  #tokenHeader: Buffer | undefined;
  #isLost = false;
  #nextStream = 1;
  #sendWindowBytes = INITIAL_WINDOW_BYTES;
  #streamWindowBytes = INITIAL_WINDOW_BYTES;
  #receivedBytes = 0;

  static async open(target: Endpoint): Promise<Channel> {
    const channel = new Channel();
    if (target.token !== undefined) channel.#tokenHeader = literalsOf({ token: target.token });
    channel.#wire = await Wire.open(
      target,
      (bytes) => channel.#parse(bytes),
      () => channel.#onLost(),
      "h2",
    );
    const settings = Buffer.alloc(SETTING_BYTES);
    settings.writeUInt16BE(SETTING_INITIAL_WINDOW);
    settings.writeUInt32BE(RECEIVE_WINDOW_BYTES, 2);
    channel.#wire.send(
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      frame(FRAME.settings, 0, 0, settings),
      windowUpdate(RECEIVE_WINDOW_BYTES),
    );
    return channel;
  }

  /** A unary call. */
  call(method: Buffer, request: Buffer, done: Done): void {
    let response: Buffer | undefined;
    this.#begin(method, request, FLAG.endStream, {
      onMessage: (message) => (response = message),
      onEnd: (problem) => done(problem ?? response ?? "no response"),
      unread: [],
      missingBytes: 0,
    });
  }

  /** Sends one request on a stream that stays open. */
  stream(
    method: Buffer,
    request: Buffer,
    onMessage: Call["onMessage"],
    onEnd: Call["onEnd"],
  ): void {
    this.#begin(method, request, 0, { onMessage, onEnd, unread: [], missingBytes: 0 });
  }

  /** Open calls get no result. */
  close(): void {
    this.#calls.clear();
    this.#wire.close();
  }

  #begin(method: Buffer, request: Buffer, flags: number, call: Call): void {
    if (this.#isLost) return void setTimeout(call.onEnd, LOST_MS, "connection lost");
    const stream = this.#nextStream;
    this.#nextStream += 2;
    this.#calls.set(stream, call);
    const body = Buffer.concat([Buffer.alloc(MESSAGE_HEAD_BYTES), request]);
    body.writeUInt32BE(request.length, 1);
    const headers = this.#tokenHeader ? Buffer.concat([method, this.#tokenHeader]) : method;
    this.#wire.send(frame(FRAME.headers, FLAG.endHeaders, stream, headers));
    this.#blocked.set(stream, { unsent: body, lastFlags: flags, creditBytes: 0 });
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
    } else if (type === FRAME.headers) {
      const status = this.#statuses.statusIn(payload);
      if ((flags & FLAG.endStream) !== 0)
        this.#end(stream, status === "0" ? undefined : `gRPC status ${status ?? "missing"}`);
    }
  }

  #onData(stream: number, payload: Buffer): void {
    this.#receivedBytes += payload.length;
    if (this.#receivedBytes > RECEIVE_WINDOW_BYTES / 2) {
      this.#wire.send(windowUpdate(this.#receivedBytes));
      this.#receivedBytes = 0;
    }
    const call = this.#calls.get(stream);
    if (call === undefined) return;
    call.unread.push(payload);
    call.missingBytes -= payload.length;
    if (call.missingBytes > 0) return;
    let bytes = call.unread.length === 1 ? payload : Buffer.concat(call.unread);
    while (bytes.length >= MESSAGE_HEAD_BYTES) {
      const end = MESSAGE_HEAD_BYTES + bytes.readUInt32BE(1);
      call.missingBytes = end - bytes.length;
      if (call.missingBytes > 0) break;
      call.onMessage(bytes.subarray(MESSAGE_HEAD_BYTES, end));
      bytes = bytes.subarray(end);
    }
    call.unread = bytes.length === 0 ? [] : [bytes];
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

/** The request headers of a method. */
export function methodOf(path: string): Buffer {
  return literalsOf({
    ":method": "POST",
    ":scheme": "http",
    ":path": path,
    ":authority": "localhost",
    "content-type": "application/grpc",
    te: "trailers",
  });
}

/** HPACK literals that are not indexed (RFC 7541, section 6.2.2). */
function literalsOf(headers: Readonly<Record<string, string>>): Buffer {
  return Buffer.from(
    Object.entries(headers)
      .map((header) => `\0${header.map(counted).join("")}`)
      .join(""),
  );
}
