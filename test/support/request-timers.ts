/** Counts the timers that reads and writes of keys hold. A node has many others, for its background work. */
import type { Clock } from "../../src/ports/clock.ts";

const REQUEST_CODE = /src\/cluster\/(keys\/|peers\/pacing\/deadlines)/;

/** Counts from now on the timers that were `set`, and those of them that are still `pending`. */
export function countRequestTimers(clock: Clock): { set: number; pending: number } {
  const counts = { set: 0, pending: 0 };
  const after = clock.after.bind(clock);
  clock.after = (delayMs, callback) => {
    const frames = new Error().stack!.split("\n").slice(2);
    const caller = frames.find((frame) => /\.ts:/.test(frame) && !/clock\.ts:/.test(frame));
    if (!REQUEST_CODE.test(caller ?? "")) return after(delayMs, callback);
    let isPending = true;
    const end = (): void => {
      if (isPending) counts.pending--;
      isPending = false;
    };
    counts.set++;
    counts.pending++;
    const timer = after(delayMs, () => {
      end();
      callback();
    });
    return {
      cancel: () => {
        end();
        timer.cancel();
      },
    };
  };
  return counts;
}
