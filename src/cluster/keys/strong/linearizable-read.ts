/**
 * A client's linearizable read, from its admission through the stage "read" to its response.
 *
 * Requests for a hot key share a read (`request/shared-reads.ts`). That read begins after each of them has arrived and
 * ends before any is answered, so its result is linearizable for all. Each request keeps its own epoch and session.
 */
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import type { Dotted } from "../../../causality/record.ts";
import type { ReadRequest, ReadResult } from "../../../quorum/operation.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { Epoch } from "../../local/node/operation-epochs.ts";
import { type Expiring, readTimeout } from "../../peers/pacing/deadlines.ts";
import type { RequestGate } from "../request/request-gate.ts";
import type { Reader, SharingOptions } from "../request/shared-reads.ts";
import { LAST_WORD_MS } from "./leader-route.ts";
import type { StrongReads } from "./strong-reads.ts";

/** The parts of `StrongKeys` that a read needs. */
interface Keys {
  readonly gate: RequestGate;
  readonly reads: StrongReads;
  resultOf(place: KeyPlace, session: string, single: Dotted | undefined): ReadResult;
}

export class LinearizableRead implements Reader<Dotted | undefined> {
  readonly place: KeyPlace;
  readonly options: SharingOptions;
  readonly #keys: Keys;
  readonly #session: string;
  readonly #deadlineMonoMs: number;
  readonly #waiter: Waiter<ReadResult>;
  readonly #epoch: Epoch;

  /** Throws if the gate refuses the request. */
  constructor(keys: Keys, place: KeyPlace, request: ReadRequest, waiter: Waiter<ReadResult>) {
    const { consistency, timeoutMs, session } = request;
    this.place = place;
    this.options = { consistency, timeoutMs };
    this.#keys = keys;
    this.#session = session;
    this.#deadlineMonoMs = keys.reads.node.clock.monoMs() + timeoutMs;
    this.#waiter = waiter;
    // A linearizable read may write, so a layout change waits for it.
    this.#epoch = keys.gate.enter();
  }

  read(waiter: Waiter<Dotted | undefined>): void {
    const { reads } = this.#keys;
    const timed = new TimedRead(reads, this.#deadlineMonoMs, this.options.timeoutMs, waiter);
    try {
      const fetching = reads.copies.whenCached(this.place);
      if (fetching === undefined) reads.begin(this.place, this.#deadlineMonoMs, timed);
      else this.#readAfter(fetching, timed);
    } catch (thrown) {
      timed.reject(thrown);
    }
  }

  #readAfter(fetching: Promise<void>, timed: TimedRead): void {
    detour(fetching, timed, () => this.#keys.reads.begin(this.place, this.#deadlineMonoMs, timed));
  }

  resolve(single: Dotted | undefined): void {
    let result: ReadResult;
    try {
      result = this.#keys.resultOf(this.place, this.#session, single);
    } catch (thrown) {
      return this.reject(thrown);
    }
    this.#keys.gate.leave(this.#epoch);
    this.#waiter.resolve(result);
  }

  reject(thrown: unknown): void {
    this.#keys.gate.leave(this.#epoch);
    this.#waiter.reject(thrown);
  }
}

/** Requests to other nodes have their own timeouts, but the local disk, on which a leader depends, may hang. */
class TimedRead implements Waiter<Dotted | undefined>, Expiring {
  slot: number = -1;
  readonly deadlineMonoMs: number;
  readonly #reads: StrongReads;
  readonly #timeoutMs: number;
  #waiter: Waiter<Dotted | undefined> | undefined;

  constructor(
    reads: StrongReads,
    deadlineMonoMs: number,
    timeoutMs: number,
    waiter: Waiter<Dotted | undefined>,
  ) {
    this.deadlineMonoMs = deadlineMonoMs + LAST_WORD_MS;
    this.#reads = reads;
    this.#timeoutMs = timeoutMs;
    this.#waiter = waiter;
    reads.node.work.deadlines.add(this);
  }

  resolve(single: Dotted | undefined): void {
    this.#end()?.resolve(single);
  }

  reject(thrown: unknown): void {
    this.#end()?.reject(thrown);
  }

  expire(): void {
    this.reject(readTimeout(this.#timeoutMs));
  }

  /** Returns the waiter only once. */
  #end(): Waiter<Dotted | undefined> | undefined {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    this.#reads.node.work.deadlines.remove(this);
    return waiter;
  }
}
