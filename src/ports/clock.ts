/** The clock. Code outside `src/bun` reads the time and waits only through this port. */
export interface Clock {
  /** Unix time in milliseconds, which may jump in both directions. It is used for the HLC, expiry and display. */
  wallMs(): number;
  /**
   * Monotonic fractional milliseconds, for durations and deadlines. This clock stops while the machine is suspended.
   */
  monoMs(): number;
  /**
   * The milliseconds for which the machine was suspended since the clock was created, accurate to a few hundredths of a
   * second. `monoMs` stopped during that time, and `wallMs` did not. A call may read a file. The method is absent if
   * the platform cannot tell.
   */
  sleptMs?(): number;
  /** The time so far in which this thread ran or waited for a core. A call may read a file. Absent in a simulation. */
  busyMs?(): number;
  /** Runs `callback` once, `delayMs` from now (0 = in a later turn). A negative delay is a programmer error. */
  after(delayMs: number, callback: () => void): Timer;
  /** Settles `delayMs` from now. */
  sleep(delayMs: number): Promise<void>;
}

/** The part that code needs which only measures and limits durations. */
export type TimerClock = Pick<Clock, "monoMs" | "after">;

export interface Timer {
  /** Prevents the callback from running. It has no effect if the callback has already run. */
  cancel(): void;
}
