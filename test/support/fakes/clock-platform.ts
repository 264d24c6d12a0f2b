/** The time and the chance of a client or a sidecar, from a clock that the test moves. */
import { Prng } from "../../../src/base/prng.ts";
import type { Platform } from "../../../src/client/platform/platform.ts";
import type { Clock } from "../../../src/ports/clock.ts";

export function platformOn(clock: Clock): Pick<Platform, "nowMs" | "wallMs" | "random" | "alarm"> {
  const random = new Prng("platform");
  return {
    nowMs: () => clock.monoMs(),
    wallMs: () => clock.wallMs(),
    random: () => random.float(),
    alarm(ms, ring) {
      const timer = clock.after(Math.max(ms, 0), ring);
      return () => timer.cancel();
    },
  };
}
