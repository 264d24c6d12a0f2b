/** The real ports of one node: the machine's clock, randomness, disk and threads. */

import { zstdCompression } from "../../bun/compression.ts";
import { BunClock } from "../../bun/clock/clock.ts";
import { BunDisk } from "../../bun/disk/disk.ts";
import { InlineWorkers } from "../../bun/workers/inline-workers.ts";
import { BunLoadMeter } from "../../bun/meters/load-meter.ts";
import { MemoryGuard } from "../../bun/memory/memory-guard.ts";
import { BunOutbound } from "../../bun/outbound.ts";
import { BunProcessMeter, type ServerLoad } from "../../bun/meters/process-meter.ts";
import "../../bun/native-kernels.ts";
import { addressOf, hasWorkerFiles } from "../../bun/own-files.ts";
import { BunRandom } from "../../bun/random.ts";
import { BunWorkers } from "../../bun/workers/workers.ts";
import type { NodePorts } from "../../node/node-ports.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Tracer } from "../../ports/tracer.ts";
import type { PeerPorts } from "../../ports/transport.ts";
import type { Workers } from "../../ports/workers.ts";
import { storageJobs } from "./storage-jobs.ts";
import { VERSION } from "../../base/version.ts";
import { thresholdFactorIn } from "../console/threshold-factor.ts";

export interface BunPortsOptions {
  readonly dataDir: string;
  readonly logger: Logger;
  /** The machine's unless given. */
  readonly clock?: Clock;
  /** 0 means the limit of the control group or the machine. */
  readonly memoryLimitBytes?: number;
  /** Bound already; left out for a node that stays alone. */
  readonly peers?: PeerPorts;
  /** The load of the client port, if the program has one. */
  readonly server?: ServerLoad;
  /** Receives the spans. Without it nothing is traced. */
  readonly tracer?: Tracer | undefined;
  readonly startCommand?: string | undefined;
}

/** Makes the data directory where only its last part is missing; throws `DiskError` where it cannot be used. */
export function createBunPorts(options: BunPortsOptions): NodePorts {
  const {
    dataDir,
    logger,
    memoryLimitBytes = 0,
    peers,
    server,
    tracer,
    clock = new BunClock(),
  } = options;
  const disk = new BunDisk(dataDir);
  const workers = workersOf(disk, clock, logger);
  const memory = new MemoryGuard(memoryLimitBytes);
  const meter = new BunProcessMeter(VERSION, server);
  return {
    disk,
    workers,
    logger,
    clock,
    random: new BunRandom(),
    compression: zstdCompression,
    outbound: new BunOutbound(),
    memory,
    meter,
    load: new BunLoadMeter(meter.eventLoopLag, memory),
    parameters: { thresholdFactor: thresholdFactorIn(process.env) },
    startCommand: options.startCommand,
    ...(tracer && { tracer }),
    scheduleFlush: (run) => void setImmediate(run),
    ...(peers && { peers }),
  };
}

function workersOf(disk: BunDisk, clock: Clock, logger: Logger): Workers {
  const jobsModule = addressOf("cli/serve/storage-jobs.ts");
  if (hasWorkerFiles())
    return new BunWorkers({ disk, jobs: storageJobs, jobsModule, jobsExport: "storageJobs" });
  logger.warn("jobs_on_main_thread", { want: "a bundle built with --external hutch" });
  return new InlineWorkers(storageJobs, { disk, clock });
}
