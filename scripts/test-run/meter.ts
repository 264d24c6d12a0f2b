/**
 * Preloaded by `--measure`: appends a `Reading` to the file `TEST_METER` at the start, and after each test. The
 * difference between the last readings of two files is the cost of the second one, with its loading and its hooks.
 */
import { afterEach } from "bun:test";
import { appendFileSync, readFileSync } from "node:fs";
import { relative } from "node:path";
import type { Reading } from "./batch-run.ts";

/** `USER_HZ`, which is the same on every Linux. */
const TICKS_PER_SECOND = 100;

function record(file: string): void {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ");
  // These are utime, stime, cutime and cstime.
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  const seconds = performance.now() / 1000;
  const reading: Reading = { file, seconds, cpuSeconds: ticks / TICKS_PER_SECOND };
  appendFileSync(process.env["TEST_METER"]!, `${JSON.stringify(reading)}\n`);
}

record("");
afterEach(() => record(relative(process.cwd(), Bun.main)));
