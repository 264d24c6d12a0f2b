/**
 * Deadlines of many operations with one timer: a timer per request would cost more than the request.
 *
 * `within` settles as its promise does, or rejects at the first look after the deadline; looks are `LOOK_EVERY_MS`
 * apart and happen only while something is waiting. The operation itself goes on: nothing here cancels it.
 *
 * `alarm` is the same without a promise: something to do unless it is called off before. What has one deadline for all
 * of its life can be the entry itself: `add`, `remove`.
 */
import { HutchError } from "../../../base/errors.ts";
import { SlotSet, type Slotted } from "../../../base/collections/slots.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";

const LOOK_EVERY_MS = 10;

export interface Expiring extends Slotted {
  readonly deadlineMonoMs: number;
  /** Called once, at the first look after the deadline. */
  expire(): void;
}

export function readTimeout(timeoutMs: number): HutchError {
  return new HutchError(
    "read-timeout",
    `Cannot respond: the value was not durable within ${timeoutMs} ms`,
  );
}

export class Deadlines {
  private readonly clock: Clock;
  /** Bounded by the operations in flight, which the server limits. */
  private readonly waiting = new SlotSet<Expiring>();
  private timer: Timer | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** @param late makes the error that `within` rejects with after `deadlineMonoMs` */
  within<T>(promise: Promise<T>, deadlineMonoMs: number, late: () => Error): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const callOff = this.alarm(deadlineMonoMs, () => reject(late()));
      promise.then(resolve, reject).then(callOff);
    });
  }

  /** Runs `expire` at the first look after `deadlineMonoMs`; the function that comes back calls it off. */
  alarm(deadlineMonoMs: number, expire: () => void): () => void {
    const waiting = { slot: -1, deadlineMonoMs, expire };
    this.add(waiting);
    return () => this.remove(waiting);
  }

  add(waiting: Expiring): void {
    this.waiting.add(waiting);
    this.timer ??= this.clock.after(LOOK_EVERY_MS, () => this.look());
  }

  remove(waiting: Expiring): void {
    this.waiting.delete(waiting);
  }

  private look(): void {
    this.timer = undefined;
    const nowMs = this.clock.monoMs();
    for (const waiting of this.waiting) {
      if (waiting.deadlineMonoMs > nowMs) continue;
      this.waiting.delete(waiting);
      waiting.expire();
    }
    if (this.waiting.size > 0) this.timer ??= this.clock.after(LOOK_EVERY_MS, () => this.look());
  }

  /** Nothing more will expire. */
  close(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.waiting.clear();
  }
}
