import { describe, expect, test } from "bun:test";
import { mayLeaveIdle } from "../../src/bun/workers/thread-priority.ts";
import {
  CHECK_MS,
  NORMAL_AFTER_STARVING_MS,
  STARVED_CHECKS_MAX,
  YieldingThread,
} from "../../src/bun/workers/yielding-thread.ts";

/** A thread that gets `share` of a core, with a clock that has one timer. */
function watched() {
  const world = { nowMs: 0, ranMs: 0, share: 1, isRunnable: true, isIdle: false, isUrgent: false };
  let due;
  const clock = {
    monoMs: () => world.nowMs,
    after: (_, callback) => ((due = callback), { cancel: () => (due = undefined) }),
  };
  const thread = new YieldingThread(
    {
      setIdle: (isIdle) => ((world.isIdle = isIdle), true),
      use: () => (world.isHidden ? undefined : { ...world }),
    },
    clock,
    () => world.isHostBusy === true,
  );
  thread.watch(() => world.isUrgent);
  const idleAfter = (checks) => {
    for (let check = 0; check < checks; check++) {
      world.nowMs += CHECK_MS;
      world.ranMs += world.share * CHECK_MS;
      due?.();
    }
    return world.isIdle;
  };
  return { world, thread, idleAfter };
}

describe("YieldingThread", () => {
  test("a job yields from its second check to its end, and the thread is normal afterwards", () => {
    const { thread, idleAfter } = watched();
    expect([idleAfter(0), idleAfter(1), idleAfter(50)]).toEqual([false, true, true]);
    thread.endJob();
    expect([idleAfter(0), idleAfter(5)]).toEqual([false, false]);
  });

  test("a job does not yield while it is urgent", () => {
    const { world, idleAfter } = watched();
    idleAfter(1);
    world.isUrgent = true;
    expect(idleAfter(1)).toBe(false);
    world.isUrgent = false;
    expect(idleAfter(2)).toBe(true);
  });

  test("a starving job gets normal priority, and keeps it for a while", () => {
    const { world, idleAfter } = watched();
    idleAfter(1);
    world.share = 0.003;
    expect([idleAfter(STARVED_CHECKS_MAX - 1), idleAfter(1)]).toEqual([true, false]);
    world.share = 1;
    expect([idleAfter(NORMAL_AFTER_STARVING_MS / CHECK_MS), idleAfter(1)]).toEqual([false, true]);
  });

  test("a job does not begin to yield on a busy host", () => {
    const { world, thread, idleAfter } = watched();
    thread.endJob();
    world.isHostBusy = true;
    thread.watch(() => false);
    expect([idleAfter(0), idleAfter(20)]).toEqual([false, false]);
    world.isHostBusy = false;
    expect([idleAfter(1), idleAfter(1)]).toEqual([false, true]);
  });

  test("a job that sleeps for its rate limit or the disk is not starving", () => {
    const { world, idleAfter } = watched();
    Object.assign(world, { share: 0.03, isRunnable: false });
    expect(idleAfter(20)).toBe(true);
  });

  test("a thread that cannot be observed does not yield", () => {
    const { world, idleAfter } = watched();
    idleAfter(1);
    world.isHidden = true;
    expect(idleAfter(1)).toBe(false);
  });
});

test.each([
  ["the default limit", "0", "0", "0 0 4294967295", 0, false],
  ["LimitNICE=+0", "20", "0", "0 0 4294967295", 0, true],
  ["no limit", "unlimited", "0", "0 0 4294967295", 0, true],
  ["a limit below the process's priority", "20", "0", "0 0 4294967295", -5, false],
  ["root", "0", "000001ffffffffff", "0 0 4294967295", 0, true],
  ["root in a default container", "0", "00000000a80425fb", "0 0 4294967295", 0, false],
  ["root of a user namespace", "0", "000001ffffffffff", "0 1000 1", 0, false],
])("mayLeaveIdle() with %s", (_, limit, capabilities, users, nice, isAllowed) => {
  const files = {
    "/proc/self/limits": `Max nice priority         ${limit}    ${limit}\n`,
    "/proc/self/status": `CapPrm:\t0\nCapEff:\t${capabilities}\n`,
    "/proc/self/uid_map": `   ${users}\n`,
  };
  expect(mayLeaveIdle((file) => files[file], nice)).toBe(isAllowed);
});
