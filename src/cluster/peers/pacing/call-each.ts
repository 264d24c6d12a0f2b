/**
 * Calls many nodes without blocking the event loop. Opening a connection costs far more than a call, and on a slow
 * machine a few dozen of them in one turn would count as a pause (`membership/pause-guard.ts`).
 */
import type { Clock } from "../../../ports/clock.ts";
import { forEachConcurrently } from "./for-each-concurrently.ts";

const CALLS_AT_ONCE_MAX = 64;
export const DIALS_PER_TURN_MAX = 4;

/** Settles as `forEachConcurrently` does. @param isConnected true if the call will open no connection */
export function callEach<Target>(
  clock: Clock,
  targets: readonly Target[],
  call: (target: Target) => Promise<void>,
  isConnected: (target: Target) => boolean = () => false,
): Promise<void> {
  let dialCount = 0;
  let nextTurn: Promise<void> | undefined;
  const beginTurn = (): void => {
    dialCount = 0;
    nextTurn = undefined;
  };
  return forEachConcurrently(CALLS_AT_ONCE_MAX, targets, async (target) => {
    if (!isConnected(target)) {
      while (dialCount >= DIALS_PER_TURN_MAX) await (nextTurn ??= clock.sleep(1).then(beginTurn));
      dialCount++;
    }
    await call(target);
  });
}
