/**
 * Virtual time. A fully synchronous loop:
 *
 *   pop the next event -> drop it if its process has died -> advance time -> run it -> drain all microtasks -> hash it
 *
 * Between two events nothing is left half done, and no real time passes: equal seeds give equal runs. `drainMicrotasks`
 * of `bun:jsc` is what makes the loop possible; it is the only thing of the runtime that `src/simulated-world` may
 * import.
 *
 * While the loop runs, the globals that would let the real world in are trapped (traps.ts). Simulated code that never
 * stops is caught by two counters: events without time going on, and calls of ports within one event; a loop of bare
 * microtasks that calls no port cannot be caught from inside. An unhandled rejection fails the run like that
 * of any program: at the next turn of the real loop Bun ends the process, and `bun test` the test.
 *
 * Time is whole microseconds, exact in a double for 285 years.
 */
import { drainMicrotasks } from "bun:jsc";
import { assert } from "../base/assert.ts";
import { attempt } from "../base/errors.ts";
import { Prng } from "../base/prng.ts";
import type { Timer } from "../ports/clock.ts";
import { SimCrash } from "./crash.ts";
import { TraceHash } from "./trace-hash.ts";
import { installTraps } from "./traps.ts";

/** Events at one instant; a healthy instant has a few per node. */
const EVENTS_PER_INSTANT_MAX = 100_000;
/** Port calls within one event; a compaction job of a small world makes some thousands. */
const CALLS_PER_EVENT_MAX = 5_000_000;
const EVENTS_WAITING_MAX = 10_000_000;

/** One simulated process. The events of a dead one are dropped when they are due. */
export class SimProcess {
  readonly name: string;
  isAlive = true;
  /** As after SIGSTOP, none of its events runs before this time. Those due meanwhile run then, in order. */
  pausedUntilUs = 0;
  /** The virtual time that each of its events takes, which models a slow CPU. */
  eventCostUs = 0;
  private readonly deathListeners: (() => void)[] = [];

  constructor(name: string) {
    this.name = name;
  }

  onDeath(listener: () => void): void {
    this.deathListeners.push(listener);
  }

  die(): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    for (const listener of this.deathListeners) listener();
  }
}

export class SimScheduler {
  readonly prng: Prng;
  readonly trace = new TraceHash();
  private readonly events = new EventQueue();
  private readonly tieBreaks: Prng;
  private time = 0;
  private sequence = 0;
  private eventsInInstant = 0;
  private callsInEvent = 0;
  private isRunning = false;

  constructor(seed: number | string) {
    this.prng = new Prng(`sim/${seed}`);
    this.tieBreaks = this.prng.fork("tie-breaks");
  }

  nowUs(): number {
    return this.time;
  }

  nowMs(): number {
    return this.time / 1000;
  }

  /** Runs `run` at `timeUs`, if `owner` still lives then. */
  at(timeUs: number, owner: SimProcess, label: string, run: () => void): Timer {
    // A cancelled event stays in the queue until it is due, and must not keep what `run` refers to.
    let pending: (() => void) | undefined = run;
    assert(Number.isSafeInteger(timeUs) && timeUs >= this.time, "events lie in the future");
    assert(this.events.length < EVENTS_WAITING_MAX, "the waiting events stay within bounds");
    const sequence = this.sequence++;
    const guarded = (): void => {
      if (pending === undefined || !owner.isAlive) return;
      if (owner.pausedUntilUs > this.time) return this.defer(owner.pausedUntilUs, guarded);
      if (owner.eventCostUs > 0) owner.pausedUntilUs = this.time + owner.eventCostUs;
      this.trace.add(`${timeUs} ${sequence} ${owner.name} ${label}`);
      pending();
    };
    this.events.push({ timeUs, tieBreak: this.tieBreaks.u32(), sequence, run: guarded });
    return {
      cancel: () => {
        pending = undefined;
      },
    };
  }

  /** Every port call of a simulated node passes here: into the trace, and past the livelock guard. */
  noteCall(owner: SimProcess, what: string): void {
    this.trace.add(`${owner.name} ${what}`);
    this.callsInEvent++;
    assert(this.callsInEvent < CALLS_PER_EVENT_MAX, "one event ends within its calls (livelock)");
  }

  /** Runs everything up to `untilMs`, which is then the time. */
  run(untilMs: number): void {
    const untilUs = Math.ceil(untilMs * 1000);
    assert(untilUs >= this.time, "time goes forward");
    this.inside(() => {
      drainMicrotasks();
      while ((this.events.peek()?.timeUs ?? Infinity) <= untilUs) this.step();
      this.advance(untilUs);
    });
  }

  /**
   * Runs until `promise` settles. Returns its value or throws its reason; throws as well when nothing is left to run,
   * or after `limitMs` of virtual time.
   */
  runUntil<T>(promise: Promise<T>, limitMs = 3_600_000): T {
    const limitUs = this.time + limitMs * 1000;
    let outcome: (() => T) | undefined;
    promise.then(
      (value) => (outcome = () => value),
      (reason: unknown) => {
        outcome = () => {
          throw reason;
        };
      },
    );
    this.inside(() => {
      drainMicrotasks();
      while (outcome === undefined) {
        const next = this.events.peek();
        assert(next !== undefined, "the promise waits for something inside the simulation");
        assert(next.timeUs <= limitUs, `the promise settles within ${limitMs} virtual ms`);
        this.step();
      }
    });
    assert(outcome !== undefined, "the loop ends with an outcome");
    return (outcome as () => T)();
  }

  /** Deferred events come before the others of their instant, in the order in which they were deferred. */
  private defer(timeUs: number, run: () => void): void {
    this.events.push({ timeUs, tieBreak: -1, sequence: this.sequence++, run });
  }

  private step(): void {
    const event = this.events.pop();
    assert(event !== undefined, "there is an event to run");
    this.advance(event.timeUs);
    this.eventsInInstant++;
    assert(this.eventsInInstant < EVENTS_PER_INSTANT_MAX, "time goes on (livelock)");
    this.callsInEvent = 0;
    // The death of a process inside one of its own timers ends that timer, not the run.
    attempt(SimCrash, event.run);
    drainMicrotasks();
  }

  private advance(timeUs: number): void {
    if (timeUs > this.time) this.eventsInInstant = 0;
    this.time = Math.max(this.time, timeUs);
  }

  private inside(loop: () => void): void {
    assert(!this.isRunning, "the loop of the simulation runs once at a time");
    this.isRunning = true;
    this.callsInEvent = 0;
    const restore = installTraps();
    try {
      loop();
    } finally {
      restore();
      this.isRunning = false;
    }
  }
}

interface SimEvent {
  readonly timeUs: number;
  readonly tieBreak: number;
  readonly sequence: number;
  readonly run: () => void;
}

/**
 * The pending events, in a binary heap by time, tie break and sequence.
 *
 * The tie break is a draw of the seed, so that events of one instant are met in different orders under different seeds;
 * the sequence makes the order total.
 */
export class EventQueue {
  private readonly events: SimEvent[] = [];

  get length(): number {
    return this.events.length;
  }

  peek(): SimEvent | undefined {
    return this.events[0];
  }

  push(event: SimEvent): void {
    const { events } = this;
    let at = events.length;
    while (at > 0 && isBefore(event, events[(at - 1) >> 1]!)) {
      events[at] = events[(at - 1) >> 1]!;
      at = (at - 1) >> 1;
    }
    events[at] = event;
  }

  pop(): SimEvent | undefined {
    const { events } = this;
    const [first, last] = [events[0], events.pop()];
    if (last === undefined || last === first) return first;
    let at = 0;
    for (let child = 1; child < events.length; child = 2 * at + 1) {
      if (child + 1 < events.length && isBefore(events[child + 1]!, events[child]!)) child++;
      if (!isBefore(events[child]!, last)) break;
      events[at] = events[child]!;
      at = child;
    }
    events[at] = last;
    return first;
  }
}

function isBefore(a: SimEvent, b: SimEvent): boolean {
  if (a.timeUs !== b.timeUs) return a.timeUs < b.timeUs;
  if (a.tieBreak !== b.tieBreak) return a.tieBreak < b.tieBreak;
  return a.sequence < b.sequence;
}
