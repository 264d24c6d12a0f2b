/** A timer that rings although a test has faked `setTimeout`. No fake reaches the timeout of `Atomics.waitAsync`. */
import type { Timer } from "../../ports/clock.ts";

/** Bun and `@sinonjs/fake-timers` both leave this mark. */
export function areTimersFake(): boolean {
  return "clock" in setTimeout;
}

/** `setTimeout` takes a signed 32-bit count of milliseconds. */
const LEG_MS_MAX = 2 ** 31 - 1;

/** It may ring early. */
export function realTimer(delayMs: number, ring: () => void): Timer {
  const legMs = Math.min(Math.max(1, Math.ceil(delayMs)), LEG_MS_MAX);
  if (!areTimersFake()) {
    const [handle, clear] = [setTimeout(ring, legMs), clearTimeout];
    return { cancel: () => clear(handle) };
  }
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  let isCancelled = false;
  void Promise.resolve(Atomics.waitAsync(cell, 0, 0, legMs).value).then(() => {
    if (!isCancelled) ring();
  });
  return {
    cancel() {
      isCancelled = true;
      Atomics.notify(cell, 0);
    },
  };
}
