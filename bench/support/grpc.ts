/** A gRPC connection. A call succeeds only with a message and `grpc-status: 0`. */
import type { Done, Endpoint } from "./caller.ts";
import { StatusReader } from "./grpc-status.ts";
import { Http2Connection, type Receiver, literalsOf } from "./http2-connection.ts";

/** A compression flag and a length. */
const MESSAGE_HEAD_BYTES = 5;

type OnMessage = (message: Buffer) => void;
type OnEnd = (problem: string | undefined) => void;

export class Channel {
  #connection!: Http2Connection;
  #tokenHeader: Buffer | undefined;
  readonly #statuses = new StatusReader();

  static async open(target: Endpoint): Promise<Channel> {
    const channel = new Channel();
    if (target.token !== undefined) channel.#tokenHeader = literalsOf({ token: target.token });
    channel.#connection = await Http2Connection.open(target);
    return channel;
  }

  /** A unary call. */
  call(method: Buffer, request: Buffer, done: Done): void {
    let response: Buffer | undefined;
    const call = new Call(
      this.#statuses,
      (message) => (response = message),
      (problem) => done(problem ?? response ?? "no response"),
    );
    this.#begin(method, request, call, true);
  }

  /** Sends one request on a stream that stays open. */
  stream(method: Buffer, request: Buffer, onMessage: OnMessage, onEnd: OnEnd): void {
    this.#begin(method, request, new Call(this.#statuses, onMessage, onEnd), false);
  }

  /** Open calls get no result. */
  close(): void {
    this.#connection.close();
  }

  #begin(method: Buffer, request: Buffer, call: Call, isLast: boolean): void {
    const body = Buffer.concat([Buffer.alloc(MESSAGE_HEAD_BYTES), request]);
    body.writeUInt32BE(request.length, 1);
    const headers = this.#tokenHeader ? Buffer.concat([method, this.#tokenHeader]) : method;
    this.#connection.request(headers, body, call, isLast);
  }
}

class Call implements Receiver {
  readonly #statuses: StatusReader;
  readonly #onMessage: OnMessage;
  readonly #onEnd: OnEnd;
  #status: string | undefined;
  /** The start of a message whose rest is in a later frame. */
  #unread: Buffer[] = [];
  /** Of that message, once its head is known. */
  #missingBytes = 0;

  constructor(statuses: StatusReader, onMessage: OnMessage, onEnd: OnEnd) {
    this.#statuses = statuses;
    this.#onMessage = onMessage;
    this.#onEnd = onEnd;
  }

  onHeaders(block: Buffer): void {
    this.#status = this.#statuses.statusIn(block);
  }

  onData(payload: Buffer): void {
    this.#unread.push(payload);
    this.#missingBytes -= payload.length;
    if (this.#missingBytes > 0) return;
    let bytes = this.#unread.length === 1 ? payload : Buffer.concat(this.#unread);
    while (bytes.length >= MESSAGE_HEAD_BYTES) {
      const end = MESSAGE_HEAD_BYTES + bytes.readUInt32BE(1);
      this.#missingBytes = end - bytes.length;
      if (this.#missingBytes > 0) break;
      this.#onMessage(bytes.subarray(MESSAGE_HEAD_BYTES, end));
      bytes = bytes.subarray(end);
    }
    this.#unread = bytes.length === 0 ? [] : [bytes];
  }

  onEnd(problem?: string): void {
    const status = this.#status;
    this.#onEnd(problem ?? (status === "0" ? undefined : `gRPC status ${status ?? "missing"}`));
  }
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
