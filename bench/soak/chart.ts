/** The chart of `--chart`: memory and p99 over time, with a line for each contestant. */
import { medianBy } from "../support/figures.ts";
import { type Panel, plotSvg } from "../support/plot.ts";
import { rateText } from "./report.ts";
import { P99_MS_MAX, type Results, type Row } from "./results.ts";

/** It shows the first rate. Of several runs of a contestant, it takes the one with the median p99 of reads. */
export function chartOf({ plan, runs }: Results): string {
  const rate = plan.rates[0]!;
  const contestants = Map.groupBy(
    runs.filter((run) => run.rate === rate),
    ({ name }) => name,
  );
  const shown = [...contestants.values()].map((own) => medianBy(own, ({ reads }) => reads.p99));
  const panel = (title: string, of: (row: Row) => number): Panel => {
    const [values, ...others] = shown.map(({ rows }) => rows.map(of));
    return { title, values: values!, others };
  };
  const nodes = plan.nodeCount === 1 ? "One node" : `${plan.nodeCount} nodes`;
  return plotSvg({
    title: `${nodes} with ${plan.gigabytes} GB, ${rateText(rate)}`,
    legend: shown.map(({ name }) => name),
    secondsPerValue: plan.rowSeconds,
    marks: [{ second: plan.warmupRowCount * plan.rowSeconds, label: "end of the warm-up" }],
    panels: [
      panel("peak anonymous memory of a node, MiB", ({ memoryMib }) => Math.max(...memoryMib)),
      { ...panel("p99 of reads, ms", ({ reads }) => reads.p99), limit: P99_MS_MAX },
      { ...panel("p99 of writes, ms", ({ writes }) => writes.p99), limit: P99_MS_MAX },
    ],
  });
}
