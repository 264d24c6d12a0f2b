/** The storage metrics of one node, for `/metrics`: sizes, counts of operations, and latencies. */
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { Store, StoreStats, StoreTimes } from "../../../storage/store.ts";

type Fact = readonly [name: string, help: string, field: NumberIn<StoreStats>];
type NumberIn<T> = { [Name in keyof T]: T[Name] extends number ? Name : never }[keyof T];

const GAUGES: readonly Fact[] = [
  [
    "entries",
    "Stored entries in tables and memtables, hints and the records of the node included: an " +
      "upper bound of the keys",
    "entryCount",
  ],
  ["table_bytes", "Bytes of all tables", "tableBytes"],
  ["used_bytes", "Bytes of tables and of the writes that are not flushed yet", "usedBytes"],
  [
    "dead_bytes",
    "Estimated bytes of tables, blobs and the log that compaction can free",
    "deadBytes",
  ],
  ["memtable_bytes", "Memory of the memtables", "memtableBytes"],
  ["frozen_memtables", "Memtables that wait for their flush", "frozenMemtables"],
  ["wal_segments", "Segments of the log", "walSegments"],
  ["wal_bytes", "Bytes of the current log segment", "walBytes"],
  ["mapped_tables", "Tables that are read through memory maps", "mappedTables"],
  [
    "yielding_workers",
    "Workers that may yield their core to requests; 0 without the permission",
    "yieldingWorkers",
  ],
  [
    "prefix_filter_bytes",
    "Memory of the prefix filters that listings have loaded",
    "prefixFilterBytes",
  ],
  ["pinned_views", "Old versions of the table set that readers hold", "pinnedViews"],
  ["quarantined_tables", "Tables set aside because of damage since the start", "quarantinedTables"],
  ["lost_ranges", "Ranges of keys that were damaged and are not healed yet", "lostRanges"],
  ["disk_free_bytes", "Free bytes of the file system", "freeBytes"],
  ["disk_size_bytes", "Bytes of the file system, free or not", "totalBytes"],
];

const COUNTS: readonly Fact[] = [
  ["wal_syncs", "Syncs of the log", "walSyncs"],
  ["flushes", "Memtables made into tables", "flushes"],
  ["flushed_bytes", "Bytes of tables that flushes wrote", "flushedBytes"],
  ["compactions", "Compactions", "compactions"],
  ["compaction_read_bytes", "Bytes that compactions read", "compactionBytesRead"],
  ["compaction_written_bytes", "Bytes that compactions wrote", "compactionBytesWritten"],
  ["cold_waits", "Times that a read waited for the disk without blocking", "coldWaits"],
  [
    "abandoned_cold_waits",
    "Reads that gave up waiting for the disk, and blocked",
    "abandonedColdWaits",
  ],
  ["delayed_writes", "Writes that had to wait for flush or compaction", "delayedWrites"],
  ["refused_writes", "Writes refused because the disk was full or too slow", "refusedWrites"],
];

const TIMES: readonly (readonly [string, string, keyof StoreTimes])[] = [
  ["read", "Time of a lookup of one key; one in 16 is measured", "read"],
  [
    "write",
    "Time from the write of a group of batches to the log until all of it is durable",
    "write",
  ],
  ["wal_sync", "Time of one sync of the log", "sync"],
  ["flush", "Time from a full memtable to its table", "flush"],
  ["compaction", "Time of one compaction", "compaction"],
];

export function defineStoreMetrics(metrics: Metrics, store: Store): void {
  for (const [name, help, field] of GAUGES)
    metrics.gauge(`hutch_store_${name}`, help, () => store.stats()[field]);
  for (const [name, help, field] of COUNTS)
    metrics.count(`hutch_store_${name}`, help, () => store.stats()[field]);
  metrics.gauge(
    "hutch_store_snapshot_bytes",
    "Bytes that only node snapshots keep",
    () => store.diskSnapshots.keptBytes,
  );
  metrics.gauge(
    "hutch_store_failed",
    "1 when the disk could not be trusted any more and the node ends",
    () => Number(store.failure !== undefined),
  );
  metrics.gauges("hutch_store_level_tables", "Tables by level", ["level"], () =>
    store.stats().levels.map(({ tables }, level) => [[String(level)], tables] as const),
  );
  metrics.gauges("hutch_store_level_bytes", "Bytes of tables by level", ["level"], () =>
    store.stats().levels.map(({ bytes }, level) => [[String(level)], bytes] as const),
  );
  for (const [name, help, field] of TIMES)
    metrics.histogram(`hutch_store_${name}`, help).adopt(store.times[field]);
}
