/**
 * The work of one call: the commands, scripts and transaction steps that run together pay a common meter
 * before they work. One unit is about 20 ns of CPU time, or at most 32 bytes of new memory. The meter reads no clock,
 * so a script ends at the same point on every node and in the simulator, unless memory is short.
 *
 * Invariants:
 * - Work beyond `USUAL_WORK_MAX` is done only after the memory guard has found room for all that it could allocate.
 * - A script allocates at most `UNCHECKED_SHARE` of the memory limit between two questions to the guard, and defers at
 *   most as much. Code that allocates later than it pays calls `expectMemoryFor` or `mayDefer` (`joined-text.ts`).
 *
 * - `redis-work-max` defaults to about two seconds, because existing programs run long scripts. After about 10 ms of
 *   work, further calls wait for the next turn of the event loop.
 * - A script stores nothing if it exceeds the meter, or does not catch a rejection that Redis would not make. Its
 *   author could not have planned for these exits.
 * - A single command may always make one pass over its value, or a bucket would accept values that no command can read.
 */
import type { MemoryPressure } from "../../ports/memory.ts";
import { CommandError } from "../reply.ts";

/** Ends a command, a transaction or a script at a limit of hutch. Its changes are not stored (`minted-call.ts`). */
export class Abandoned extends CommandError {}

/** About 50 ms. The lowest `redis-work-max`, and the work that a call does without asking the memory guard. */
export const USUAL_WORK_MAX = 2_500_000;
/** About 10 ms; further commands wait for another turn of the event loop. */
export const TURN_WORK_MAX = 500_000;
/** A bucket that takes larger values than this gets more work in proportion. */
const USUAL_VALUE_BYTES = 1024 * 1024;
const COPIED_BYTES_A_UNIT = 32;
/** The most that one call can allocate without asking the memory guard, with the default value limit. */
export const MADE_BYTES_MAX = USUAL_WORK_MAX * COPIED_BYTES_A_UNIT;
const SCANNED_BYTES_A_UNIT = 4;
/** The work between two questions to the memory guard. */
const GRANTED_WORK = 1_000_000;
/** Twice this share fits between the threshold of the memory guard and the limit. */
const UNCHECKED_SHARE = 1 / 16;

/** What a node allows one call. */
export interface WorkLimits {
  /** The setting `redis-work-max`. */
  readonly workMax: number;
  readonly memory: MemoryPressure | undefined;
}

const USUAL_LIMITS: WorkLimits = { workMax: USUAL_WORK_MAX, memory: undefined };

export class Meter {
  work = 0;
  workMax: number;
  readonly #usualMax: number;
  readonly #memory: MemoryPressure | undefined;
  /** The work that can allocate `UNCHECKED_SHARE` of the memory limit. */
  readonly #uncheckedWork: number;
  /** The memory guard is asked when the work exceeds this. */
  #granted: number;
  #deferredBytes = 0;
  #reserved = 0;

  constructor(valueBytesMax = USUAL_VALUE_BYTES, { workMax, memory } = USUAL_LIMITS) {
    const scale = Math.max(1, valueBytesMax / USUAL_VALUE_BYTES);
    this.workMax = Math.ceil(workMax * scale);
    this.#usualMax = this.#granted = Math.ceil(USUAL_WORK_MAX * scale);
    this.#memory = memory;
    this.#uncheckedWork =
      ((memory?.limitBytes ?? Infinity) * UNCHECKED_SHARE) / COPIED_BYTES_A_UNIT;
  }

  /** The work that a call may do however short memory is. */
  get assuredWork(): number {
    return Math.min(this.workMax, this.#usualMax);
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
      throw abandoned(
        `it takes more than ${this.workMax} units of work`,
        "do less at once, or raise redis-work-max",
      );
    if (this.work > this.#granted) this.#askGuard(work);
  }

  /** For one pass over a value that is in memory already. Within the assured work, the guard does not refuse it. */
  payForPass(work: number): void {
    const granted = this.#granted;
    if (this.work + work > this.#usualMax) return this.pay(work);
    this.#granted = Infinity;
    this.pay(work);
    this.#granted = granted;
  }

  /** From now on, the unchecked work depends on the node's memory, and not on the bucket's value limit. */
  watchMemory(): void {
    const unchecked = Math.min(USUAL_WORK_MAX, this.#uncheckedWork);
    this.#granted = Math.min(this.#granted, this.work + unchecked);
  }

  /** Call this right before an allocation whose work was paid earlier. @throws Abandoned */
  expectMemoryFor(bytes: number): void {
    const work = bytes / COPIED_BYTES_A_UNIT;
    this.watchMemory();
    this.#granted -= work;
    if (this.work > this.#granted) this.#askGuard(work);
  }

  /** Counts bytes that may be allocated at any later time. Returns false if they have to be allocated now. */
  mayDefer(bytes: number): boolean {
    this.#deferredBytes += bytes;
    return this.#deferredBytes <= this.#uncheckedWork * COPIED_BYTES_A_UNIT;
  }

  #askGuard(work: number): void {
    const further = Math.min(GRANTED_WORK, this.#uncheckedWork);
    if (this.#memory?.hasRoomFor?.((work + further) * COPIED_BYTES_A_UNIT) === false)
      throw abandoned(
        "the node has no memory left for it",
        "do less at once, or raise memory-limit",
      );
    this.#granted = this.work + further;
  }

  /** For bytes that native code allocates, copies or compares. */
  copy(bytes: number): void {
    const bytesMax = this.#usualMax * COPIED_BYTES_A_UNIT;
    if (bytes > bytesMax)
      throw abandoned(`it copies more than ${bytesMax} bytes in one piece`, "do less at once");
    this.pay(Math.ceil(bytes / COPIED_BYTES_A_UNIT));
  }

  /** For bytes that a loop or a regular expression visits one by one. */
  scan(bytes: number): void {
    this.pay(Math.ceil(bytes / SCANNED_BYTES_A_UNIT));
  }
}

function abandoned(reason: string, remedy: string): Abandoned {
  return new Abandoned(
    `ERR Cannot go on with the command, script or transaction: ${reason}; nothing of it is stored; ${remedy}`,
  );
}
