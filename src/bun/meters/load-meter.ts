/**
 * How much of its machine a node uses. A node serves on one thread, so it is saturated long before
 * its machine is. That thread is busy, whichever is most:
 *
 *   runs     its CPU time, over its share of a core
 *   wants    the same with the time for which it waited for a core: on a machine with too few of them it gets no more
 *   blocks   the part of the time for which timers waited for it, whatever it did: the disk counts, too
 */
import { availableParallelism, loadavg } from "node:os";
import type { Histogram } from "../../base/telemetry/metrics.ts";
import type { LoadMeter, Usage } from "../../ports/load-meter.ts";
import { type ThreadTimes, threadTimes } from "../clock/thread-times.ts";
import { controlGroupCores } from "../memory/control-group.ts";
import type { MemoryGuard } from "../memory/memory-guard.ts";

interface Totals extends ThreadTimes {
  readonly timeMs: number;
  readonly lateMs: number;
}

export class BunLoadMeter implements LoadMeter {
  readonly #lag: Histogram;
  readonly #memory: MemoryGuard;
  readonly #coreShare = Math.min(1, controlGroupCores());
  #before: Totals;

  /** @param lag how late timers are, in all */
  constructor(lag: Histogram, memory: MemoryGuard) {
    this.#lag = lag;
    this.#memory = memory;
    this.#before = this.#totals();
  }

  measure(): Usage {
    const [before, now] = [this.#before, this.#totals()];
    this.#before = now;
    const passedMs = Math.max(1, now.timeMs - before.timeMs);
    const ranMs = now.ranMs - before.ranMs;
    const wantedMs = ranMs + now.waitedMs - before.waitedMs;
    const busyMs = Math.max(ranMs / this.#coreShare, wantedMs, now.lateMs - before.lateMs);
    return {
      busy: Math.min(1, busyMs / passedMs),
      memory: this.#memory.heldBytes / this.#memory.limitBytes,
    };
  }

  idleCores(): number {
    return Math.max(0, availableParallelism() - loadavg()[0]!);
  }

  #totals(): Totals {
    return { timeMs: performance.now(), ...threadTimes(), lateMs: this.#lag.sumMs };
  }
}
