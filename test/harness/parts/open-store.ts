/** A store on any disk, with its data directory, the way a node composes it. */
import { zstdCompression } from "../../../src/bun/compression.ts";
import { dueOfEntry } from "../../../src/causality/retention.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import type { Clock } from "../../../src/ports/clock.ts";
import type { Disk } from "../../../src/ports/disk.ts";
import type { Logger } from "../../../src/ports/logger.ts";
import { silentLogger } from "../../../src/ports/logger.ts";
import type { Random } from "../../../src/ports/random.ts";
import type { Workers } from "../../../src/ports/workers.ts";
import { SimCrash } from "../../../src/simulated-world/crash.ts";
import { DataDirectory } from "../../../src/storage/data-directory.ts";
import type { Compression } from "../../../src/storage/table/compression.ts";
import { createStorageJobs, keepEverything } from "../../../src/storage/jobs.ts";
import type { Retention } from "../../../src/storage/jobs.ts";
import type { StoreOptions } from "../../../src/storage/store.ts";
import { Store } from "../../../src/storage/store.ts";
import { repairStore } from "../../../src/storage/repair.ts";
import type { RepairReport } from "../../../src/storage/repair.ts";
import { InlineWorkers } from "../../../src/bun/workers/inline-workers.ts";
import { FailStop } from "../../../src/storage/failure.ts";
import { ReadingJobs } from "../../../src/storage/reading-jobs.ts";

export interface World {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger?: Logger;
  readonly workers?: Workers;
  readonly moreJobs?: ConstructorParameters<typeof InlineWorkers>[0];
  readonly retention?: Retention;
  /** Of the store itself; its jobs have their own. */
  readonly compression?: Compression;
  /** The default is `rethrow`. */
  readonly onJobFailure?: (thrown: unknown) => void;
}

export interface OpenStore {
  readonly store: Store;
  readonly directory: DataDirectory;
  close(): Promise<void>;
}

/** As a node has them that nobody has told anything, and nothing is collected. */
export const DEFAULT_STORE_OPTIONS: StoreOptions = {
  ...loadConfig({ flags: {}, environment: {} }).config,
  retention: () => ({}),
  dueOf: dueOfEntry,
};

/** Small sizes, so that every rare path happens within a few hundred operations. */
export const SMALL_OPTIONS: StoreOptions = {
  ...DEFAULT_STORE_OPTIONS,
  memtableBytes: 4096,
  walSegmentBytes: 16_384,
  blockBytes: 256,
  tableBytes: 8192,
  levelBaseBytes: 32_768,
  blockCacheBytes: 16_384,
  diskReserveBytes: 1,
  compactionBytesPerSecond: 0,
};

/** As `onJobFailure`, it keeps a test from surviving an error that a node would only log. */
export function rethrow(thrown: unknown): void {
  if (!(thrown instanceof SimCrash)) throw thrown;
}

/** For a test that has no store. */
export function strictJobs(clock: Clock): ReadingJobs {
  const logger = silentLogger;
  return new ReadingJobs({ clock, logger, onJobFailure: rethrow }, new FailStop(logger));
}

export async function openStore(
  world: World,
  options: StoreOptions = SMALL_OPTIONS,
): Promise<OpenStore> {
  const directory = DataDirectory.open(world.disk, world.clock, world.random, "test", 256);
  const jobs = createStorageJobs(zstdCompression, world.retention ?? keepEverything, dueOfEntry);
  const workers =
    world.workers ??
    new InlineWorkers({ ...world.moreJobs, ...jobs }, { disk: world.disk, clock: world.clock });
  try {
    const store = await Store.open(
      {
        disk: world.disk,
        clock: world.clock,
        random: world.random,
        workers,
        logger: world.logger ?? silentLogger,
        compression: world.compression ?? zstdCompression,
        onJobFailure: world.onJobFailure ?? rethrow,
      },
      { ...(world.retention && { retain: world.retention }), ...options },
      {
        clusterId: directory.identity.clusterId,
        nodeId: directory.identity.nodeId,
        wasClean: directory.wasClean,
      },
    );
    return { store, directory, close: () => close(store, directory) };
  } catch (error) {
    directory.release();
    throw error;
  }
}

async function close(store: Store, directory: DataDirectory): Promise<void> {
  if (await store.close()) directory.closeClean();
  else directory.release();
}

/** `hutch repair` on that disk. */
export async function repair(
  world: World,
  acceptLoss: boolean,
  options: StoreOptions = SMALL_OPTIONS,
): Promise<RepairReport> {
  const directory = DataDirectory.open(world.disk, world.clock, world.random, "test", 256);
  const jobs = createStorageJobs(zstdCompression, keepEverything);
  try {
    const ports = {
      disk: world.disk,
      clock: world.clock,
      random: world.random,
      workers: new InlineWorkers(jobs, { disk: world.disk, clock: world.clock }),
      logger: silentLogger,
      compression: zstdCompression,
    };
    return await repairStore(ports, options, directory, acceptLoss);
  } finally {
    directory.release();
  }
}

/** For a double of a store that leaves its hooks, and the waiting for a cold disk, to the real one. */
export function hooksAndWaitsOf(
  store: Store,
): Pick<
  Store,
  "whenCached" | "whenAllCached" | "whenPageCached" | "cold" | "onRollback" | "commitAfter"
> {
  return {
    whenCached: (key) => store.whenCached(key),
    whenAllCached: (keys) => store.whenAllCached(keys),
    whenPageCached: (page) => store.whenPageCached(page),
    cold: store.cold,
    onRollback: (listener) => store.onRollback(listener),
    commitAfter: (endOfTurn) => store.commitAfter(endOfTurn),
  };
}
