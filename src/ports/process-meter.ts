/** Resource usage and event loop lag of the node's process. The simulated world has no such meter. */
import type { Histogram } from "../base/telemetry/metrics.ts";

export interface ProcessMeter {
  /** How late timers of the event loop are. */
  readonly eventLoopLag: Histogram;
  /** How long the garbage collections that the node starts block the event loop. */
  readonly gcPauses?: GcPauses;
  /** The version of hutch. */
  readonly version: string;
  readonly runtime: string;
  /** Unix time in seconds. */
  readonly startSeconds: number;
  /** CPU time, user and system together. */
  cpuSeconds(): number;
  memory(): ProcessMemory;
  openFiles(): number;
  /** The open file descriptors and their limit; undefined where the system does not tell. */
  openFileUsage?(): { readonly count: number; readonly limit: number } | undefined;
  /** Connections to the client port. */
  openConnections(): number;
  /** Client requests that have no response yet. */
  openRequests(): number;
}

export interface GcPauses {
  readonly young: Histogram;
  readonly full: Histogram;
}

export interface ProcessMemory {
  readonly residentBytes: number;
  /** Without pages of mapped files. */
  readonly unmappedBytes: number;
  readonly heapBytes: number;
  /** The kernel's page tables for the process, which none of the other figures includes. */
  readonly pageTableBytes?: number;
}
