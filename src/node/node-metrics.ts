/** The node's general metrics: build, process and tracer. */
import { concatBytes, utf8 } from "../base/bytes.ts";
import type { Metrics } from "../base/telemetry/metrics.ts";
import type { Config } from "../config.ts";
import type { AppOptions } from "../http/exchange/services.ts";
import { sipHash24 } from "../kernels/kernels.ts";
import type { NodePorts } from "./node-ports.ts";
import type { GcPauses, ProcessMeter } from "../ports/process-meter.ts";
import type { Tracer } from "../ports/tracer.ts";
import type { Identity } from "../storage/data-directory.ts";

function defineProcessMetrics(metrics: Metrics, meter: ProcessMeter): void {
  const { version, runtime } = meter;
  metrics.info("hutch_build", "Version of hutch, and of what runs it", { version, runtime });
  metrics
    .histogram("hutch_event_loop_lag", "How late timers fire; this delay affects every request")
    .adopt(meter.eventLoopLag);
  if (meter.gcPauses !== undefined) definePauseMetrics(metrics, meter.gcPauses);
  metrics.gauge(
    "hutch_process_start_time_seconds",
    "When the process began, Unix time",
    () => meter.startSeconds,
  );
  metrics.count("hutch_process_cpu_seconds", "CPU time of the process", () => meter.cpuSeconds());
  metrics.gauge(
    "hutch_process_resident_memory_bytes",
    "Memory of the process, pages of mapped tables included",
    () => meter.memory().residentBytes,
  );
  metrics.gauge(
    "hutch_process_unmapped_memory_bytes",
    "Memory of the process without pages of mapped files: what memory-limit looks at",
    () => meter.memory().unmappedBytes,
  );
  metrics.gauge(
    "hutch_process_page_table_bytes",
    "Page tables of the process (VmPTE), which grow with the mapped tables that it has read",
    () => meter.memory().pageTableBytes ?? 0,
  );
  metrics.gauge(
    "hutch_process_heap_bytes",
    "Heap of the JavaScript engine in use",
    () => meter.memory().heapBytes,
  );
  metrics.gauge("hutch_process_open_files", "Open file descriptors", () => meter.openFiles());
  metrics.gauge("hutch_http_open_connections", "Connections to the client port", () =>
    meter.openConnections(),
  );
  metrics.gauge("hutch_http_open_requests", "Client requests that have no response yet", () =>
    meter.openRequests(),
  );
}

function definePauseMetrics(metrics: Metrics, { young, full }: GcPauses): void {
  const help = "Pauses of the event loop for the garbage collections that the node starts";
  const pauses = metrics.histogram("hutch_gc_pause", help, "kind");
  pauses.adopt(young, "young");
  pauses.adopt(full, "full");
}

function defineTracerMetrics(metrics: Metrics, { counters }: Tracer): void {
  metrics.count(
    "hutch_trace_spans_exported",
    "Spans that the collector took",
    () => counters.exported,
  );
  metrics.count(
    "hutch_trace_spans_dropped",
    "Spans that were dropped: the queue was full, or the collector did not take them",
    () => counters.dropped,
  );
}

/**
 * The observability options of the REST API: slow requests, traces, and key hashes that cannot be reversed without the
 * cluster's secret.
 */
export function observationOf(
  { slowRequestMs }: Config,
  { tracer, meter }: NodePorts,
  { clusterSecret }: Pick<Identity, "clusterSecret">,
  metrics: Metrics,
): Pick<AppOptions, "slowRequestMs" | "keyHash"> {
  if (meter !== undefined) defineProcessMetrics(metrics, meter);
  if (tracer !== undefined) defineTracerMetrics(metrics, tracer);
  return { slowRequestMs, keyHash: keyHasher(clusterSecret) };
}

function keyHasher(secret: Uint8Array): (bucket: string, key: Uint8Array) => string {
  const words = new Uint32Array(2);
  return (bucket, key) => {
    const bytes = concatBytes(utf8(`${bucket}/`), key);
    sipHash24(secret, bytes, 0, bytes.length, words);
    return words.reduce((text, word) => text + word.toString(16).padStart(8, "0"), "");
  };
}
