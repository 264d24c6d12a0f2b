/**
 * Request bodies: bounded in size and in slowness.
 *
 * 1. A `Content-Length` above the limit is refused before a byte is read; a chunked body when it
 *    crosses.
 * 2. A small body of known length is read in one call. It has `bodyGraceMs`, or the time that the
 *    minimum rate gives it where that is longer.
 * 3. Any other body is read chunk by chunk. Only time spent *waiting for the client* counts, so a
 *    server that is slow to take the body never blames the client for it.
 *
 * 4. Each slow body holds a connection and memory, so their number is limited per address and in
 *    total; the younger ones are refused.
 *
 * One timer watches all waiting bodies once a second and is off while none waits.
 */
import { joinBytes } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { DROPPED_BYTES_MAX } from "../../base/refused-body.ts";
import { SlotSet, type Slotted } from "../../base/collections/slots.ts";
import type { Timer, TimerClock } from "../../ports/clock.ts";
import type { BodyObserver, RequestContext } from "./request-context.ts";
import type { HttpCounters } from "./http-counters.ts";
import { PATIENCE_SECONDS } from "./large-answers.ts";
import type { HttpLimits } from "./limits.ts";

/** Larger ones are read in chunks; at the minimum rate this much takes 8 s. */
const WHOLE_BYTES_MAX = 32 * 1024;
const SWEEP_MS = 1000;
const DROPPING_MS_MAX = 5000;
const TAKES_BODY: ReadonlySet<string> = new Set(["PUT", "POST", "PATCH"]);

/** The client has disconnected, so no response can be sent. */
export class ClientAborted extends Error {
  override readonly name = "ClientAborted";
}

interface WaitingBody extends Slotted {
  readonly exchange: RequestContext;
  /** When the body was begun. */
  readonly sinceMs: number;
  readonly dueMs: number;
  readonly reject: (error: Error) => void;
}

export class BodyReader {
  readonly #clock: TimerClock;
  readonly #limits: HttpLimits;
  readonly #counters: HttpCounters | undefined;
  /** Bounded by the server's connections. */
  readonly #waiting = new SlotSet<WaitingBody>();
  #timer: Timer | undefined = undefined;

  constructor(clock: TimerClock, limits: HttpLimits, counters?: HttpCounters) {
    this.#clock = clock;
    this.#limits = limits;
    this.#counters = counters;
  }

  /**
   * The whole body.
   *
   * @param way advice on sending a larger body, for the message; "" for none
   * @throws HutchError `value-too-large` above `bytesMax`, `body-timeout`, `overloaded`; ClientAborted
   */
  read(exchange: RequestContext, bytesMax: number, way = ""): Promise<Uint8Array> {
    const { hold } = exchange;
    return hold === undefined
      ? this.#read(exchange, bytesMax, way)
      : this.#readObserved(hold, exchange, bytesMax, way);
  }

  /** It is apart, so that `read` allocates no scope for a closure. */
  #readObserved(
    hold: BodyObserver,
    exchange: RequestContext,
    bytesMax: number,
    way: string,
  ): Promise<Uint8Array> {
    return hold.receive(() => this.#read(exchange, bytesMax, way));
  }

  #read(exchange: RequestContext, bytesMax: number, way: string): Promise<Uint8Array> {
    const { contentLength } = exchange.head;
    if (contentLength > bytesMax) return Promise.reject(tooLarge(bytesMax, way));
    if (contentLength < 0 || contentLength > WHOLE_BYTES_MAX)
      return this.#readChunks(exchange, bytesMax, way);
    const { bodyGraceMs, bodyBytesPerSecondMin } = this.#limits;
    const allowedMs = Math.max(bodyGraceMs, (contentLength / bodyBytesPerSecondMin) * 1000);
    const nowMs = this.#clock.monoMs();
    return this.#within(exchange.request.bytes(), exchange, nowMs, nowMs + allowedMs);
  }

  async #readChunks(exchange: RequestContext, bytesMax: number, way: string): Promise<Uint8Array> {
    const chunks: Uint8Array[] = [];
    let length = 0;
    const arriving = this.chunks(exchange);
    for (;;) {
      const next = await arriving.next();
      if (next.done === true) break;
      length += next.value.length;
      try {
        if (length > bytesMax) throw tooLarge(bytesMax, way);
        exchange.growing?.add(next.value.length);
      } catch (refusal) {
        // The rest may take seconds, in which other bodies need this memory.
        chunks.length = 0;
        exchange.growing?.release();
        await this.dropRest(arriving);
        throw refusal;
      }
      chunks.push(next.value);
    }
    return chunks.length === 1 ? chunks[0]! : joinBytes(chunks);
  }

  /**
   * Awaits the end of a request that `isOpenDelete`, which then counts as one without a body.
   *
   * @throws HutchError `bad-request` at the first byte, `body-timeout`; ClientAborted
   */
  async expectNone(exchange: RequestContext): Promise<void> {
    for await (const chunk of this.chunks(exchange)) if (chunk.length > 0) throw unwanted(exchange);
    exchange.head.isChunked = false;
  }

  /** Reads and discards an unwanted body, for a limited time. */
  drop(exchange: RequestContext): Promise<void> {
    return this.dropRest(this.chunks(exchange));
  }

  /** Does the same for a body that was partly read. */
  dropRest(arriving: AsyncIterable<Uint8Array>): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(DROPPING_MS_MAX, resolve);
      // A timeout or a disconnect is irrelevant here, because the body was already refused.
      void dropAll(arriving)
        .catch(() => undefined)
        .then(() => {
          timer.cancel();
          resolve();
        });
    });
  }

  /** The body as it arrives, at no less than the minimum rate. */
  async *chunks(exchange: RequestContext): AsyncGenerator<Uint8Array, void, undefined> {
    const { body } = exchange.request;
    if (body === null) return;
    const reader = body.getReader();
    const beginMs = this.#clock.monoMs();
    let receivedBytes = 0;
    let waitedMs = 0;
    try {
      for (;;) {
        const startMs = this.#clock.monoMs();
        const allowedMs = this.#allowanceMs(receivedBytes) - waitedMs;
        const piece = this.#within(reader.read(), exchange, beginMs, startMs + allowedMs);
        const next = await (exchange.hold?.receive(() => piece) ?? piece);
        waitedMs += this.#clock.monoMs() - startMs;
        if (next.done) return;
        receivedBytes += next.value.length;
        yield next.value;
      }
    } finally {
      // Harmless at the end of the body. Before the end, it signals that the rest is not needed.
      reader.cancel().catch(() => undefined);
    }
  }

  /** How long a client may take for the first `receivedBytes` and the next chunk. */
  #allowanceMs(receivedBytes: number): number {
    return this.#limits.bodyGraceMs + (receivedBytes / this.#limits.bodyBytesPerSecondMin) * 1000;
  }

  /** `reading`, unless the client leaves or needs until `dueMs` for it. @param sinceMs when the body was begun */
  #within<Read>(
    reading: Promise<Read>,
    exchange: RequestContext,
    sinceMs: number,
    dueMs: number,
  ): Promise<Read> {
    return new Promise((resolve, reject) => {
      const waiting: WaitingBody = { slot: -1, exchange, sinceMs, dueMs, reject };
      this.#waiting.add(waiting);
      this.#timer ??= this.#clock.after(SWEEP_MS, () => this.#sweep());
      reading.then(
        (read) => {
          this.#waiting.delete(waiting);
          resolve(read);
        },
        (error: unknown) => {
          this.#waiting.delete(waiting);
          this.#counters?.clientAborted.add();
          reject(new ClientAborted(messageOf(error)));
        },
      );
    });
  }

  #refuse(waiting: WaitingBody, error: HutchError): void {
    this.#waiting.delete(waiting);
    this.#counters?.slowBodies.add();
    waiting.reject(error);
  }

  /** The oldest bodies are kept. */
  #thinOut(nowMs: number): void {
    const { slowBodiesMax, slowBodiesPerAddressMax } = this.#limits;
    if (this.#waiting.size <= Math.min(slowBodiesMax, slowBodiesPerAddressMax)) return;
    const counts = new Map<string, number>();
    let count = 0;
    for (const waiting of this.#waiting) {
      if (nowMs - waiting.sinceMs < SWEEP_MS) continue;
      const { clientAddress } = waiting.exchange;
      const ofAddress = (counts.get(clientAddress) ?? 0) + 1;
      if (count >= slowBodiesMax || ofAddress > slowBodiesPerAddressMax) {
        this.#refuse(waiting, tooMany());
        continue;
      }
      counts.set(clientAddress, ofAddress);
      count++;
    }
  }

  /**
   * A body may take hours: the runtime sees its connection as idle, and its token may be revoked
   * meanwhile.
   */
  #goOn(waiting: WaitingBody): void {
    waiting.exchange.allowSilence(PATIENCE_SECONDS);
    try {
      waiting.exchange.requireAllowed();
    } catch (thrown) {
      this.#waiting.delete(waiting);
      waiting.reject(thrown as Error);
    }
  }

  #sweep(): void {
    this.#timer = undefined;
    const nowMs = this.#clock.monoMs();
    for (const waiting of this.#waiting) {
      if (waiting.dueMs <= nowMs) this.#refuse(waiting, tooSlow(this.#limits));
      else this.#goOn(waiting);
    }
    this.#thinOut(nowMs);
    if (this.#waiting.size > 0) this.#timer = this.#clock.after(SWEEP_MS, () => this.#sweep());
  }
}

/**
 * Many clients read the response only after sending their body. If the connection closes earlier,
 * the data in flight makes them lose the response. So the runtime reads and discards the rest (RFC
 * 9112, section 9.6), however large it is; a client that reads meanwhile stops sending. The
 * exceptions are a body that is too slow, and one of unknown length that is unstarted or unwanted.
 */
export function endsConnection(
  { request, head, pathStart }: RequestContext,
  status: number,
): boolean {
  const { contentLength, isChunked } = head;
  if (status === 408 || pathStart < 0) return contentLength > 0 || isChunked;
  return isChunked && (!request.bodyUsed || request.method === "DELETE");
}

/** Some clients of HTTP/2 end every request with an empty frame, so its head cannot tell whether a body follows. */
export function isOpenDelete({ head, method }: RequestContext): boolean {
  return head.isChunked && method === "DELETE";
}

/**
 * Whether a refused body has to be read before the response, because the connection closes with the
 * response.
 *
 * @param isSentAway the server closes it for a reason of its own
 */
export function comesFirst(exchange: RequestContext, isSentAway: boolean): boolean {
  const { request, head, pathStart } = exchange;
  if (request.bodyUsed || pathStart < 0 || !TAKES_BODY.has(request.method)) return false;
  if (head.isChunked) return true;
  return head.contentLength > 0 && (isSentAway || isLastRequest(exchange));
}

/** The client has asked to close the connection with the response. */
export function isLastRequest({ request }: RequestContext): boolean {
  return request.headers.get("connection")?.toLowerCase() === "close";
}

async function dropAll(arriving: AsyncIterable<Uint8Array>): Promise<void> {
  let length = 0;
  for await (const chunk of arriving) {
    length += chunk.length;
    if (length > DROPPED_BYTES_MAX) return;
  }
}

export function tooLarge(bytesMax: number, way: string): HutchError {
  const most = `want at most ${bytesMax} bytes${way === "" ? "" : `; ${way}`}`;
  return new HutchError("value-too-large", `Cannot take the body: ${most}`);
}

export function unwanted({ method }: RequestContext): HutchError {
  return new HutchError("bad-request", `Cannot take a chunked body with ${method}; send no body`);
}

function tooMany(): HutchError {
  return new HutchError(
    "body-timeout",
    "Cannot wait for the body: it comes slowly, and too many others from there or in all do, too",
  );
}

function tooSlow(limits: HttpLimits): HutchError {
  return new HutchError(
    "body-timeout",
    "Cannot take the body: it comes too slowly, want at least " +
      `${limits.bodyBytesPerSecondMin} bytes per second after ${limits.bodyGraceMs} ms`,
  );
}
