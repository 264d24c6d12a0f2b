/**
 * The scheduler of a node's long work: scans, long responses, large bodies. All of it together gets one slice of each
 * turn of the event loop, so its cost to other requests does not depend on how much of it runs.
 *
 *   slice of A | others | slice of B | others | slice of A | ...
 *
 * Waiting tasks are served round-robin by token and bucket, and an idle node runs slice after slice. The callers bound
 * the number of tasks.
 *
 * A slice lasts 1 ms. On a busy node it grows to a quarter of the other work, up to 8 ms, so long work does not starve.
 */
import { FairQueue, type Lane } from "./fair-queue.ts";

interface TurnClock {
  monoMs(): number;
  sleep(delayMs: number): Promise<void>;
}

const SLICE_MS = 1;
/** Where other work makes the turns long, a slice is this share of that work, so that long work does not starve. */
const SHARE_MIN = 1 / 4;
const SLICE_MS_MAX = 8;
/** An entry weighs this much besides its bytes. */
const ENTRY_WEIGHT = 2048;
/** A task looks at the clock after this weight: 32 small entries. A shorter task never waits. */
const STEP_WEIGHT = 32 * ENTRY_WEIGHT;
/** Simulated time stands still within a turn, so there a slice ends after this weight. */
const SLICE_WEIGHT = 512 * ENTRY_WEIGHT;

interface Waiter {
  readonly resume: () => void;
  lane: Lane<Waiter> | undefined;
}

const OF_CLOCK = new WeakMap<TurnClock, Turns>();

export class Turns {
  readonly clock: TurnClock;
  readonly #waiting = new FairQueue<Waiter>();
  /** This turn has a slice, and the next turn is scheduled. */
  #isOpen = false;
  #startMs = 0;
  #endMs = 0;
  #weight = 0;

  private constructor(clock: TurnClock) {
    this.clock = clock;
  }

  /** A node has one clock, and one event loop. */
  static of(clock: TurnClock): Turns {
    return OF_CLOCK.get(clock) ?? OF_CLOCK.getOrInsert(clock, new Turns(clock));
  }

  /** Work without a bucket shares one lane. */
  begin(bucket = "", token = ""): Slice {
    return new Slice(this, bucket, token);
  }

  /** Counts work against the slice of this turn, and returns whether that is over. */
  spend(weight: number): boolean {
    const nowMs = this.clock.monoMs();
    if (!this.#isOpen) this.#open(nowMs, SLICE_MS);
    this.#weight += weight;
    return nowMs === this.#startMs ? this.#weight >= SLICE_WEIGHT : nowMs >= this.#endMs;
  }

  /** Settles in a later turn, at the start of a slice. */
  next(bucket = "", token = ""): Promise<void> {
    if (!this.#isOpen) this.#open(this.clock.monoMs(), 0);
    return new Promise((resume) => {
      const waiter: Waiter = { resume, lane: undefined };
      waiter.lane = this.#waiting.add(token, bucket, waiter);
    });
  }

  /** Runs `steps` to their result. No step may take long. */
  async run<Result>(steps: Generator<undefined, Result, undefined>): Promise<Result> {
    const slice = this.begin();
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (slice.isOver) await slice.next();
    }
  }

  #open(nowMs: number, lengthMs: number): void {
    this.#isOpen = true;
    this.#startMs = nowMs;
    this.#endMs = nowMs + lengthMs;
    this.#weight = 0;
    void this.clock.sleep(0).then(() => this.#nextTurn());
  }

  #nextTurn(): void {
    this.#isOpen = false;
    const waiter = this.#waiting.next();
    if (waiter === undefined) return;
    this.#waiting.remove(waiter.lane!, waiter); // `next` has set it
    waiter.resume();
    const nowMs = this.clock.monoMs();
    const shareMs = SHARE_MIN * (nowMs - this.#endMs);
    this.#open(nowMs, Math.min(SLICE_MS_MAX, Math.max(SLICE_MS, shareMs)));
  }
}

/** A task that asks `isOver` is no long work until it has run for this long. */
const FREE_MS = 0.2;

/** One task. After each small step it calls `add` or `isOver`, and awaits `next` if the result is true. */
export class Slice {
  readonly #turns: Turns;
  readonly #bucket: string;
  readonly #token: string;
  #weight = 0;
  #freeUntilMs = -1;

  constructor(turns: Turns, bucket: string, token: string) {
    this.#turns = turns;
    this.#bucket = bucket;
    this.#token = token;
  }

  /** Counts an entry of a scan. */
  add(bytes: number): boolean {
    const weight = (this.#weight += ENTRY_WEIGHT + bytes);
    if (weight < STEP_WEIGHT) return false;
    this.#weight = 0;
    return this.#turns.spend(weight);
  }

  /** For steps of an unknown size. */
  get isOver(): boolean {
    const nowMs = this.#turns.clock.monoMs();
    if (this.#freeUntilMs < 0) this.#freeUntilMs = nowMs + FREE_MS;
    return nowMs >= this.#freeUntilMs && this.#turns.spend(0);
  }

  next(): Promise<void> {
    return this.#turns.next(this.#bucket, this.#token);
  }
}
