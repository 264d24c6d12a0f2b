/** The message in which a node reports the statistics of its caches. */
import type { CacheSummary } from "../../../administration/reports.ts";
import {
  type Message,
  list,
  message,
  struct,
  text,
  varint,
} from "../../../base/encoding/message-table.ts";

/** The counts of one node, since the cache got its current properties. */
export type CacheCounts = Omit<CacheSummary, "policy" | "roomBytes">;

/** The maximum number of caches with memory on one node. */
export const CACHES_MAX = 1000;
const BUCKET_NAME_BYTES_MAX = 63;
const numbers = { keys: varint, bytes: varint, hits: varint, misses: varint, evictions: varint };

export const CACHE_COUNTS: Message<readonly CacheCounts[]> = message(
  list(struct({ bucket: text(BUCKET_NAME_BYTES_MAX), ...numbers }), CACHES_MAX),
);
