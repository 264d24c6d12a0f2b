/**
 * Metrics as text, in the two forms that collectors read. The lines of samples are the same in both.
 *
 *   OpenMetrics 1.0                                                         Prometheus text 0.0.4
 *   # TYPE hutch_peer_sent_bytes counter                                    # TYPE hutch_peer_sent_bytes_total counter
 *   # UNIT hutch_peer_sent_bytes bytes
 *   # HELP hutch_peer_sent_bytes Requests to other nodes: bytes sent        # HELP hutch_peer_sent_bytes_total ...
 *   hutch_peer_sent_bytes_total 1234                                        hutch_peer_sent_bytes_total 1234
 *   # EOF
 */
import type { Counted, Metric, Metrics } from "./metrics.ts";

const UNITS = ["seconds", "bytes", "ratio"] as const;
/** The unit of a metric, from its name; "" for plain numbers. */
function unitOf(name: string): string {
  return UNITS.find((unit) => name.endsWith(`_${unit}`)) ?? "";
}

export type MetricsForm = "openmetrics" | "plain";

export function metricsText(metrics: Metrics, form: MetricsForm = "openmetrics"): string {
  const lines: string[] = [];
  for (const metric of metrics.list()) {
    if (form === "plain") addPlainHead(lines, metric);
    else addHead(lines, metric);
    const sample = metric.name + SUFFIXES[metric.type];
    for (const [labels, counted] of metric.entries()) addSamples(lines, sample, labels, counted);
  }
  if (form === "openmetrics") lines.push("# EOF");
  return `${lines.join("\n")}\n`;
}

function addHead(lines: string[], { name, type, help }: Metric): void {
  const unit = unitOf(name);
  lines.push(`# TYPE ${name} ${type}`);
  if (unit !== "") lines.push(`# UNIT ${name} ${unit}`);
  lines.push(`# HELP ${name} ${help}`);
}

/** The Prometheus format names a metric like its samples, and has no type `info`. */
function addPlainHead(lines: string[], { name, type, help }: Metric): void {
  const shown = name + SUFFIXES[type];
  lines.push(`# HELP ${shown} ${help}`, `# TYPE ${shown} ${type === "info" ? "gauge" : type}`);
}

const SUFFIXES = { counter: "_total", gauge: "", histogram: "", info: "_info" } as const;

function addSamples(lines: string[], name: string, labels: string, counted: Counted): void {
  if (typeof counted === "number") {
    lines.push(`${name}${braced(labels)} ${number(counted)}`);
    return;
  }
  const { count, sum } = counted;
  // A scrape blocks the event loop, and most of its lines are these.
  const head = `${name}_bucket{${labels}${labels === "" ? "" : ","}le="`;
  for (const [edge, below] of counted.cumulative()) lines.push(`${head}${edge}"} ${below}`);
  lines.push(
    `${head}+Inf"} ${count}`,
    `${name}_count${braced(labels)} ${count}`,
    `${name}_sum${braced(labels)} ${number(sum)}`,
  );
}

function braced(labels: string): string {
  return labels === "" ? "" : `{${labels}}`;
}

function number(value: number): string {
  return Number.isFinite(value) ? String(value) : value > 0 ? "+Inf" : value < 0 ? "-Inf" : "NaN";
}
