/** The memory of the node that serves the page, and its pauses for garbage collection. */
import { formatBytes, formatLatencyMs } from "../../base/text/rounded.ts";
import type { LiveRuntime } from "../../http/api/live-api.ts";
import type { Point } from "../live/history.ts";
import { Chart, type ChartProps, type Line } from "../parts/chart.tsx";

const MIB = 1024 * 1024;

interface ProcessChartsProps extends Pick<ChartProps, "seconds" | "shaded"> {
  readonly node: string;
  readonly points: readonly Point[];
}

export function ProcessCharts({ node, points, ...time }: ProcessChartsProps) {
  // A node whose process is not measured reports neither.
  if (points.every(({ past }) => past?.runtime === undefined)) return null;
  const line = (name: string, member: keyof LiveRuntime, colour: string): Line => ({
    name,
    colour,
    values: points.map(({ past }) => past?.runtime?.[member] ?? null),
  });
  return (
    <div class="columns">
      <Chart
        {...time}
        title={`Memory on ${node}`}
        format={formatBytes}
        topMin={128 * MIB}
        steps={BYTE_STEPS}
        quiet={<p>The node does not report its memory.</p>}
        lines={[line("without mapped files", "unmappedBytes", "var(--accent)")]}
      />
      <Chart
        {...time}
        title={`Longest GC pause on ${node}`}
        format={formatLatencyMs}
        topMin={10}
        quiet={<p>No garbage collections to show.</p>}
        lines={[
          line("young", "youngPauseMs", "var(--accent)"),
          line("full", "fullPauseMs", "#e08c00"),
        ]}
      />
    </div>
  );
}

/** Powers of two from 32 MiB to 1 TiB, so that the labels are round. */
const BYTE_STEPS = Array.from({ length: 16 }, (_, index) => 32 * MIB * 2 ** index);
