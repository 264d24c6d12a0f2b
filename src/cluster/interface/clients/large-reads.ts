/**
 * Reads of values that are large, or may be, within the node's memory (`request/value-memory.ts`).
 *
 * A read of unknown size only shares the pool, so small values are served however short memory is. If it then finds a
 * large value for which the process has no room, it drops that, and waits like a read whose size was known.
 */
import type { ReadRequest, ReadResult } from "../../../quorum/operation.ts";
import { type Need, ValueMemory } from "../../keys/request/value-memory.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { SMALL_VALUE_BYTES_MAX, heldBytesOf } from "../../local/replica/value-sizes.ts";

type NodeParts = NodeWith<"clock" | "ports" | "store" | "data">;
type Reading = ReadResult | Promise<ReadResult>;
/** Without a place it admits the read again, as it must after a wait. */
type ReadNow = (bucket: string, key: Uint8Array, request: ReadRequest, place?: KeyPlace) => Reading;

/** The record, the response, and the part of it that waits for the socket. */
const COPIES = 3;
/** The rest of its timeout is for the read itself. */
const WAITING_SHARE = 3 / 4;

interface LargeRead {
  readonly bucket: string;
  readonly key: Uint8Array;
  readonly request: ReadRequest;
  readonly startedMs: number;
}

export class LargeReads {
  readonly #node: NodeParts;
  readonly #memory: ValueMemory;
  readonly #readNow: ReadNow;

  constructor(node: NodeParts, readNow: ReadNow) {
    this.#node = node;
    this.#memory = new ValueMemory(node);
    this.#readNow = readNow;
  }

  /** Returns `undefined`, without a read, for a key that is taken to be small. */
  read(place: KeyPlace, key: Uint8Array, request: ReadRequest): Reading | undefined {
    const bytes = this.#memory.largeBytesOf(place);
    if (bytes === 0) return undefined;
    const { clock, data } = this.#node;
    const read = { bucket: place.bucket.name, key, request, startedMs: clock.monoMs() };
    if (bytes !== "unknown") return this.#within(read, needOf(bytes, request), place);
    const expectedBytes = data.answers.sizes.expectedIn(read.bucket);
    const need = { bytes: COPIES * expectedBytes, isGuarded: false };
    return this.#keptIfRoom(read, this.#within(read, need, place));
  }

  #keptIfRoom(read: LargeRead, reading: Reading): Reading {
    if (reading instanceof Promise) return reading.then((result) => this.#keptIfRoom(read, result));
    const bytes = heldBytesOf(reading.siblings);
    this.#node.data.answers.sizes.note(read.bucket, bytes);
    if (bytes <= SMALL_VALUE_BYTES_MAX) return reading;
    const need = needOf(bytes, read.request);
    return !need.isGuarded || this.#memory.tryPass(need) ? reading : this.#within(read, need);
  }

  /** @param place of a read that has not waited since it was admitted */
  #within(read: LargeRead, need: Need, place?: KeyPlace): Reading {
    const deadlineMs = read.startedMs + WAITING_SHARE * read.request.timeoutMs;
    const waiting = this.#memory.take(read.bucket, need, deadlineMs, read.request.onShortage);
    if (waiting === undefined) return this.#holding(read, need, place);
    return waiting.then(() => this.#holding(read, need));
  }

  #holding(read: LargeRead, need: Need, place?: KeyPlace): Reading {
    const request = place === undefined ? this.#withTimeLeft(read) : read.request;
    let reading: Reading | undefined;
    try {
      reading = this.#readNow(read.bucket, read.key, request, place);
      return reading instanceof Promise
        ? reading.finally(() => this.#memory.release(need))
        : reading;
    } finally {
      if (!(reading instanceof Promise)) this.#memory.release(need);
    }
  }

  #withTimeLeft({ request, startedMs }: LargeRead): ReadRequest {
    const waitedMs = Math.floor(this.#node.clock.monoMs() - startedMs);
    return { ...request, timeoutMs: Math.max(1, request.timeoutMs - waitedMs) };
  }
}

function needOf(valueBytes: number, { isValueUnused }: ReadRequest): Need {
  return { bytes: COPIES * valueBytes, isGuarded: isValueUnused !== true };
}
