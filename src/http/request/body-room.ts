/**
 * Reserves memory for large bodies, from their first byte until their write has ended. Otherwise
 * the memory of the process is checked only once a second, and within a second some dozen writers
 * of values near the limit can fill hundreds of MB.
 *
 * Small bodies pass: so many fit into the slack above the guard's limit.
 */
import { HutchError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { lineBytesMax } from "../../ports/memory-shares.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import { GrowingBody, type Room } from "./growing-body.ts";
import type { RequestContext } from "./request-context.ts";

export const SMALL_BYTES_MAX = 64 * 1024;
/**
 * The body in pieces and as a whole, the record with it, its entry in the write-ahead log, and its
 * place in the memtable.
 */
const COPIES = 5;
/** For JSON, its text is added, whole and in members. */
export const JSON_COPIES = 8;
/** As bytes, as text, and in the pieces of both. */
const STREAM_COPIES = 4;
const STREAM_BYTES_MAX = 4 * 1024 * 1024;
/** Of `memory-limit`. Memory that a client may keep for as long as it likes leaves this much to other requests. */
const SPARE_SHARE = 1 / 8;
const GARBAGE_BYTES_MAX = 4 * 1024 * 1024;
/** A stream polls for free memory at this interval, up to the time limit below. */
const LOOK_MS = 50;
export const WAIT_MS_MAX = 10_000;

export class BodyRoom {
  /** No wait makes room for a longer record of a stream. */
  readonly recordBytesMax: number;
  readonly #memory: MemoryPressure | undefined;
  readonly #clock: Clock;
  #takenBytes = 0;
  /**
   * Counts only against new streams. Otherwise their records would wait for memory that they hold
   * themselves.
   */
  #streamBytes = 0;
  #garbageBytes = 0;

  constructor(clock: Clock, memory: MemoryPressure | undefined) {
    this.#clock = clock;
    this.#memory = memory;
    this.recordBytesMax = lineBytesMax(memory);
  }

  /**
   * Runs `task`, which reads the body of the request and is done with it when it settles.
   *
   * @throws HutchError `overloaded`
   */
  async within<Result>(
    context: RequestContext,
    bytesMax: number,
    task: () => Promise<Result>,
    copies = COPIES,
  ): Promise<Result> {
    const takenBytes = this.takeFor(context, bytesMax, copies);
    try {
      return await task();
    } finally {
      this.releaseFor(context, takenBytes);
    }
  }

  /**
   * Reserves memory for the request's body, or lets `BodyReader` do so as one of unknown length arrives. Pass the
   * result to `releaseFor` once the body is written.
   *
   * @throws HutchError `overloaded`
   */
  takeFor(context: RequestContext, bytesMax: number, copies = COPIES): number {
    const { contentLength } = context.head;
    if (contentLength < 0 && bytesMax > SMALL_BYTES_MAX)
      context.growing = new GrowingBody(this.#roomFor(copies), bytesMax);
    // An oversized body is refused before it is read.
    return contentLength > bytesMax ? 0 : this.takeBytes(contentLength, "the body", copies);
  }

  releaseFor(context: RequestContext, takenBytes: number): void {
    context.growing?.release();
    this.release(takenBytes);
  }

  #roomFor(copies: number): Room {
    const counted = (bytes: number): number => (bytes <= SMALL_BYTES_MAX ? 0 : bytes * copies);
    return {
      grow: (fromBytes, bytes) => {
        const moreBytes = counted(bytes) - counted(fromBytes);
        if (moreBytes > 0 && !this.#has(moreBytes)) throw noRoom();
        this.#takenBytes += moreBytes;
      },
      release: (bytes) => this.release(counted(bytes)),
    };
  }

  /**
   * Reserves memory. Pass the result to `release`.
   *
   * @param what for the message
   * @throws HutchError `overloaded`
   */
  takeBytes(bytes: number, what: string, copies = COPIES): number {
    if (bytes <= SMALL_BYTES_MAX) return 0;
    if (!this.#has(bytes * copies)) throw noRoom(what);
    this.#takenBytes += bytes * copies;
    return bytes * copies;
  }

  /** Like `takeBytes`, for commands that wait until their client reads. @throws HutchError `overloaded` */
  takeBacklog(bytes: number): number {
    const spareBytes = (this.#memory?.limitBytes ?? 0) * SPARE_SHARE;
    if (!this.#has(bytes * COPIES + spareBytes)) throw noRoom("the pipeline");
    return this.takeBytes(bytes, "the pipeline");
  }

  /** For bytes that are allocated at once, which the guard then sees by itself. @throws HutchError `overloaded` */
  expectRoomFor(bytes: number): void {
    this.release(this.takeBytes(bytes, "the value", 1));
  }

  /**
   * Runs `task`, which takes the body record by record: the part that has arrived waits in memory.
   * @throws HutchError `overloaded`
   */
  async withinStream<Result>(
    { head: { contentLength } }: RequestContext,
    task: () => Promise<Result>,
  ): Promise<Result> {
    const arrived =
      contentLength < 0 ? STREAM_BYTES_MAX : Math.min(contentLength, STREAM_BYTES_MAX);
    const bytes = arrived * STREAM_COPIES;
    if (bytes > SMALL_BYTES_MAX && !this.#has(this.#streamBytes + bytes)) throw noRoom();
    this.#streamBytes += bytes;
    try {
      return await task();
    } finally {
      this.#streamBytes -= bytes;
    }
  }

  /** For one record of a stream: the client is slowed down rather than refused. @throws HutchError `overloaded` */
  async untilThereIs(recordBytes: number): Promise<void> {
    const dueMs = this.#clock.monoMs() + WAIT_MS_MAX;
    while (recordBytes > SMALL_BYTES_MAX && !this.#has(recordBytes * JSON_COPIES)) {
      if (this.#clock.monoMs() >= dueMs) throw noRoom(`a record of ${recordBytes} bytes`);
      await this.#clock.sleep(LOOK_MS);
    }
  }

  /** The refusal of a record above `recordBytesMax`. */
  tooLarge(): HutchError {
    return new HutchError(
      "value-too-large",
      `Cannot take the record: the node's memory-limit allows a line of ${this.recordBytesMax} bytes; ` +
        "raise that setting to 120 MiB plus 12 times the length of the line",
    );
  }

  /** Call this right after `untilThereIs`, and pass the result to `release` once the record is written. */
  take(recordBytes: number): number {
    const bytes = recordBytes <= SMALL_BYTES_MAX ? 0 : recordBytes * JSON_COPIES;
    this.#takenBytes += bytes;
    return bytes;
  }

  /**
   * For bytes that passed through memory without a reservation. The guard collects garbage only
   * when it is consulted.
   */
  noteGarbage(bytes: number): void {
    this.#garbageBytes += bytes;
    if (this.#garbageBytes < GARBAGE_BYTES_MAX) return;
    this.#garbageBytes = 0;
    this.#memory?.hasRoomFor?.(GARBAGE_BYTES_MAX);
  }

  release(takenBytes: number): void {
    this.#takenBytes -= takenBytes;
  }

  #has(bytes: number): boolean {
    const [memory, allBytes] = [this.#memory, this.#takenBytes + bytes];
    return memory?.makeRoomFor?.(allBytes) ?? memory?.hasRoomFor?.(allBytes) ?? true;
  }
}

function noRoom(what = "the body"): HutchError {
  return new HutchError(
    "overloaded",
    `Cannot take ${what}: the node has no memory left for one of this size; try again, or raise memory-limit`,
  );
}
