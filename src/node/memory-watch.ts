/** Samples the memory of a node for its `MemoryTrend`, and tells it which memory the settings and the data explain. */
import type { ClientRequests } from "../cluster/interface/clients/client-requests.ts";
import type { Config } from "../config.ts";
import { bloomBytesFor } from "../kernels/kernels.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { ProcessMeter } from "../ports/process-meter.ts";
import type { Store } from "../storage/store.ts";
import { MemoryTrend, SAMPLE_MS } from "./memory-trend.ts";

/** The runtime, the requests, the small caches and garbage. With the default settings, a node is warm at 640 MiB. */
const PROCESS_BYTES = 416 * 1024 * 1024;
const MEMTABLES_MAX = 3;

export class MemoryWatch {
  readonly trend: MemoryTrend;
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #clients: ClientRequests;
  #timer: Timer | undefined;

  constructor(config: Config, clock: Clock, store: Store, clients: ClientRequests) {
    const { memtableBytes, blockCacheBytes } = config;
    this.trend = new MemoryTrend(PROCESS_BYTES + MEMTABLES_MAX * memtableBytes + blockCacheBytes);
    this.#clock = clock;
    this.#store = store;
    this.#clients = clients;
  }

  start(meter: ProcessMeter): void {
    this.#timer = this.#clock.after(SAMPLE_MS, () => {
      void this.#store.readingJobs.run("memory-trend", () => this.#record(meter));
      this.start(meter);
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #record(meter: ProcessMeter): void {
    const { entryCount, prefixFilterBytes } = this.#store.stats();
    const filterBytes = bloomBytesFor(entryCount) + prefixFilterBytes;
    const dataBytes = this.#clients.buckets.cacheCommittedBytes() + filterBytes;
    this.trend.record(meter.memory().unmappedBytes, dataBytes);
  }
}
