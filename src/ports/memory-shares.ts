/**
 * The shares of the memory limit for everything that a node caches. Writes are refused above 80 % of the limit, so
 * full caches must leave room below that for the runtime, the memtables and the requests. The limit also bounds one
 * record, which a write or a restore holds as a whole.
 */
import type { MemoryPressure } from "./memory.ts";

/** The memory that a large node needs besides its cache buckets (docs/reference/sizing.md). */
const PROCESS_BYTES = 512 * 1024 * 1024;
/** A busy node needs about this much, however small its limit is. */
const PROCESS_BYTES_MIN = 160 * 1024 * 1024;

/** The internal caches get these fractions of the buckets' share, in addition to it. */
const SHARES = {
  decodedCollections: 1 / 4,
  blocks: 1 / 8,
  scripts: 1 / 8,
  hotResponses: 1 / 16,
  recentReads: 1 / 16,
  namesAhead: 1 / 16,
} as const;

/** The size of an internal cache: `bytesMax`, or its share of the limit if that is less. */
export function cacheShareBytes(
  memory: MemoryPressure | undefined,
  cache: keyof typeof SHARES,
  bytesMax: number,
): number {
  return Math.min(bytesMax, Math.floor(bucketShareBytes(memory) * SHARES[cache]));
}

/** The guaranteed share of all cache buckets. On a small node, memtables and other caches grow with the limit, too. */
export function bucketShareBytes(memory: MemoryPressure | undefined): number {
  const limitBytes = memory?.limitBytes ?? Infinity;
  return Math.floor(
    Math.max(
      limitBytes / 16,
      (limitBytes - PROCESS_BYTES_MIN) / 3,
      0.75 * limitBytes - PROCESS_BYTES,
    ),
  );
}

/** The block cache may also use the part of the buckets' share that `cache-bytes` leaves. */
export function blockShareBytes(
  memory: MemoryPressure | undefined,
  settings: { readonly blockCacheBytes: number; readonly cacheBytes: number },
): number {
  const spareBytes = Math.max(0, bucketShareBytes(memory) - settings.cacheBytes);
  return Math.min(
    settings.blockCacheBytes,
    cacheShareBytes(memory, "blocks", Infinity) + spareBytes,
  );
}

/** A node without data and without requests. */
const IDLE_BYTES = 96 * 1024 * 1024;
/** The line itself, and the eight copies that it reserves (`http/request/body-room.ts`). */
const LINE_COPIES = 9;
/** However small the limit is, a value of the default size is only ever told to wait. */
const LINE_BYTES_MIN = 4 * 1024 * 1024;

/** The longest line of a restore or an import for which even an idle node has room. */
export function lineBytesMax(memory: MemoryPressure | undefined): number {
  const roomBytes = 0.8 * (memory?.limitBytes ?? Infinity) - IDLE_BYTES;
  return Math.max(LINE_BYTES_MIN, Math.floor(roomBytes / LINE_COPIES));
}

/** The most that writes may put into one key. Base64 adds a third to its line, and the rest is for a node in use. */
export function keyValuesBytesMax(memory: MemoryPressure | undefined): number {
  return Math.floor(lineBytesMax(memory) / 2);
}
