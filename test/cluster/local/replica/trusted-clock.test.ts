import { describe, expect, test } from "bun:test";
import {
  STEP_ACCEPTED_AFTER_MS,
  STEP_MS_MAX,
  TrustedClock,
} from "../../../../src/cluster/local/replica/trusted-clock.ts";
import { silentLogger } from "../../../../src/ports/logger.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";

const HOUR_MS = 3_600_000;

function start() {
  const clock = new ManualClock();
  const startMs = clock.wallMs();
  const trusted = new TrustedClock(clock, silentLogger, () => undefined);
  /** Since the start. */
  const passedMs = (): number => trusted.nowMs() - startMs;
  const mayWrite = (): boolean => {
    try {
      return trusted.nowMsForWrite() > 0;
    } catch (thrown) {
      expect(thrown).toMatchObject({ code: "clock-skew" });
      return false;
    }
  };
  return { clock, passedMs, mayWrite };
}

describe("an hour that the wall clock jumps forward", () => {
  test("is believed at once where the machine has slept as long, every time", () => {
    const { clock, passedMs, mayWrite } = start();
    for (let nights = 1; nights <= 3; nights++) {
      clock.sleepFor(HOUR_MS);
      expect([mayWrite(), passedMs()]).toEqual([true, nights * HOUR_MS]);
    }
  });

  test("is not believed for a minute where it has not, nor where it slept a moment only", () => {
    for (const sleptMs of [0, 500, 5000]) {
      const { clock, passedMs, mayWrite } = start();
      clock.sleepFor(sleptMs);
      clock.stepWall(HOUR_MS);
      expect([mayWrite(), passedMs() <= sleptMs]).toEqual([false, true]);
      clock.advance(STEP_ACCEPTED_AFTER_MS);
      expect(mayWrite()).toBe(true);
      expect(passedMs()).toBe(HOUR_MS + sleptMs + STEP_ACCEPTED_AFTER_MS);
    }
  });

  test("short sleeps of earlier do not speak for it", () => {
    const { clock, passedMs, mayWrite } = start();
    for (let i = 0; i < 100; i++) {
      clock.sleepFor(900);
      passedMs();
    }
    clock.stepWall(2 * STEP_MS_MAX);
    expect(mayWrite()).toBe(false);
  });

  test("is still doubted when the machine sleeps meanwhile; that time passes", () => {
    const { clock, passedMs, mayWrite } = start();
    clock.stepWall(HOUR_MS);
    expect(mayWrite()).toBe(false);
    clock.sleepFor(HOUR_MS);
    expect([mayWrite(), passedMs()]).toEqual([false, HOUR_MS]);
  });
});
