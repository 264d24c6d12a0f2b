/** The time that the calling thread has had on a core, and has waited for one. */
import { textOf } from "../memory/control-group.ts";

/** `ran waited slices`, the first two in nanoseconds. Not every kernel has it. */
const SCHEDULER = "/proc/thread-self/schedstat";
const NANOSECONDS_IN_MS = 1e6;
const MICROSECONDS_IN_MS = 1e3;

export interface ThreadTimes {
  readonly ranMs: number;
  readonly waitedMs: number;
}

export function threadTimes(): ThreadTimes {
  const { user, system } = process.threadCpuUsage();
  return {
    ranMs: (user + system) / MICROSECONDS_IN_MS,
    waitedMs: Number(textOf(SCHEDULER).split(" ")[1] ?? 0) / NANOSECONDS_IN_MS,
  };
}
