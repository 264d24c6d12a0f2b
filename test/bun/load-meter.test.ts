// Needs real time.
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { Histogram } from "../../src/base/telemetry/metrics.ts";
import { BunLoadMeter } from "../../src/bun/meters/load-meter.ts";
import type { MemoryGuard } from "../../src/bun/memory/memory-guard.ts";
import { until } from "../harness/until.ts";

const memory = { heldBytes: 30, limitBytes: 120 } as MemoryGuard;

test("BunLoadMeter: a thread at work is busy, however little of a core it gets, and one that sleeps is not", async () => {
  const meter = new BunLoadMeter(new Histogram(), memory);
  await Bun.sleep(200);
  const idle = meter.measure();
  const work = () => {
    meter.measure();
    for (const untilMs = performance.now() + 200; performance.now() < untilMs;);
    return meter.measure();
  };
  // Kernels that do not say how long a thread waited know only what it got.
  const busyMin = existsSync("/proc/thread-self/schedstat") ? 0.9 : 0;
  // No kernel counts the time that a hypervisor takes from a thread, so this waits for a spell without that.
  const atWork = await until("the thread is busy", work, ({ busy }) => busy > busyMin);
  expect(idle.busy).toBeLessThan(atWork.busy);
  expect(atWork.busy).toBeLessThanOrEqual(1);
  expect(atWork.memory).toBe(0.25);
  expect(meter.idleCores()).toBeGreaterThanOrEqual(0);
});

test("BunLoadMeter: a thread is busy for as long as timers wait for it, whatever it does", async () => {
  const lag = new Histogram();
  const meter = new BunLoadMeter(lag, memory);
  lag.record(10_000);
  await Bun.sleep(50);
  expect(meter.measure().busy).toBe(1);
  await Bun.sleep(50);
  expect(meter.measure().busy).toBeLessThan(1);
});
