/**
 * Preloaded into a node, this measures the turns of its event loop. A timer is due every millisecond, so the time
 * between two of its calls is an upper bound of each turn in between. The CPU time of the main thread in the same gap
 * leaves out the time in which other processes had the core.
 *
 * Each second adds one line of JSON to the file `DATA_DIR.turns`.
 */
import { appendFileSync } from "node:fs";

export interface ProbedSecond {
  readonly startMs: number;
  readonly longestMs: number;
  readonly longestCpuMs: number;
  readonly residentBytes: number;
}

const SECOND_MS = 1000;

function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

function probe(file: string): void {
  let second = { startMs: Date.now(), longestMs: 0, longestCpuMs: 0 };
  let [lastMs, lastCpuMs] = [performance.now(), threadCpuMs()];
  const measure = (): void => {
    const [nowMs, cpuMs] = [performance.now(), threadCpuMs()];
    second.longestMs = Math.max(second.longestMs, nowMs - lastMs);
    second.longestCpuMs = Math.max(second.longestCpuMs, cpuMs - lastCpuMs);
    [lastMs, lastCpuMs] = [nowMs, cpuMs];
    if (Date.now() - second.startMs < SECOND_MS) return;
    const line: ProbedSecond = { ...second, residentBytes: process.memoryUsage.rss() };
    appendFileSync(file, `${JSON.stringify(line)}\n`);
    second = { startMs: Date.now(), longestMs: 0, longestCpuMs: 0 };
  };
  setInterval(measure, 1).unref();
}

if (Bun.isMainThread) probe(`${process.argv[process.argv.indexOf("--data-dir") + 1]}.turns`);
