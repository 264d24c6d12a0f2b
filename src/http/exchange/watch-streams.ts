/**
 * The open watches of a node as responses: their limits, and one timer for all of them.
 *
 * The timer sends an empty line to a watch that has no event yet. It ends one that is no longer allowed, and under
 * memory pressure one whose client has stopped reading. That client resumes from its last id.
 */
import { utf8 } from "../../base/bytes.ts";
import { Semaphore } from "../../base/concurrency/semaphore.ts";
import { HutchError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import type { WatchEvent, WatchEvents } from "../../quorum/operation.ts";
import { AnswerPlaces } from "../request/answer-places.ts";

export const WATCHES_MAX = 10_000;
/** Each costs every other node a pending request. One token may watch half of them. */
export const WATCHED_BUCKETS_MAX = 256;
/** However short memory and descriptors are. */
const WATCHES_MIN = 256;
/** The memory limit has this much for each watch, of which an idle one takes a fraction. */
const MEMORY_BYTES_PER_WATCH = 64 * 1024;
/** Clients wait some seconds for the beginning of a response, and then for each piece of it. */
const SILENT_MS = 2000;
const SWEEP_MS = 1000;
/** Thousands of watches may arrive at once. So many join or respond in one turn, and other requests run in between. */
const STEPS_PER_TURN = 32;
const EMPTY_LINE = utf8("\n");

/** Leaves half of the descriptors to the store and to other clients. */
export function watchLimit(memoryBytes = Infinity, descriptors = Infinity): number {
  const room = Math.floor(Math.min(memoryBytes / MEMORY_BYTES_PER_WATCH, descriptors / 2));
  return Math.max(WATCHES_MIN, Math.min(WATCHES_MAX, room));
}

/** The request behind a stream. */
export interface WatchClient {
  readonly token: string | undefined;
  readonly bucket: string;
  open(): Promise<WatchEvents>;
  mayGoOn(): boolean;
  encode(event: WatchEvent): string;
  failed(thrown: unknown): void;
}

export class WatchStreams {
  readonly limit: number;
  readonly #clock: Clock;
  readonly #memory: MemoryPressure | undefined;
  readonly #places: AnswerPlaces;
  readonly #buckets = new WatchedBuckets();
  readonly #open = new Set<WatchStream>();
  readonly #steps = new Semaphore(STEPS_PER_TURN);
  #timer: Timer | undefined;

  constructor(clock: Clock, memory: MemoryPressure | undefined, limit: number) {
    this.limit = limit;
    this.#clock = clock;
    this.#memory = memory;
    this.#places = new AnswerPlaces(memory, limit);
  }

  get openCount(): number {
    return this.#open.size;
  }

  /** Throws `overloaded`, and what `client.open` throws. */
  async open(client: WatchClient): Promise<ReadableStream<Uint8Array>> {
    this.#buckets.requireRoom(client);
    const releasePlace = this.#takePlace(client.token);
    this.#buckets.count(client, 1);
    const release = (): void => {
      releasePlace();
      this.#buckets.count(client, -1);
    };
    try {
      const events = await client.open();
      await this.untilTurn();
      const stream = new WatchStream(client, events, () => {
        release();
        this.#open.delete(stream);
        if (this.#open.size === 0) this.#timer?.cancel();
      });
      if (this.#open.add(stream).size === 1) this.#sweepLater();
      return new ReadableStream(stream);
    } catch (thrown) {
      release();
      throw thrown;
    }
  }

  /** The connections bound the number of callers. */
  async untilTurn(): Promise<void> {
    await this.#steps.take();
    void this.#clock.sleep(0).then(() => this.#steps.giveBack());
  }

  #takePlace(token: string | undefined): () => void {
    this.#places.requireMemory();
    try {
      return this.#places.take(token);
    } catch (cause) {
      throw new HutchError(
        "overloaded",
        `Cannot begin another watch: this node takes ${this.limit}, and half as many of one token; ` +
          "use another node, or raise watches-max",
        { cause },
      );
    }
  }

  #sweepLater(): void {
    this.#timer = this.#clock.after(SWEEP_MS, () => {
      this.#sweepLater();
      const isMemoryShort = this.#memory?.isOver === true;
      for (const stream of this.#open) stream.sweep(isMemoryShort);
    });
  }
}

/** Counts the watches of each bucket, so that one token cannot take all buckets of the node. */
class WatchedBuckets {
  /** By token, and under `undefined` for the whole node. No entry is empty or zero. */
  readonly #counts = new Map<string | undefined, Map<string, number>>();

  /** Throws `overloaded`. */
  requireRoom({ token, bucket }: WatchClient): void {
    for (const holder of new Set([undefined, token])) {
      const counts = this.#counts.get(holder);
      const limit = holder === undefined ? WATCHED_BUCKETS_MAX : WATCHED_BUCKETS_MAX / 2;
      if (counts === undefined || counts.has(bucket) || counts.size < limit) continue;
      throw new HutchError(
        "overloaded",
        `Cannot watch bucket "${bucket}": this node takes ${WATCHED_BUCKETS_MAX} buckets, and ` +
          "half as many of one token; use another node, or prefixes in fewer buckets",
      );
    }
  }

  count({ token, bucket }: WatchClient, change: 1 | -1): void {
    for (const holder of new Set([undefined, token])) {
      const counts = this.#counts.getOrInsertComputed(holder, () => new Map());
      const count = (counts.get(bucket) ?? 0) + change;
      if (count > 0) counts.set(bucket, count);
      else counts.delete(bucket);
      if (counts.size === 0) this.#counts.delete(holder);
    }
  }
}

/** Produces the text only as fast as it is read. */
class WatchStream {
  readonly #client: WatchClient;
  readonly #events: WatchEvents;
  readonly #onEnd: () => void;
  /** `undefined` after the end. */
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined;
  #silentMs = 0;

  constructor(client: WatchClient, events: WatchEvents, onEnd: () => void) {
    this.#client = client;
    this.#events = events;
    this.#onEnd = onEnd;
  }

  start(controller: ReadableStreamDefaultController<Uint8Array>): void {
    this.#controller = controller;
  }

  async pull(): Promise<void> {
    try {
      const next = await this.#events.next();
      if (next.done === true || !this.#client.mayGoOn()) return this.#end()?.close();
      let text = "";
      for (const event of next.value) text += this.#client.encode(event);
      this.#send(utf8(text));
    } catch (thrown) {
      this.#client.failed(thrown);
      // Logged already; an error of ours would be printed once more by the server.
      this.#end()?.error(undefined);
    }
  }

  cancel(): void {
    this.#end();
  }

  sweep(isMemoryShort: boolean): void {
    this.#silentMs += SWEEP_MS;
    if (this.#silentMs < SILENT_MS) return;
    if (!this.#client.mayGoOn()) this.#end()?.close();
    else if ((this.#controller?.desiredSize ?? 0) > 0) this.#send(EMPTY_LINE);
    else if (isMemoryShort) this.#end()?.error(undefined);
  }

  #send(bytes: Uint8Array): void {
    this.#silentMs = 0;
    this.#controller?.enqueue(bytes);
  }

  /** Returns the controller, unless the stream has ended before. */
  #end(): ReadableStreamDefaultController<Uint8Array> | undefined {
    const controller = this.#controller;
    if (controller === undefined) return undefined;
    this.#controller = undefined;
    this.#onEnd();
    // It may be in the middle of a wait, or not have begun.
    void this.#events.return();
    return controller;
  }
}
