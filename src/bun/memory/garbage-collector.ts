/**
 * Decides when the garbage of a node's event loop is collected (docs/internals/decisions/load.md#garbage).
 *
 * The runtime counts mapped SSTables as heap, and waits until the heap has grown by a share of its size. Left to
 * itself, a node with much data would therefore keep gigabytes of garbage. These rules ignore the maps:
 *
 *   young   after `YOUNG_WORK_MS` of CPU time, so that a pause is short at any rate of requests
 *   young   after `YOUNG_CARRIED_BYTES` on the peer links or in downloads, so that a transfer causes no full ones
 *   full    when the anonymous memory has grown (`old-garbage.ts`)
 *   full    when the node is idle, so that it gives back its last load's memory and the disk space of deleted tables
 *
 * All rules but the third replace the runtime's timer, and apply only where that is off (`runtime-settings.ts`).
 *
 * Cached blocks and the recent changes for watchers lie in slabs that are allocated once, and a flushed memtable
 * becomes the next one. In a shortage the node gives up both. A worker collects its own garbage, after every 4 MiB that
 * it compresses or decompresses and after each job. A full collection also runs near `memory-limit`.
 */
import { edenGC } from "bun:jsc";
import { Histogram } from "../../base/telemetry/metrics.ts";
import { carried } from "./carried-bytes.ts";
import { IDLE_PERIOD_MS, IdleSchedule } from "./idle-schedule.ts";
import { OldGarbage } from "./old-garbage.ts";

const TICK_MS = 100;
/** A collection pauses for about 3 ms, and for a further hundredth of the work since the last one. */
const YOUNG_WORK_MS = 150;
const YOUNG_CARRIED_BYTES = 12 * 1024 * 1024;
const OLD_CHECK_MS = 1000;
/** One memtable. With twice as much, a crowd of large writes grows a new node by 250 MiB. */
const GROWTH_BYTES_MIN = 64 * 1024 * 1024;

export class GarbageCollector {
  static #ofProcess: GarbageCollector | undefined;
  readonly youngPauses = new Histogram();
  readonly old = new OldGarbage(GROWTH_BYTES_MIN);
  /** The CPU time of the thread at the last young collection. */
  #youngWorkMs = 0;
  readonly #idle = new IdleSchedule();
  readonly #replacesTimer = process.env["BUN_GC_TIMER_DISABLE"] === "1";

  private constructor() {
    setInterval(() => this.old.collectIfGrown(), OLD_CHECK_MS).unref();
    if (!this.#replacesTimer) return;
    setInterval(() => this.#collectYoung(), TICK_MS).unref();
    setInterval(() => this.#collectIfIdle(), IDLE_PERIOD_MS).unref();
  }

  /** All nodes of a process share its heap, and so one collector. */
  static start(): GarbageCollector {
    return (GarbageCollector.#ofProcess ??= new GarbageCollector());
  }

  /** A download reads ten times `YOUNG_CARRIED_BYTES` in one tick, so it does not wait for the next. */
  noteCarried(bytes: number): void {
    carried.bytes += bytes;
    if (this.#replacesTimer && carried.bytes >= YOUNG_CARRIED_BYTES) this.#collectYoung();
  }

  #collectYoung(): void {
    const workMs = msOf(process.threadCpuUsage()) - this.#youngWorkMs;
    if (workMs < YOUNG_WORK_MS && carried.bytes < YOUNG_CARRIED_BYTES) return;
    carried.bytes = 0;
    const startMs = performance.now();
    edenGC();
    this.youngPauses.record(performance.now() - startMs);
    // Large values can make 100 MiB of old garbage between two periodic checks.
    this.old.collectIfGrown();
    this.#youngWorkMs = msOf(process.threadCpuUsage());
  }

  #collectIfIdle(): void {
    if (this.#idle.endPeriod(msOf(process.cpuUsage()))) this.old.collect();
  }
}

function msOf({ user, system }: NodeJS.CpuUsage): number {
  return (user + system) / 1000;
}
