/**
 * The work that storage gives to workers, as a table of job kinds.
 *
 * Storage does not interpret values, so the program supplies two functions. `retention` turns the parameters of a
 * compaction into a test of which values are still needed, and `dueOf` says when a scan must find a value again.
 */
import type { JobTable } from "../ports/workers.ts";
import { type MergeJob, mergeTables } from "./compaction/merge-tables.ts";
import { type SalvageJob, salvageTable } from "./compaction/salvage-table.ts";
import { type IngestJob, writeSortedEntries } from "./ingest/sorted-entries.ts";
import { type FlushJob, flushMemtable } from "./memory/flush-memtable.ts";
import type { Retain, RetentionParameters } from "./options.ts";
import { sampleTables, type SampleQuery } from "./reclaim/sample-job.ts";
import { type VerifyJob, verifyTable } from "./scrub/verify-table.ts";
import { type ValuesJob, verifyValues } from "./scrub/verify-values.ts";
import { alwaysDue, type DueOf } from "./table/block-summary.ts";
import type { Compression } from "./table/compression.ts";

export interface CompactJob extends MergeJob {
  readonly retention: RetentionParameters;
}

export type Retention = (parameters: RetentionParameters) => Retain;

export const keepEverything: Retention = () => () => true;

/** One thread for each table that can be pending. */
export const TRANSFER_LANE = { lane: "transfer", threadsMax: 3 } as const;

/** A pool of one, so that an executable starts its worker only with the first job. */
const SCRUB_LANE = { lane: "scrub", threadsMax: 1 } as const;

/** A flush never waits for a compaction, and a compaction never for the scrub: each has a lane of its own. */
export function createStorageJobs(
  compression: Compression,
  retention: Retention,
  dueOf: DueOf = alwaysDue,
): JobTable {
  return {
    flush: {
      lane: "flush",
      run: (environment, job: FlushJob) => flushMemtable(environment, job, compression, dueOf),
    },
    compact: {
      lane: "background",
      run: (environment, job: CompactJob) =>
        mergeTables(environment, job, compression, retention(job.retention), dueOf),
    },
    ingest: {
      ...TRANSFER_LANE,
      run: (environment, job: IngestJob) =>
        writeSortedEntries(environment, job, compression, dueOf),
    },
    salvage: {
      lane: "background",
      run: (environment, job: SalvageJob) => salvageTable(environment, job, compression, dueOf),
    },
    "check-blob": {
      lane: "background",
      run: (environment, job: ValuesJob) => verifyValues(environment, job, compression),
    },
    sample: {
      lane: "background",
      run: (environment, job: readonly SampleQuery[]) =>
        sampleTables(environment, job, compression),
    },
    verify: { ...SCRUB_LANE, run: (environment, job: VerifyJob) => verifyTable(environment, job) },
    "verify-values": {
      ...SCRUB_LANE,
      run: (environment, job: ValuesJob) => verifyValues(environment, job, compression),
    },
  };
}
