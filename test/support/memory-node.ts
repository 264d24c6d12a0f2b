/** A whole node on a disk in memory: a cluster of one without sockets, whose timers run when the clock runs them. */
import { Prng } from "../../src/base/prng.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { InlineWorkers } from "../../src/bun/workers/inline-workers.ts";
import { type ConfigSources, loadConfig } from "../../src/config/load-config.ts";
import { type Node, startNode } from "../../src/node.ts";
import { createNodeJobs } from "../../src/node/node-jobs.ts";
import type { Clock } from "../../src/ports/clock.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { rethrow } from "../harness/parts/open-store.ts";

/** Small, because a test file may start a hundred nodes. */
const FLAGS = { partitions: "16", diskReserveBytes: "4KiB", walSegmentBytes: "64KiB" };

export function startMemoryNode(clock: Clock, flags: ConfigSources["flags"] = {}): Promise<Node> {
  const { config } = loadConfig({ environment: {}, flags: { ...FLAGS, ...flags } });
  const disk = new SimDisk({ seed: 1 });
  return startNode(config, () => ({
    disk,
    clock,
    random: new Prng("node"),
    workers: new InlineWorkers(createNodeJobs(zstdCompression), { disk, clock }),
    logger: silentLogger,
    compression: zstdCompression,
    onJobFailure: rethrow,
  }));
}
