/**
 * `Put` and the linearizable `Range` of etcd over gRPC. The HTTP/2 frames are written by hand (RFC 9113), so that this
 * client takes as little CPU time from the servers as the load generator of hutch does.
 */
import type { Target } from "../../src/load/lane.ts";
import { type Caller, type Done, Wire } from "./caller.ts";

const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 } as const;
const FLAG = { endStream: 1, ack: 1, endHeaders: 4 } as const;
const FRAME_HEAD_BYTES = 9;
const INITIAL_WINDOW_BYTES = 65_535;
const RECEIVE_WINDOW_BYTES = 2 ** 30;

interface Call {
  readonly done: Done;
  /** A failed call has only trailers. */
  message: Buffer | undefined;
}

export async function etcdCaller(target: Target): Promise<Caller> {
  const channel = new Channel();
  await channel.open(target);
  const [range, put] = [headersOf("Range"), headersOf("Put")];
  return {
    read: (key, done) => channel.call(range, field(1, Buffer.from(key)), done),
    write: (key, value, done) =>
      channel.call(put, Buffer.concat([field(1, Buffer.from(key)), field(2, value)]), done),
    close: () => channel.close(),
  };
}

class Channel {
  #wire!: Wire;
  readonly #calls = new Map<number, Call>();
  /** The requests that wait for the server's flow-control window. */
  readonly #blocked: { readonly frames: Buffer[]; readonly bytes: number }[] = [];
  #nextStream = 1;
  #sendWindowBytes = INITIAL_WINDOW_BYTES;
  #receivedBytes = 0;

  async open(target: Target): Promise<void> {
    this.#wire = await Wire.open(target, (bytes) => this.#parse(bytes));
    const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    this.#wire.send(
      preface,
      frame(FRAME.settings, 0, 0, Buffer.alloc(0)),
      windowUpdate(RECEIVE_WINDOW_BYTES),
    );
  }

  call(headers: Buffer, message: Buffer, done: Done): void {
    const stream = this.#nextStream;
    this.#nextStream += 2;
    this.#calls.set(stream, { done, message: undefined });
    const body = Buffer.concat([Buffer.alloc(5), message]);
    body.writeUInt32BE(message.length, 1);
    const frames = [
      frame(FRAME.headers, FLAG.endHeaders, stream, headers),
      frame(FRAME.data, FLAG.endStream, stream, body),
    ];
    this.#blocked.push({ frames, bytes: body.length });
    this.#sendUnblocked();
  }

  close(): void {
    this.#wire.close();
  }

  #sendUnblocked(): void {
    while (this.#blocked.length > 0 && this.#blocked[0]!.bytes <= this.#sendWindowBytes) {
      const { frames, bytes } = this.#blocked.shift()!;
      this.#sendWindowBytes -= bytes;
      this.#wire.send(...frames);
    }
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
      this.#wire.send(frame(type, FLAG.ack, 0, type === FRAME.ping ? payload : Buffer.alloc(0)));
    return length;
  }

  #onStreamFrame(type: number, flags: number, stream: number, payload: Buffer): void {
    if (type === FRAME.data && (this.#receivedBytes += payload.length) > RECEIVE_WINDOW_BYTES / 2) {
      this.#wire.send(windowUpdate(this.#receivedBytes));
      this.#receivedBytes = 0;
    }
    const call = this.#calls.get(stream);
    if (call === undefined) return;
    if (type === FRAME.data)
      call.message = call.message ? Buffer.concat([call.message, payload]) : payload;
    const isEnd =
      type === FRAME.reset || (type === FRAME.headers && (flags & FLAG.endStream) !== 0);
    if (!isEnd) return;
    this.#calls.delete(stream);
    call.done(call.message ?? "gRPC error");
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
function headersOf(method: string): Buffer {
  const headers = {
    ":method": "POST",
    ":scheme": "http",
    ":path": `/etcdserverpb.KV/${method}`,
    ":authority": "etcd",
    "content-type": "application/grpc",
    te: "trailers",
  };
  const counted = (text: string): string => String.fromCharCode(text.length) + text;
  return Buffer.from(
    Object.entries(headers)
      .map((header) => `\0${header.map(counted).join("")}`)
      .join(""),
  );
}

/** A length-delimited field of Protocol Buffers, below 16 KiB. */
function field(number: number, bytes: Buffer): Buffer {
  const { length } = bytes;
  const size = length < 128 ? [length] : [(length & 127) | 128, length >> 7];
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...size]), bytes]);
}
