/** The time and the chance of a client or a sidecar, from a clock that the test moves. */
import { Prng } from "../../../src/base/prng.ts";
import type { Platform } from "../../../src/client/platform/platform.ts";
import { webPlatform } from "../../../src/client/platform/web-platform.ts";
import type { Clock } from "../../../src/ports/clock.ts";
import { TurnClock } from "./turn-clock.ts";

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

/** Until the result is disposed of, `clock` is the time of new clients, and of `Date.now` and `performance.now`. */
export function asGlobalTime(clock: Clock): Disposable {
  const restorations = new DisposableStack();
  const replace = <Owner extends object>(owner: Owner, members: Partial<Owner>): void => {
    const before = Object.keys(members).map((name) => [name, Reflect.get(owner, name)]);
    restorations.defer(() => void Object.assign(owner, Object.fromEntries(before)));
    Object.assign(owner, members);
  };
  replace(webPlatform, platformOn(clock));
  replace(Date, { now: () => clock.wallMs() });
  replace(performance, { now: () => clock.monoMs() });
  return restorations;
}

/** For a client whose time stands, so that no call is too slow. Its calls still share the turns of the event loop. */
export function standingPlatform(): Partial<Platform> {
  return { ...platformOn(new TurnClock()), atEndOfTurn: webPlatform.atEndOfTurn };
}
