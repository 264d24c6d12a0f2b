/**
 * The job that verifies values in blobs. A blob has no index, so its values are found through the tables that refer to
 * them. One table may refer to gigabytes, and compaction may replace it at any time. The work therefore goes through
 * the keys in *steps*, each of which says where the next one begins.
 *
 * Invariant: a value keeps its key through every compaction. So the steps from the first key to the last read every
 * value that was stored at the first step and still is.
 */
import { compareBytes } from "../../base/bytes.ts";
import { bisect } from "../../base/collections/bisect.ts";
import { attempt, CorruptionError } from "../../base/errors.ts";
import type { JobEnvironment } from "../../ports/workers.ts";
import { BlobReader } from "../blobs/blob-reader.ts";
import { type BlobReference, decodeReference } from "../blobs/blob.ts";
import { type Hurry, RateLimiter } from "../compaction/rate-limiter.ts";
import { BLOB_ENTRY } from "../iterators/entry-iterator.ts";
import { keyBehind } from "../levels/lost-ranges.ts";
import type { StoreView } from "../store-view.ts";
import { BlockCache } from "../table/block-cache.ts";
import type { Compression } from "../table/compression.ts";
import { TableIterator } from "../table/table-iterator.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { Table } from "../table/table.ts";

/** The keys in `[lower, upper)`, and all tables that refer to blobs for them. */
export interface ValuesStep {
  readonly tables: readonly TableMetadata[];
  readonly lower: Uint8Array;
  /** `undefined` in the last step. */
  readonly upper?: Uint8Array | undefined;
}

export interface ValuesJob extends ValuesStep {
  /** Only the values in this blob are read. */
  readonly blobId?: number;
  /** The step ends early, after the key with which it has read so many bytes of values. */
  readonly bytesMax: number;
  /** Zero: no limit. */
  readonly bytesPerSecond: number;
  readonly hurry?: Hurry;
}

export interface DamagedValue {
  readonly tableId: number;
  readonly blobId: number;
  readonly offset: number;
}

export interface ValuesResult {
  /** Where the next step begins; `undefined` after the last one. */
  readonly next: Uint8Array | undefined;
  readonly bytes: number;
  /** The first one of each table in each blob. */
  readonly damaged: readonly DamagedValue[];
}

/** The step from `lower` on. It has the tables of level 0, and at most one of each other level. */
export function stepFrom(
  levels: StoreView["levels"],
  lower: Uint8Array,
  isWanted: (table: TableMetadata) => boolean,
): ValuesStep {
  const isAhead = ({ metadata }: Table): boolean => compareBytes(metadata.largestKey, lower) >= 0;
  const tables = levels[0]!
    .filter(isAhead)
    .map(({ metadata }) => metadata)
    .filter(isWanted);
  let upper: Uint8Array | undefined;
  for (const level of levels.slice(1)) {
    let at = bisect(level.length, (place) => !isAhead(level[place]!));
    while (at < level.length && !isWanted(level[at]!.metadata)) at++;
    if (at === level.length) continue;
    tables.push(level[at]!.metadata);
    const end = keyBehind(level[at]!.metadata.largestKey);
    if (at < level.length - 1 && (upper === undefined || compareBytes(end, upper) < 0)) upper = end;
  }
  return { tables, lower, upper };
}

/** A corrupt value is reported in the result. Rejects with a `CorruptionError` for a corrupt table. */
export async function verifyValues(
  { disk, clock }: JobEnvironment,
  job: ValuesJob,
  compression: Compression,
): Promise<ValuesResult> {
  const blobs = new BlobReader(disk, compression);
  const options = { mode: "scan", cache: new BlockCache(0), compression, blobs } as const;
  const limiter = new RateLimiter(clock, job.bytesPerSecond, job.hurry);
  const tables: Table[] = [];
  try {
    for (const metadata of job.tables) tables.push(Table.open(disk, metadata, options));
    const runs = tables.map((table) => new References(table, job, limiter));
    for (const run of runs) await run.find();
    const damaged = new Map<string, DamagedValue>();
    let bytes = 0;
    for (let key = firstKeyOf(runs); key !== undefined; key = firstKeyOf(runs)) {
      if (bytes >= job.bytesMax) return { next: key, bytes, damaged: [...damaged.values()] };
      for (const run of runs) {
        if (run.current === undefined || compareBytes(run.current.key, key) > 0) continue;
        const { reference } = run.current;
        const { blobId, offset, sectionBytes } = reference;
        const place = `${run.tableId}/${blobId}`;
        if (
          attempt(CorruptionError, () => blobs.read(reference)) === undefined &&
          !damaged.has(place)
        )
          damaged.set(place, { tableId: run.tableId, blobId, offset });
        bytes += sectionBytes;
        await limiter.spend(sectionBytes);
        await run.find();
      }
    }
    return { next: job.upper, bytes, damaged: [...damaged.values()] };
  } finally {
    for (const table of tables) table.close();
    blobs.close();
  }
}

function firstKeyOf(runs: readonly References[]): Uint8Array | undefined {
  const keys = runs.flatMap(({ current }) => (current === undefined ? [] : [current.key]));
  return keys.sort(compareBytes)[0];
}

/** The references of one table that belong to a step, in key order. */
class References {
  readonly tableId: number;
  /** `undefined` after the last one. */
  current: { readonly key: Uint8Array; readonly reference: BlobReference } | undefined;
  readonly #entries: TableIterator;
  readonly #job: ValuesJob;
  readonly #limiter: RateLimiter;

  constructor(table: Table, job: ValuesJob, limiter: RateLimiter) {
    this.tableId = table.metadata.id;
    this.#entries = new TableIterator(table, true);
    this.#job = job;
    this.#limiter = limiter;
    this.#entries.seek(job.lower);
  }

  /** Moves `current` to the next reference. */
  async find(): Promise<void> {
    const entries = this.#entries;
    const { upper, blobId } = this.#job;
    for (this.current = undefined; entries.isValid && this.current === undefined; entries.next()) {
      const { enteredBlock, kind, valueBytes, valueStart, valueEnd } = entries;
      if (enteredBlock === undefined && kind !== BLOB_ENTRY) continue;
      const key = entries.keyBytes.slice(entries.keyStart, entries.keyEnd);
      if (upper !== undefined && compareBytes(key, upper) >= 0) return;
      if (enteredBlock !== undefined) await this.#limiter.spend(enteredBlock.section.length);
      if (kind !== BLOB_ENTRY) continue;
      const reference = decodeReference(valueBytes, valueStart, valueEnd);
      if (blobId === undefined || reference.blobId === blobId) this.current = { key, reference };
    }
  }
}
