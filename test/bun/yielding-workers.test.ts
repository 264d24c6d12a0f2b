/** The scheduling class of a real worker's thread, as the kernel reports it (docs/internals/decisions/load.md#yielding). */
// Needs real time.
import { expect } from "bun:test";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { isHostBusy } from "../../src/bun/workers/thread-priority.ts";
import { CHECK_MS } from "../../src/bun/workers/yielding-thread.ts";
import { withDirectory } from "../harness/node-process.ts";
import { type WhyNot, lacking, lackingProc, testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { SCHED_IDLE, SCHED_OTHER, Spinner } from "./spin-job.ts";
import { EXCUSES } from "../harness/excuses.ts";

/** Both the limit and the capability are taken away. Only root has the capability, and may drop it. */
const WITHOUT_PERMISSION = [
  ...["prlimit", "--nice=0"],
  ...(process.getuid?.() === 0
    ? ["setpriv", "--bounding-set=-sys_nice", "--inh-caps=-sys_nice"]
    : []),
];
const LEAVE_IDLE = ["chrt", "--idle", "0", "chrt", "--other", "0", "true"];

const succeeds = (words: readonly string[]): boolean => Bun.spawnSync([...words]).success;

/** The kernel is asked, so that a mistake in the node's own check cannot skip the tests. */
const cannotYield: WhyNot =
  lackingProc() ??
  lacking("chrt") ??
  (succeeds(LEAVE_IDLE) ? undefined : `${EXCUSES.scheduling}, or RLIMIT_NICE of 20`);
const cannotDrop: WhyNot =
  lackingProc() ??
  lacking("chrt", "prlimit", "setpriv") ??
  (succeeds([...WITHOUT_PERMISSION, "true"]) && !succeeds([...WITHOUT_PERMISSION, ...LEAVE_IDLE])
    ? undefined
    : EXCUSES.scheduling);

/** A job cannot starve within two checks, so these steps do not depend on the load of the machine. */
testUnless(cannotYield)("a worker is in SCHED_IDLE only during a job that is not urgent", () =>
  withDirectory(async (directory) => {
    await using spinner = await Spinner.open(directory);
    const policies = [spinner.policy];
    for (const isUrgent of [true, false]) {
      spinner.isUrgent = isUrgent;
      await spinner.startJob();
      policies.push(spinner.policy);
      await spinner.finishJob();
      policies.push(spinner.policy);
    }
    expect(policies).toEqual([SCHED_OTHER, SCHED_OTHER, SCHED_OTHER, SCHED_IDLE, SCHED_OTHER]);
  }),
);

testUnless(cannotYield)("a job that becomes urgent gets normal priority at the next check", () =>
  withDirectory(async (directory) => {
    await using spinner = await Spinner.open(directory);
    await spinner.startJob();
    expect(spinner.policy).toBe(SCHED_IDLE);
    spinner.isUrgent = true;
    // Timers fire in order, so at most two checks precede this one, which are too few for starving.
    await Bun.sleep(1.5 * CHECK_MS);
    expect(spinner.policy).toBe(SCHED_OTHER);
  }),
);

testUnless(cannotYield)(
  "a job that starves on a busy host gets normal priority, and finishes",
  () =>
    withDirectory(async (directory) => {
      await using spinner = await Spinner.open(directory);
      // Each loop ends with this process at the latest.
      const loop = ["sh", "-c", "while kill -0 $PPID; do :; done"];
      const busy = Array.from({ length: 2 * availableParallelism() }, () => Bun.spawn(loop));
      try {
        await until("the host is busy", () => isHostBusy(false));
        // The spinner does not ask, like a job that has begun before the busy processes.
        await spinner.startJob();
        expect(spinner.policy).toBe(SCHED_IDLE);
        await until("the job has normal priority", () => spinner.policy === SCHED_OTHER);
        await spinner.finishJob();
        await spinner.startJob();
        expect(spinner.policy).toBe(SCHED_OTHER);
      } finally {
        for (const child of busy) child.kill();
        await Promise.all(busy.map(({ exited }) => exited));
      }
    }),
);

testUnless(cannotDrop)("without the permission to leave SCHED_IDLE, a worker never enters it", () =>
  withDirectory(async (directory) => {
    const script = join(import.meta.dir, "print-policies.ts");
    const child = Bun.spawn([...WITHOUT_PERMISSION, process.execPath, script, directory], {
      env: { ...process.env, BUN_BE_BUN: "1" },
    });
    expect(JSON.parse(await child.stdout.text())).toEqual([SCHED_OTHER, SCHED_OTHER]);
    expect(await child.exited).toBe(0);
  }),
);
