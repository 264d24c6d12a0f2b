/**
 * The work of one call: the commands, scripts and transaction steps that run together pay a common meter
 * before they work. One unit is about 20 ns of CPU time, or 32 bytes of new memory, so the limit bounds both. The meter
 * reads no clock: a script ends at the same point on every node and in the simulator.
 */
import { CommandError } from "./reply.ts";

/** Ends a command, a transaction or a script at a limit of hutch. Its changes are not stored (`minted-call.ts`). */
export class Abandoned extends CommandError {}

/** About 50 ms. */
export const WORK_MAX = 2_500_000;
/** About 10 ms; further commands wait for another turn of the event loop. */
export const TURN_WORK_MAX = 500_000;
/** A bucket that takes larger values than this gets more work in proportion. */
const USUAL_VALUE_BYTES = 1024 * 1024;
const COPIED_BYTES_A_UNIT = 32;
/** The most that one call can allocate, with the default value limit. */
export const MADE_BYTES_MAX = WORK_MAX * COPIED_BYTES_A_UNIT;
const SCANNED_BYTES_A_UNIT = 4;

export class Meter {
  work = 0;
  workMax: number;
  #reserved = 0;

  constructor(valueBytesMax = USUAL_VALUE_BYTES) {
    this.workMax = Math.ceil(WORK_MAX * Math.max(1, valueBytesMax / USUAL_VALUE_BYTES));
  }

  /** Lowers the limit, by half at most, for work that is done whatever the commands are. */
  reserve(work: number): void {
    this.#reserved += work;
    this.workMax -= Math.min(work, Math.floor(this.workMax / 2));
  }

  /** The work done so far, without the payment that was refused. */
  get spent(): number {
    return this.#reserved + (this.work <= this.workMax ? this.work : this.workMax);
  }

  /** @throws Abandoned, also for an amount that is not a number */
  pay(work: number): void {
    this.work += work;
    if (!(this.work <= this.workMax))
      throw new Abandoned(
        `ERR Cannot go on with the command, script or transaction: it takes more than ${this.workMax} units of work; ` +
          "nothing of it is stored; do less at once",
      );
  }

  /** For bytes that native code allocates, copies or compares. */
  copy(bytes: number): void {
    this.pay(Math.ceil(bytes / COPIED_BYTES_A_UNIT));
  }

  /** For bytes that a loop or a regular expression visits one by one. */
  scan(bytes: number): void {
    this.pay(Math.ceil(bytes / SCANNED_BYTES_A_UNIT));
  }
}
