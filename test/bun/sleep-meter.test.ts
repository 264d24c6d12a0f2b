// Needs real time.
import { expect, test } from "bun:test";
import { machineSleepMeter, SleepMeter } from "../../src/bun/clock/sleep-meter.ts";

function machineWithWholeSeconds() {
  const time = { monoMs: 700, sleptMs: 0, steppedMs: 0 };
  const leads = () => ({
    uptimeMs: Math.floor((time.monoMs + time.sleptMs) / 1000) * 1000 - time.monoMs,
    wallMs: time.sleptMs + time.steppedMs,
  });
  return { time, meter: new SleepMeter(leads, 1000) };
}

test("an uptime in whole seconds gives the exact sleep, and none while the machine is awake", () => {
  const { time, meter } = machineWithWholeSeconds();
  for (const sleepMs of [0, 0, 0, 250, 0, 3_600_123, 0, 0, 1999]) {
    time.monoMs += 377;
    time.sleptMs += sleepMs;
    expect(meter.sleptMs()).toBe(time.sleptMs);
  }
});

test("steps of the wall clock pass for at most two seconds of sleep in all", () => {
  const { time, meter } = machineWithWholeSeconds();
  for (const stepMs of [500, 500, 500, 500, 500, 3_600_000, -7_200_000, 900, 86_400_000]) {
    time.monoMs += 377;
    time.steppedMs += stepMs;
    expect(meter.sleptMs()).toBeWithin(0, 2000);
  }
});

test("a machine without the uptime file reports no sleep while it is awake", async () => {
  const meter = machineSleepMeter("/no/such/file");
  await Bun.sleep(120);
  expect(meter.sleptMs()).toBeWithin(0, 50);
});
