import type { DueOf } from "./table/block-summary.ts";

/** Settings of one store. Every field is required here; `config.ts` has the defaults that users meet. */
export interface StoreOptions {
  /**
   * When a write is acknowledged. `group`: one fdatasync covers all that arrived before it started (default). `always`:
   * every batch has an fdatasync of its own. `os`: after write(2); a power loss may lose the data that is still in the
   * page cache.
   */
  readonly fsync: FsyncMode;
  /** Size at which a memtable is frozen and flushed. Default 64 MiB. Larger: more memory, longer recovery. */
  readonly memtableBytes: number;
  /**
   * Each memtable and its log segment count as full earlier, by a random share of their size up to this one. Replicas
   * get the same writes, and would otherwise all flush and compact at the same moment. 0 if omitted.
   */
  readonly flushJitter?: number;
  /**
   * Age at which a memtable that is not empty is flushed. Default 1 h. Bounds how old the oldest log segment can be.
   */
  readonly memtableAgeMs: number;
  /**
   * The size of the write-ahead log at which the memtable is frozen too (overwrites grow the log, not the memtable).
   * Default 128 MiB.
   */
  readonly walSegmentBytes: number;
  /**
   * Uncompressed content of a table block. Default 2 KiB: every read verifies the checksum of a whole block, which
   * takes nearly half of a lookup at LevelDB's 4 KiB. Larger: smaller index, better compression, slower point reads.
   */
  readonly blockBytes: number;
  /** Values of at least this length are stored in blob files, which compaction does not copy. Default 16 KiB. */
  readonly blobValueBytes: number;
  /** Size at which a compaction starts its next table; in large levels tables grow beyond it. Default 32 MiB. */
  readonly tableBytes: number;
  /** Number of level-0 tables that starts a compaction. Default 4. */
  readonly level0Trigger: number;
  /** Number of level-0 tables at which writes are delayed. Default 12. */
  readonly level0Slowdown: number;
  /** Number of level-0 tables at which writes are refused. Default 20. */
  readonly level0Stop: number;
  /** Largest target size of the level that level 0 is merged into (`level-sizes.ts`). Default 256 MiB. */
  readonly levelBaseBytes: number;
  /** The I/O rate limit of compaction and scrub while level 0 is below its slowdown; 0 = no limit. Default 64 MiB. */
  readonly compactionBytesPerSecond: number;
  /** Scrub rate. Default 8 MiB/s. */
  readonly scrubBytesPerSecond: number;
  /** Every table is read again within this time. Default 14 days. */
  readonly scrubIntervalMs: number;
  /**
   * Does the load allow the scrub to continue? Default: always. SSTables older than the interval are scrubbed
   * regardless.
   */
  readonly mayScrub?: () => boolean;
  /**
   * The policy for a write-ahead log whose acknowledged records do not verify. `refuse` (default): do not open.
   * `quarantine`: keep the valid records, quarantine the corrupt segment and mark every key as lost, for a node whose
   * data has other replicas.
   */
  readonly onDamagedLog?: "refuse" | "quarantine";
  /** Heap for decompressed blocks and for blocks read without a map. Default 32 MiB. */
  readonly blockCacheBytes: number;
  /** Heap for the prefix filters of tables, which only scans load (`prefix-filters.ts`). No limit if omitted. */
  readonly prefixFilterBytes?: number;
  /** `map`: tables are mmapped. `read`: pread only, for file systems whose maps cannot be trusted. */
  readonly readMode: "map" | "read";
  /**
   * Free bytes below which writes are refused; 0 = max(5 % of the disk, 2 memtables + one compaction), never above half
   * of the disk.
   */
  readonly diskReserveBytes: number;
  /** An fdatasync that takes longer makes the node give up its disk. Default 30 s. */
  readonly syncStuckMs: number;
  /** Called at the start of each compaction for the parameters of its retention function; see `jobs.ts`. */
  readonly retention: () => RetentionParameters;
  /** The retention function of the jobs. Without it, the entries that it rejects do not count as dead bytes. */
  readonly retain?: (parameters: RetentionParameters) => Retain;
  /**
   * The `dueOf` of the jobs (`jobs.ts`), for values that no flush reads. Without it they count as due until a
   * compaction has read them.
   */
  readonly dueOf?: DueOf;
}

export type FsyncMode = "always" | "group" | "os";

/** Plain data for the retention function; storage does not look inside. */
export type RetentionParameters = Readonly<Record<string, number>>;

/**
 * False: the value of this put entry is not needed any more, and the entry becomes a delete. It may get only the first
 * `HEAD_BYTES` of the value.
 */
export type Retain = (
  keyBytes: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueBytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
) => boolean;

/** Largest key that storage takes; the entry header has 16 bits for it. */
export const KEY_BYTES_MAX = 4096;
/**
 * Largest value that storage takes; it must fit into one block (`BLOCK_BYTES_MAX`). A record holds all siblings of its
 * key: that is four of the largest.
 */
export const VALUE_BYTES_MAX = 64 * 1024 * 1024;
/** Frozen memtables that may wait for their flush; with one more, writes wait. */
export const FROZEN_MEMTABLES_MAX = 2;
