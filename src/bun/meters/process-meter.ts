/**
 * The process of a node, measured: `/proc/self` where there is one, the runtime elsewhere.
 *
 * Lag is the lateness of a timer of `TICK_MS`, so a loop that is blocked for a second is one sample
 * of a second.
 */
import { attempt } from "../../base/errors.ts";
import { Histogram } from "../../base/telemetry/metrics.ts";
import type { GcPauses, ProcessMemory, ProcessMeter } from "../../ports/process-meter.ts";
import { fullPauses } from "../memory/full-collection.ts";
import { GarbageCollector } from "../memory/garbage-collector.ts";
import { pageTableBytes, unmappedBytes } from "../memory/unmapped-bytes.ts";
import { textOf } from "../memory/control-group.ts";
import { DescriptorCounts } from "./descriptor-counts.ts";

const TICK_MS = 100;
const MICROSECONDS = 1e6;

/** The load of the client port's server; empty before the server exists. */
export interface ServerLoad {
  readonly port: number;
  /** Set if several processes of the machine serve the port. */
  readonly sharedPort?: number | undefined;
  pendingRequests(): number;
}

export class BunProcessMeter implements ProcessMeter {
  readonly eventLoopLag = new Histogram();
  readonly gcPauses: GcPauses = { young: GarbageCollector.start().youngPauses, full: fullPauses };
  readonly version: string;
  readonly runtime = `bun ${Bun.version}`;
  readonly startSeconds = (Date.now() - performance.now()) / 1000;
  readonly #server: ServerLoad | undefined;
  readonly #descriptors = new DescriptorCounts(() =>
    [this.#server?.port, this.#server?.sharedPort].filter((port) => port !== undefined),
  );
  #openFilesLimit = openFilesLimit();
  #usage = { rss: 0, heapUsed: 0 };
  #dueMs = performance.now() + TICK_MS;

  constructor(version: string, server?: ServerLoad) {
    this.version = version;
    this.#server = server;
    setInterval(() => this.#tick(), TICK_MS).unref();
  }

  #tick(): void {
    const nowMs = performance.now();
    this.eventLoopLag.record(Math.max(0, nowMs - this.#dueMs));
    this.#dueMs = nowMs + TICK_MS;
  }

  cpuSeconds(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / MICROSECONDS;
  }

  /** The runtime needs a descriptor for this. While none is left, the last figures stand. */
  memory(): ProcessMemory {
    this.#usage = attempt(Error, () => process.memoryUsage()) ?? this.#usage;
    const { rss, heapUsed } = this.#usage;
    return {
      residentBytes: rss,
      heapBytes: heapUsed,
      unmappedBytes: unmappedBytes() ?? rss,
      pageTableBytes: pageTableBytes(),
    };
  }

  openFiles(): number {
    return this.#descriptors.files();
  }

  openFileUsage(): { readonly count: number; readonly limit: number } | undefined {
    const limit = (this.#openFilesLimit = openFilesLimit() ?? this.#openFilesLimit);
    // Counting needs a descriptor itself, and yields 0 if none is left.
    return limit === undefined ? undefined : { count: this.openFiles() || limit, limit };
  }

  openConnections(): number {
    return this.#descriptors.connections();
  }

  openRequests(): number {
    return this.#server?.pendingRequests() ?? 0;
  }
}

/** The soft limit, which can change while the process runs. */
function openFilesLimit(): number | undefined {
  const limit = /^Max open files +(\d+)/m.exec(textOf("/proc/self/limits"))?.[1];
  return limit === undefined ? undefined : Number(limit);
}
