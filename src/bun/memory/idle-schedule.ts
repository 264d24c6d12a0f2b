/** When an idle process runs a full garbage collection: soon after its last work, and rarely from then on. */

/** The process, with its workers, is idle when it has used less than `IDLE_WORK_MS` of CPU time in such a period. */
export const IDLE_PERIOD_MS = 10_000;
const IDLE_WORK_MS = 500;
/** The spare memtable is garbage after this many idle periods. */
const SETTLED_PERIODS = 3;
/** Work that is too light to end the idleness may delete tables too. */
const AGAIN_PERIODS = 30;

export class IdleSchedule {
  #cpuMs = 0;
  #idlePeriods = 0;

  /** Ends a period, and returns true if a collection is due. @param cpuMs the CPU time of the process so far */
  endPeriod(cpuMs: number): boolean {
    const periods = cpuMs - this.#cpuMs < IDLE_WORK_MS ? this.#idlePeriods + 1 : 0;
    this.#cpuMs = cpuMs;
    this.#idlePeriods = periods;
    return periods === 1 || periods % AGAIN_PERIODS === SETTLED_PERIODS;
  }
}
