/**
 * The process of a node, measured: `/proc/self` where there is one, the runtime elsewhere.
 *
 * Lag is the lateness of a timer of `TICK_MS`, so a loop that is blocked for a second is one sample
 * of a second.
 */
import { readdirSync, readlinkSync } from "node:fs";
import { attempt } from "../base/errors.ts";
import { Histogram } from "../base/metrics.ts";
import type { ProcessMemory, ProcessMeter } from "../ports/process-meter.ts";
import { unmappedBytes } from "./memory-guard.ts";
import { textOf } from "./control-group.ts";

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
  readonly version: string;
  readonly runtime = `bun ${Bun.version}`;
  readonly startSeconds = (Date.now() - performance.now()) / 1000;
  readonly #server: ServerLoad | undefined;
  #openFilesLimit = openFilesLimit();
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

  memory(): ProcessMemory {
    const { rss, heapUsed } = process.memoryUsage();
    return { residentBytes: rss, heapBytes: heapUsed, unmappedBytes: unmappedBytes() ?? rss };
  }

  openFiles(): number {
    return entriesOf("/proc/self/fd").length;
  }

  openFileUsage(): { readonly count: number; readonly limit: number } | undefined {
    const limit = (this.#openFilesLimit = openFilesLimit() ?? this.#openFilesLimit);
    // Counting needs a descriptor itself, and yields 0 if none is left.
    return limit === undefined ? undefined : { count: this.openFiles() || limit, limit };
  }

  openConnections(): number {
    const { port, sharedPort } = this.#server ?? {};
    return [port, sharedPort].reduce<number>(
      (sum, each) => (each === undefined ? sum : sum + connectionsTo(each)),
      0,
    );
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

const ESTABLISHED = "01";

/** Sockets of this process that are connections to `port`, by the kernel's tables; 0 where there are none. */
function connectionsTo(port: number): number {
  const own = new Set(entriesOf("/proc/self/fd").map(socketOf));
  const local = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  let count = 0;
  for (const table of ["/proc/self/net/tcp", "/proc/self/net/tcp6"])
    for (const line of textOf(table).split("\n")) {
      const [, address = "", , state, , , , , , inode = ""] = line.trim().split(/\s+/);
      if (state === ESTABLISHED && address.endsWith(local) && own.has(inode)) count++;
    }
  return count;
}

/** Returns "" for a descriptor that is not a socket, or was closed meanwhile. */
function socketOf(descriptor: string): string {
  const target = attempt(Error, () => readlinkSync(`/proc/self/fd/${descriptor}`)) ?? "";
  return /^socket:\[(\d+)\]$/.exec(target)?.[1] ?? "";
}

/** None on another system, and where no descriptor is left. */
function entriesOf(directory: string): string[] {
  return attempt(Error, () => readdirSync(directory)) ?? [];
}
