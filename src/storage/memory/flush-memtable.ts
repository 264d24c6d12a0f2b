/**
 * The flush job: a frozen memtable's arena in, one level-0 SSTable out. Runs in a worker on the shared memory itself.
 *
 *   walk the arena -> the newest version of each key, sorted by key -> write them
 *
 * Invariant: the arena is frozen, so the bytes that the event loop still reads from it never change.
 */
import type { JobEnvironment } from "../../ports/workers.ts";
import type { DueOf } from "../table/block-summary.ts";
import type { Compression } from "../table/compression.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { TableWriter } from "../table/table-writer.ts";
import type { FileIds } from "../file-names.ts";
import type { EntryKind } from "../iterators/entry-iterator.ts";
import type { StoreOptions } from "../options.ts";
import type { StorePorts } from "../store-ports.ts";
import {
  compareEntryKeys,
  entryEnd,
  ENTRY_HEADER_WORDS,
  type Memtable,
  sequenceAt,
} from "./memtable.ts";

export interface FlushJob {
  readonly memory: SharedArrayBuffer;
  readonly usedWords: number;
  readonly tableId: number;
  readonly blockBytes: number;
  /** See `TableWriterOptions`. */
  readonly blobValueBytes: number;
  readonly isUncompressed?: boolean;
}

/** Flushes `memtable` in a worker. Returns `undefined` as `flushMemtable` does. */
export function flushInWorker(
  { workers }: StorePorts,
  options: StoreOptions,
  ids: FileIds,
  memtable: Memtable,
  isUrgent?: () => boolean,
  isUncompressed = false,
): Promise<TableMetadata | undefined> {
  const job: FlushJob = {
    memory: memtable.bytes.buffer as SharedArrayBuffer, // made by Memtable
    usedWords: memtable.usedWords,
    tableId: ids.reserveFileIds(1),
    blockBytes: options.blockBytes,
    blobValueBytes: options.blobValueBytes,
    isUncompressed,
  };
  return workers.run<FlushJob, TableMetadata | undefined>("flush", job, isUrgent);
}

/** `undefined` when nothing is left to write (all was rolled back). */
export async function flushMemtable(
  environment: JobEnvironment,
  job: FlushJob,
  compression: Compression,
  dueOf: DueOf,
): Promise<TableMetadata | undefined> {
  const words = new Int32Array(job.memory);
  const bytes = new Uint8Array(job.memory);
  const offsets = newestVersionsInOrder(words, bytes, job.usedWords);
  if (offsets.length === 0) return undefined;
  const writer = new TableWriter(environment.disk, job.tableId, {
    blockBytes: job.blockBytes,
    blobValueBytes: job.blobValueBytes,
    dueOf,
    compression: job.isUncompressed === true ? undefined : compression,
    origin: "flush",
    createdMs: environment.clock.wallMs(),
  });
  try {
    for (const offset of offsets) addEntry(writer, words, bytes, offset);
    return writer.finish();
  } catch (error) {
    writer.abandon();
    throw error;
  }
}

function addEntry(writer: TableWriter, words: Int32Array, bytes: Uint8Array, offset: number): void {
  const packed = words[offset + 3]!;
  const keyStart = (offset + ENTRY_HEADER_WORDS) * 4;
  const keyEnd = keyStart + (packed & 0xffff);
  const kind = (packed >>> 16) as EntryKind;
  writer.add(
    bytes,
    keyStart,
    keyEnd,
    kind,
    sequenceAt(words, offset),
    bytes,
    keyEnd,
    keyEnd + words[offset + 4]!,
  );
}

/** Offsets of the newest version of each key, in key order. */
function newestVersionsInOrder(
  words: Int32Array,
  bytes: Uint8Array,
  usedWords: number,
): readonly number[] {
  const offsets: number[] = [];
  for (let offset = 1; offset < usedWords; offset = entryEnd(words, offset)) {
    // In a first version this word is the newest version, or 0 if the key was rolled back. In any other it is the
    // first.
    const first = words[offset + 1]!;
    if (first <= offset && words[first + 1] === offset) offsets.push(offset);
  }
  return offsets.sort((a, b) => compareEntryKeys(bytes, words, a, b));
}
