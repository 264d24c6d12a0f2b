/** The samples of the charts: those that the node has recorded, and those that the page has received. */
import type { LiveSample, PastSample } from "../../http/api/live-api.ts";

/** A quarter of an hour. */
export const SAMPLES_MAX = 900;
const AGE_MS_MAX = SAMPLES_MAX * 1000;
/** A line between samples that are further apart would be made up. */
const STEP_MS_MAX = 5000;

type History = readonly PastSample[];

export function remembered(history: History, sample: LiveSample): History {
  const { atMs, rates, latency, runtime, cluster } = sample;
  const nodesDown = cluster.nodes.down;
  return recent([...history, { atMs, rates, latency, ...(runtime && { runtime }), nodesDown }]);
}

/** The page's own samples stay where the node has none, for example from before its restart. */
export function withRecorded(own: History, recorded: History): History {
  const endMs = recorded.at(-1)?.atMs ?? -Infinity;
  return recent([...own, ...recorded, ...own.filter(({ atMs }) => atMs > endMs)]);
}

/** Times ascend in the result: where they overlap, as after a step of the clock, the later entries win. */
function recent(history: History): History {
  const fromMs = (history.at(-1)?.atMs ?? 0) - AGE_MS_MAX;
  const kept: PastSample[] = [];
  for (const past of history.toReversed())
    if (past.atMs > fromMs && past.atMs < (kept.at(-1)?.atMs ?? Infinity)) kept.push(past);
  return kept.slice(0, SAMPLES_MAX).reverse();
}

/** A point without a sample interrupts the lines. */
export interface Point {
  readonly atMs: number;
  readonly past?: PastSample;
}

export function pointsOf(history: History): readonly Point[] {
  return history.flatMap((past, index) => {
    const { atMs } = past;
    const isBeforeGap = (history[index + 1]?.atMs ?? atMs) - atMs > STEP_MS_MAX;
    return isBeforeGap ? [{ atMs, past }, { atMs: atMs + 1 }] : [{ atMs, past }];
  });
}

/** `null` if there were no requests. */
export function latencyIn(
  past: PastSample,
  kind: "read" | "write",
  part: "p50" | "p99",
): number | null {
  return past.latency[kind].count === 0 ? null : past.latency[kind][part];
}
