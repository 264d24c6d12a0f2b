/** Exposes the plain counters of a mechanism as metrics. */
import type { Metrics } from "./metrics.ts";

/** One metric for each count; `bytesOut` is shown as `out_bytes_total`, `workMs` as `work_seconds_total`. */
export function defineCounters(
  metrics: Metrics,
  prefix: string,
  about: string,
  counters: () => object,
): void {
  for (const name of Object.keys(counters())) {
    const snake = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    const shown = snake.replace(/^bytes_(\w+)$/, "$1_bytes").replace(/_ms$/, "_seconds");
    const unit = snake.endsWith("_ms") ? 1000 : 1;
    metrics.count(
      `hutch_${prefix}_${shown}`,
      `${about}: ${shown.replaceAll("_", " ")}`,
      () => Number((counters() as Readonly<Record<string, number>>)[name]) / unit,
    );
  }
}

/** Both are Unix ms. */
export function ageSeconds(sinceMs: number, nowMs: number): number {
  return Math.max(0, nowMs - sinceMs) / 1000;
}
