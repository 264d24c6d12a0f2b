/**
 * The sampling job: finds the entries that lie at given byte positions of SSTables, and looks keys up in them. It reads
 * no value in a blob.
 */
import { assert } from "../../base/assert.ts";
import { equalBytes } from "../../base/bytes.ts";
import { bisect } from "../../base/collections/bisect.ts";
import { attempt, CorruptionError } from "../../base/errors.ts";
import { BlockCursor } from "../../kernels/block-kernels.ts";
import type { JobEnvironment } from "../../ports/workers.ts";
import { BlobReader } from "../blobs/blob-reader.ts";
import { decodeReference, HEAD_BYTES } from "../blobs/blob.ts";
import { BLOB_ENTRY, DELETE_ENTRY } from "../iterators/entry-iterator.ts";
import { BlockCache } from "../table/block-cache.ts";
import type { Compression } from "../table/compression.ts";
import { TableIterator } from "../table/table-iterator.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { LoadedBlock, Table } from "../table/table.ts";

export interface SampleQuery {
  readonly table: TableMetadata;
  /** Offsets in the table's file. Each costs the read of one block. */
  readonly filePositions: readonly number[];
  /** Ascending offsets in its values in blobs, as if those lay in key order. They cost a scan of the table. */
  readonly blobPositions: readonly number[];
  readonly keys: readonly Uint8Array[];
}

export interface SampledEntry {
  readonly key: Uint8Array;
  /** Uncompressed; 0 for a delete entry. */
  readonly valueBytes: number;
  /** The first `HEAD_BYTES` of the value; `undefined` for a delete entry. */
  readonly head: Uint8Array | undefined;
}

export interface SampleAnswer {
  /** One for each position. */
  readonly sampled: readonly SampledEntry[];
  /** One for each key; `undefined` if the table has no entry of it. */
  readonly found: readonly (SampledEntry | undefined)[];
}

/** Gives `undefined` for a table that is corrupt, or that a compaction has removed meanwhile. */
export async function sampleTables(
  { disk }: JobEnvironment,
  queries: readonly SampleQuery[],
  compression: Compression,
): Promise<readonly (SampleAnswer | undefined)[]> {
  const blobs = new BlobReader(disk, compression);
  const options = { mode: "read", cache: new BlockCache(0), compression, blobs } as const;
  const answer = ({ table: metadata, ...query }: SampleQuery): SampleAnswer => {
    const table = Table.open(disk, metadata, options);
    try {
      const inFile = query.filePositions.map((position) => entryAt(table, position));
      return {
        sampled: [...inFile, ...referencesAt(table, query.blobPositions)],
        found: query.keys.map((key) => lookUp(table, key)),
      };
    } finally {
      table.close();
    }
  };
  return queries.map((query) => attempt(CorruptionError, () => answer(query)));
}

/** The index and the filter are spread over the blocks, and the bytes of a block over its entries by their length. */
function entryAt(table: Table, position: number): SampledEntry {
  const { index, metadata } = table;
  const offset = (position / metadata.fileBytes) * index.blockEnd(index.blockCount - 1);
  const at = bisect(index.blockCount - 1, (block) => index.blockEnd(block) <= offset);
  const share = (offset - index.blockOffset(at)) / (index.blockEnd(at) - index.blockOffset(at));
  const block = new LoadedBlock();
  table.loadBlock(at, block);
  return table.decoding(at, () => {
    const cursor = new BlockCursor();
    const wanted = block.start + share * (block.end - block.start);
    let entry: SampledEntry | undefined;
    cursor.open(block.bytes, block.start, block.end);
    while (cursor.next()) {
      const { kind, keyBytes, keyLength, valueStart, valueEnd } = cursor;
      entry = entryOf(kind, keyBytes.slice(0, keyLength), block.bytes, valueStart, valueEnd);
      if (valueEnd > wanted) break;
    }
    assert(entry !== undefined, "a block has entries");
    return entry;
  });
}

function referencesAt(table: Table, positions: readonly number[]): readonly SampledEntry[] {
  const sampled: SampledEntry[] = [];
  if (positions.length === 0) return sampled;
  const entries = new TableIterator(table, true);
  let passedBytes = 0;
  for (entries.seekToFirst(); entries.isValid; entries.next()) {
    if (entries.kind !== BLOB_ENTRY) continue;
    const { valueBytes, valueStart, valueEnd } = entries;
    passedBytes += decodeReference(valueBytes, valueStart, valueEnd).sectionBytes;
    while (positions[sampled.length]! < passedBytes)
      if (sampled.push(currentOf(entries)) === positions.length) return sampled;
  }
  return sampled;
}

function lookUp(table: Table, key: Uint8Array): SampledEntry | undefined {
  const entries = new TableIterator(table, true);
  entries.seek(key);
  const entry = entries.isValid ? currentOf(entries) : undefined;
  return entry !== undefined && equalBytes(entry.key, key) ? entry : undefined;
}

function currentOf(entries: TableIterator): SampledEntry {
  const { kind, keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd } = entries;
  return entryOf(kind, keyBytes.slice(keyStart, keyEnd), valueBytes, valueStart, valueEnd);
}

/** `bytes[start, end)` is the value, or the reference to it. */
export function entryOf(
  kind: number,
  key: Uint8Array,
  bytes: Uint8Array,
  start: number,
  end: number,
): SampledEntry {
  if (kind === DELETE_ENTRY) return { key, valueBytes: 0, head: undefined };
  if (kind !== BLOB_ENTRY) {
    const head = bytes.slice(start, Math.min(end, start + HEAD_BYTES));
    return { key, valueBytes: end - start, head };
  }
  const { valueBytes, head } = decodeReference(bytes, start, end);
  return { key, valueBytes, head: head.slice() };
}
