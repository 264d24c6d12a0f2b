/** All work that a node gives to its workers: the jobs of storage, and those that ship records to a new replica. */
import { dueOfEntry, retainEntries } from "../causality/retention.ts";
import { packPages } from "../cluster/membership/shipping/pack-pages.ts";
import { unpackPages } from "../cluster/membership/shipping/unpack-pages.ts";
import type { JobTable } from "../ports/workers.ts";
import { fillingTable } from "../storage/ingest/table-filler.ts";
import { TRANSFER_LANE, createStorageJobs } from "../storage/jobs.ts";
import { readingRange } from "../storage/range/range-entries.ts";
import type { Compression } from "../storage/table/compression.ts";

export function createNodeJobs(compression: Compression): JobTable {
  return {
    ...createStorageJobs(compression, retainEntries, dueOfEntry),
    pack: { ...TRANSFER_LANE, run: readingRange(compression, packPages) },
    unpack: { ...TRANSFER_LANE, run: fillingTable(compression, unpackPages) },
  };
}
