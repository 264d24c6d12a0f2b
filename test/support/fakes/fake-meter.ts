/** A process whose memory and pauses a test sets. */
import { Histogram } from "../../../src/base/telemetry/metrics.ts";
import type { GcPauses, ProcessMeter } from "../../../src/ports/process-meter.ts";

export function fakeMeter(unmappedBytes: () => number): ProcessMeter & { gcPauses: GcPauses } {
  return {
    eventLoopLag: new Histogram(),
    gcPauses: { young: new Histogram(), full: new Histogram() },
    version: "1.0.0",
    runtime: "test",
    startSeconds: 0,
    cpuSeconds: () => 0,
    memory: () => ({ unmappedBytes: unmappedBytes(), residentBytes: 0, heapBytes: 0 }),
    openFiles: () => 0,
    openConnections: () => 0,
    openRequests: () => 0,
  };
}
