/**
 * Preloaded by `--measure`: appends a `Reading` to the file `TEST_METER` before each test file is
 * loaded, and one after the last. The difference of two readings is the cost of a file with its hooks.
 */
import { afterAll } from "bun:test";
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

Bun.plugin({
  name: "meter",
  setup: (build) =>
    void build.onLoad({ filter: /\.test\.tsx?$/ }, ({ path }) => {
      record(relative(process.cwd(), path));
      return { contents: readFileSync(path, "utf8"), loader: path.endsWith("x") ? "tsx" : "ts" };
    }),
});
afterAll(() => record(""));
