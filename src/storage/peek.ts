/** Reads one key of a store that is not open, and changes no file. */
import { compareBytes, equalBytes } from "../base/bytes.ts";
import type { Disk } from "../ports/disk.ts";
import { decodeReference } from "./blobs/blob.ts";
import { BlobReader } from "./blobs/blob-reader.ts";
import { fileName } from "./file-names.ts";
import { BLOB_ENTRY, EntryLookup, PUT_ENTRY } from "./iterators/entry-iterator.ts";
import { hashKey } from "../kernels/kernels.ts";
import { loadManifest } from "./levels/manifest.ts";
import { type LogOwner, RECORD_TYPES } from "./log/log-format.ts";
import { readLog } from "./log/log-scan.ts";
import type { StorePorts } from "./store-ports.ts";
import { BlockCache } from "./table/block-cache.ts";
import { Table, type TableOptions } from "./table/table.ts";
import type { TableMetadata } from "./table/table-metadata.ts";
import { decodeBatch } from "./write-batch.ts";

/**
 * The newest value in the intact part of the log, or else in the tables. Unlike a start, it does not notice that
 * writes are missing. Throws `HutchError` and `DiskError` for files that cannot be read.
 */
export function peek(
  { disk, compression }: Pick<StorePorts, "disk" | "compression">,
  owner: LogOwner,
  key: Uint8Array,
): Uint8Array | undefined {
  const state = loadManifest(disk, owner)?.state;
  if (state === undefined) return undefined;
  const blobs = new BlobReader(disk, compression);
  try {
    for (const id of state.walIds.toReversed()) {
      const { bytes, records } = readLog(disk, fileName("wal", id));
      for (const { type, payloadStart, end } of records.toReversed()) {
        if (type !== RECORD_TYPES.batch) continue;
        const { keys, kinds, values } = decodeBatch(bytes, payloadStart, end);
        const at = keys.findLastIndex((logged) => equalBytes(logged, key));
        if (at < 0) continue;
        const value = values[at]!;
        if (kinds[at] === BLOB_ENTRY) return blobs.read(decodeReference(value, 0, value.length));
        return kinds[at] === PUT_ENTRY ? value : undefined;
      }
    }
    const options = { mode: "read", cache: new BlockCache(0), compression, blobs } as const;
    const entries = state.levels.tables
      .flat()
      .flatMap((table) => entryIn(disk, table, options, key) ?? []);
    return entries.toSorted((a, b) => b.sequence - a.sequence)[0]?.value;
  } finally {
    blobs.close();
  }
}

/** A deletion has no value. */
function entryIn(
  disk: Disk,
  metadata: TableMetadata,
  options: TableOptions,
  key: Uint8Array,
): { readonly sequence: number; readonly value: Uint8Array | undefined } | undefined {
  const { smallestKey, largestKey } = metadata;
  if (compareBytes(key, smallestKey) < 0 || compareBytes(key, largestKey) > 0) return undefined;
  const [hash, found] = [new Uint32Array(4), new EntryLookup()];
  hashKey(key, 0, key.length, hash);
  const table = Table.open(disk, metadata, options);
  try {
    if (!table.get(key, hash[0]!, hash[1]!, hash[2]!, hash[3]!, found)) return undefined;
    const { kind, sequence, valueBytes, valueStart, valueEnd } = found;
    return {
      sequence,
      value: kind === PUT_ENTRY ? valueBytes.slice(valueStart, valueEnd) : undefined,
    };
  } finally {
    table.close();
  }
}
