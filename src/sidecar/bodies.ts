/**
 * The bodies of callers. A short one is kept whole, so that it can go to another node. A long one is streamed.
 *
 * Invariant: a body that is too slow ends its request. The node's `BodyReader` judges one that the sidecar awaits, and
 * the node itself any other, because only the node can report what an import has stored until then.
 */
import { joinBytes } from "../base/bytes.ts";
import { HutchError } from "../base/errors.ts";
import type { Platform } from "../client/platform/platform.ts";
import type { OutgoingBody } from "../client/wire/wire.ts";
import {
  BodyReader,
  comesFirst,
  endsConnection,
  isLastRequest,
} from "../http/request/body-reader.ts";
import { GrowingBody, type Room } from "../http/request/growing-body.ts";
import type { HttpLimits } from "../http/request/limits.ts";
import type { Admission } from "./admission.ts";
import type { Effect } from "./effects.ts";
import type { Incoming } from "./incoming.ts";
import { BODY_BYTES_MAX } from "./limits.ts";
import type { Tenant } from "./tenants.ts";
import { clockOf } from "./timing.ts";

type Pieces = AsyncIterableIterator<Uint8Array>;

/** The length of a body that is read whole; otherwise 0. A streamed one is a `GrowingBody`. */
export function keptBytesOf(incoming: Incoming): number {
  const { contentLength } = incoming.head;
  return takesBody(incoming) && !isStreamed(incoming) ? Math.max(contentLength, 0) : 0;
}

/** `fetch` sends none with a read. */
function takesBody({ isRead, method }: Incoming): boolean {
  return !isRead && method !== "OPTIONS";
}

function isStreamed({ head }: Incoming): boolean {
  return head.isChunked || head.contentLength > BODY_BYTES_MAX;
}

export class Bodies {
  readonly #platform: Platform;
  readonly #admission: Admission;
  readonly #reader: BodyReader;

  constructor(platform: Platform, admission: Admission, limits: HttpLimits) {
    this.#platform = platform;
    this.#admission = admission;
    this.#reader = new BodyReader(clockOf(platform), limits);
  }

  /** Passes the request's body to `send`. @throws HutchError `body-timeout` and `overloaded`; ClientAborted */
  use<Answer extends { readonly status: number }>(
    incoming: Incoming,
    tenant: Tenant,
    effect: Effect,
    send: (body?: Uint8Array | StreamedBody) => Promise<Answer>,
  ): Promise<Answer> {
    if (keptBytesOf(incoming) > 0) return this.#reader.read(incoming, BODY_BYTES_MAX).then(send);
    if (!takesBody(incoming) || !isStreamed(incoming)) return send();
    // A body of unknown length is awaited in case it is short, unless a node may act on its beginning.
    return this.#stream(incoming, tenant, incoming.head.isChunked && effect !== "other", send);
  }

  async #stream<Answer extends { readonly status: number }>(
    incoming: Incoming,
    tenant: Tenant,
    isReadAhead: boolean,
    send: (body: Uint8Array | StreamedBody) => Promise<Answer>,
  ): Promise<Answer> {
    // The head has announced a body.
    const source = isReadAhead ? this.#reader.chunks(incoming) : incoming.request.body!.values();
    const body = new StreamedBody(source, this.#platform, this.#admission.roomOf(tenant));
    let status = 503;
    try {
      const answer = await send(isReadAhead ? await body.wholeIfShort() : body);
      status = answer.status;
      return answer;
    } finally {
      body.release();
      if (status >= 400) await this.#refuseRest(incoming, body.takeRest(), status);
    }
  }

  /** Many callers read a refusal only after they have sent their body. The runtime drops it on a kept connection. */
  async #refuseRest(incoming: Incoming, rest: Pieces, status: number): Promise<void> {
    if (status !== 408 && isLastRequest(incoming)) await this.#reader.dropRest(rest);
    // It waits for a piece that was asked for, and rejects if the caller leaves instead.
    rest.return?.().catch(() => undefined);
  }

  expectNone(incoming: Incoming): Promise<void> {
    return this.#reader.expectNone(incoming);
  }

  /** Treats the connection of a refused request as a node does. */
  refuse(incoming: Incoming, response: Response): Response | Promise<Response> {
    if (endsConnection(incoming, response.status)) response.headers.set("Connection", "close");
    return comesFirst(incoming, false)
      ? this.#reader.drop(incoming).then(() => response)
      : response;
  }
}

/** Takes a piece from the caller when the node's connection can accept one. Its start is kept for another node. */
export class StreamedBody implements OutgoingBody {
  movedMs: number = -Infinity;
  isRepeatable: boolean = true;
  readonly #source: Pieces;
  readonly #platform: Platform;
  readonly #kept: GrowingBody;
  readonly #pieces: Uint8Array[] = [];
  #isEnded = false;
  /** An attempt that was given up may have begun this read. */
  #reading: Promise<void> | undefined;
  #attemptCount = 0;
  /** Why the caller's body was refused, which is no fault of a node. */
  #refusal: HutchError | undefined;

  constructor(source: Pieces, platform: Platform, room: Room) {
    this.#source = source;
    this.#platform = platform;
    this.#kept = new GrowingBody(room, BODY_BYTES_MAX);
  }

  async wholeIfShort(): Promise<Uint8Array | StreamedBody> {
    while (!this.#isEnded && this.#kept.arrivedBytes <= BODY_BYTES_MAX) await this.#read();
    return this.#isEnded ? joinBytes(this.#pieces) : this;
  }

  send(url: string, request: RequestInit): Promise<Response> {
    if (!this.isRepeatable)
      throw new HutchError("unavailable", "Cannot send the body to another node: it is too long");
    const attempt = ++this.#attemptCount;
    let [next, sentBytes] = [0, 0];
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      if (attempt === this.#attemptCount && next === this.#pieces.length && !this.#isEnded)
        await this.#read();
      if (attempt !== this.#attemptCount) throw new Error("another attempt has the body");
      if (sentBytes >= BODY_BYTES_MAX) this.release();
      if (!this.isRepeatable) {
        this.#pieces.splice(0, next);
        next = 0;
      }
      const piece = this.#pieces[next++];
      if (piece === undefined) return controller.close();
      sentBytes += piece.length;
      this.movedMs = this.#platform.nowMs();
      controller.enqueue(piece);
    };
    const body = new ReadableStream({ pull }, { highWaterMark: 0 });
    return this.#platform.send(url, { ...request, body }).catch((thrown: unknown) => {
      throw this.#refusal ?? thrown;
    });
  }

  /** Keeps no further piece once it is sent. */
  release(): void {
    this.isRepeatable = false;
    this.#kept.release();
  }

  /** Breaks the attempt that is still sending, and returns the pieces that it has not taken. */
  takeRest(): Pieces {
    this.#attemptCount++;
    return this.#source;
  }

  #read(): Promise<void> {
    return (this.#reading ??= this.#take());
  }

  async #take(): Promise<void> {
    try {
      const { done, value } = await this.#source.next();
      this.#reading = undefined;
      if (done === true) return void (this.#isEnded = true);
      this.#pieces.push(value);
      if (this.isRepeatable) this.#keep(value.length);
    } catch (thrown) {
      this.release();
      if (thrown instanceof HutchError) this.#refusal = thrown;
      throw thrown;
    }
  }

  /** Without room, a body that no node has seen is refused. Any other goes on to its node, but to no second one. */
  #keep(bytes: number): void {
    try {
      this.#kept.add(bytes);
    } catch (thrown) {
      if (this.#attemptCount === 0) throw thrown;
      this.release();
    }
  }
}
