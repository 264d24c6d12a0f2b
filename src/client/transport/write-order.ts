/**
 * Keeps one client's writes to a key in the order of their calls.
 *
 *   key "a":  [put] -> [increment, increment] -> [delete]        only the first group of a line is sent
 *
 * Invariant: a write takes its turn before its first `await`, is sent when the turn is first in the lines of all its
 * keys, and then leaves. All lines have the order of the calls, so two batches cannot wait for each other.
 */

import { CallClock } from "./call-clock.ts";
import { WAITING_CALLS_MAX } from "./call-queue.ts";
import { RequestError } from "../values/errors.ts";
import type { Platform } from "../platform/platform.ts";

/** A write that is called during a callback may be awaited by it, so the callback gives up its turn after this time. */
export const CALLBACK_MS_MAX: number = 1000;
/** A callback may also await a write that was called before it began. */
const CALLBACK_ALONE_MS_MAX = 10_000;
const BEAT_MS = 20;
/** A turn without a heartbeat for this long was dropped with its Worker's request, and its outcome is unknown. */
const DROPPED_MS = 1000;
/** The same for a turn that no write waits for. It outlasts any block of the event loop, which stops heartbeats too. */
const FORGOTTEN_MS = 60_000;

/** Writes that may run at the same time. */
interface Group {
  readonly commutes: boolean;
  readonly turns: Set<Turn>;
  next?: Group;
}

interface Line {
  first: Group;
  last: Group;
  /** The number of turns that have joined it, and of those that have left it. */
  joinedCount: number;
  leftCount: number;
  /** The time of the last progress of one of its writes. */
  movedMs: number;
}

export class WriteOrder {
  declare readonly platform: Platform;
  /** The runtime may drop a call without ending it, as Workers do. */
  declare readonly mayDrop: boolean;
  /** Only keys with a pending write have a line. */
  readonly lines: Map<string, Line> = new Map();

  constructor(platform: Platform, mayDrop: boolean) {
    this.platform = platform;
    this.mayDrop = mayDrop;
  }

  /** @param commutes the write need not wait for other writes that commute */
  async run<Result>(
    places: Iterable<string>,
    commutes: boolean,
    write: (turn: Turn) => Promise<Result>,
  ): Promise<Result> {
    // Without this, a dropped write of a key that is never written again would stay.
    if (this.mayDrop) this.removeDropped(this.lines.values().next().value, FORGOTTEN_MS);
    const turn = new Turn(this, places, commutes);
    try {
      return await write(turn);
    } finally {
      turn.leave();
    }
  }

  removeDropped(line: Line | undefined, silentMs: number): void {
    for (const turn of line?.first.turns ?? [])
      if (this.platform.nowMs() - turn.beatMs > silentMs) turn.leave(true);
  }
}

export class Turn {
  /** The part of the call's timeout that the wait has used. */
  spentMs = 0;
  beatMs = 0;
  readonly #order: WriteOrder;
  #seats: (readonly [line: Line, group: Group, place: string])[] = [];
  /** The number of lines in which other writes are ahead. */
  #behindCount = 0;
  #begin: (() => void) | undefined;
  #stopBeat: (() => void) | undefined;

  constructor(order: WriteOrder, places: Iterable<string>, commutes: boolean) {
    this.#order = order;
    this.#join(places, commutes);
    if (order.mayDrop) this.#beat();
  }

  #join(places: Iterable<string>, commutes: boolean): void {
    const { lines } = this.#order;
    for (const place of places) {
      const own: Group = { commutes, turns: new Set() };
      let line = lines.get(place);
      if (!line) {
        line = { first: own, last: own, joinedCount: 0, leftCount: 0, movedMs: -Infinity };
        lines.set(place, line);
      } else if (!commutes || !line.last.commutes) line.last = line.last.next = own;
      line.last.turns.add(this);
      line.joinedCount++;
      if (line.last !== line.first) this.#behindCount++;
      this.#seats.push([line, line.last, place]);
    }
  }

  #beat(): void {
    const { platform } = this.#order;
    this.beatMs = platform.nowMs();
    this.#stopBeat = platform.alarm(DROPPED_MS / 4, () => this.#beat());
  }

  get isBehind(): boolean {
    return this.#behindCount > 0;
  }

  /** Yields this turn of one key, and those behind it. */
  *line(): Generator<Turn, void, undefined> {
    for (
      let group: Group | undefined = this.#seats[0]?.[1];
      group !== undefined;
      group = group.next
    )
      yield* group.turns;
  }

  /** Notes progress, which restarts the timeouts of the writes behind this one. */
  moved(atMs: number = this.#order.platform.nowMs()): void {
    for (const [line] of this.#seats) line.movedMs = Math.max(line.movedMs, atMs);
  }

  /** Resolves when the write may be sent. It fails if the writes ahead make no progress for `timeoutMs`. */
  async reached(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    this.spentMs = 0;
    if (this.#behindCount === 0) return;
    const order = this.#order;
    const lines = this.#seats.map(([line]) => line);
    const clock = new CallClock(order.platform, signal);
    const movedMs = (): number => lines.reduce((ms, line) => Math.max(ms, line.movedMs), -Infinity);
    const idleMs = clock.idleTime(movedMs);
    const isFull = lines.some((line) => line.joinedCount - line.leftCount > WAITING_CALLS_MAX);
    const leftMs = (): number => {
      this.spentMs = idleMs();
      if (this.spentMs < timeoutMs && !isFull) return timeoutMs - this.spentMs;
      throw new RequestError(
        "overloaded",
        `Cannot write "${this.#seats[0]?.[2]}": it was not sent, because earlier writes of the key did not end in time`,
        { retry: "safe" },
      );
    };
    await clock.wait<void>((resolve) => {
      // A Worker's request must not be resumed by another one, so it polls.
      if (!order.mayDrop) this.#begin = resolve;
      let checkedMs = -Infinity;
      const check = (): number => {
        // After a block of the event loop, the heartbeats that it has delayed must ring first.
        const wasBlocked = order.platform.nowMs() - checkedMs > DROPPED_MS / 4;
        checkedMs = order.platform.nowMs();
        if (order.mayDrop && !wasBlocked)
          for (const line of lines) order.removeDropped(line, DROPPED_MS);
        if (this.#behindCount === 0) resolve();
        this.moved(movedMs());
        return Math.min(leftMs(), order.mayDrop ? BEAT_MS / 4 : timeoutMs / 4);
      };
      return { check };
    });
    leftMs();
  }

  /**
   * Runs a function of the application. It may await a write that waits for this turn, so a slow one lets the writes
   * behind it pass. The turn then goes to the end of its line, and has to be `reached` again.
   */
  async calling<Result>(callback: () => Result | Promise<Result>): Promise<Result> {
    const seats = this.#seats;
    const joinedCount = (): number => seats.reduce((sum, [line]) => sum + line.joinedCount, 0);
    const joinedBefore = joinedCount();
    const result = Promise.resolve(callback());
    const limitMs = joinedCount() > joinedBefore ? BEAT_MS : CALLBACK_MS_MAX;
    const clock = new CallClock(this.#order.platform, undefined);
    const check = (): number => {
      this.moved();
      if (clock.spentMs < (joinedCount() > joinedBefore ? limitMs : CALLBACK_ALONE_MS_MAX))
        return BEAT_MS;
      this.#leaveLines();
      return Infinity;
    };
    const value = await clock.wait<Result>((resolve, reject) => {
      result.then(resolve, reject);
      return { check };
    });
    const places = seats.map(([, , place]) => place);
    if (this.#seats !== seats) this.#join(places, false);
    return value;
  }

  /** @param isDropped its timer belongs to another request of a Worker */
  leave(isDropped = false): void {
    if (isDropped) this.moved();
    else this.#stopBeat?.();
    this.#leaveLines();
  }

  #leaveLines(): void {
    for (const [line, group, place] of this.#seats) {
      group.turns.delete(this);
      if (++line.leftCount === line.joinedCount) this.#order.lines.delete(place);
      else if (line.first.turns.size === 0) {
        // A turn is left in the line, so one of the later groups has it.
        while (line.first.turns.size === 0) line.first = line.first.next!;
        for (const turn of line.first.turns) if (--turn.#behindCount === 0) turn.#begin?.();
      }
    }
    this.#seats = [];
    this.#behindCount = 0;
  }
}
