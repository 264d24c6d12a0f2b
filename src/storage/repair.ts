/**
 * `hutch repair`: rebuilds a store that refuses to open from its readable data.
 *
 *   1. every table whose footer, index and properties verify is kept; one that does not is quarantined (.corrupt)
 *   2. every record that verifies in any log segment, even after corruption, is replayed into tables; the segments are
 *      quarantined
 *   3. all tables are merged into one level: of each key the entry with the highest sequence wins, wherever it was
 *      found
 *   4. a new manifest and CURRENT
 *
 * The result may be incomplete, even if no loss is visible, so the directory counts as a copy from before the first
 * change.
 *
 * Without `acceptLoss` it proceeds only if no acknowledged write can be missing: the write-ahead log is intact, and so
 * is every SSTable that the manifest lists (if that is readable). Unreadable files are never removed. A key whose
 * storage-level delete a compaction had already dropped can return from an input table that was not unlinked yet; the
 * cluster's next repair writes collected tombstones again.
 */
import { attempt, CorruptionError, HutchError, messageOf } from "../base/errors.ts";
import type { Disk } from "../ports/disk.ts";
import { BlobReader } from "./blobs/blob-reader.ts";
import { decodeReference } from "./blobs/blob.ts";
import { LevelSizes } from "./compaction/level-sizes.ts";
import type { MergeResult } from "./compaction/merge-tables.ts";
import type { SalvageJob, SalvageResult } from "./compaction/salvage-table.ts";
import type { DataDirectory } from "./data-directory.ts";
import { CURRENT_FILE, type FileIds, fileName, filesOf, quarantinedName } from "./file-names.ts";
import { BLOB_ENTRY } from "./iterators/entry-iterator.ts";
import type { CompactJob } from "./jobs.ts";
import { LaterFormatError } from "./later-format.ts";
import { LAST_LEVEL, type Levels } from "./levels/levels.ts";
import { Manifest, loadManifest } from "./levels/manifest.ts";
import { EMPTY_STATE, dataFilesOf, type ManifestState } from "./levels/manifest-edit.ts";
import {
  LOG_KINDS,
  RECORD_TYPES,
  refuseLaterLog,
  whyRefused,
  type LogOwner,
  type LogRecord,
} from "./log/log-format.ts";
import { type LogScan, readLog } from "./log/log-scan.ts";
import type { StoreOptions } from "./options.ts";
import { firstFreeId, lastSequenceOf, ReplaySink } from "./recovery.ts";
import type { VerifyJob } from "./scrub/verify-table.ts";
import type { ValuesJob, ValuesResult } from "./scrub/verify-values.ts";
import type { StorePorts } from "./store-ports.ts";
import type { TableMetadata } from "./table/table-metadata.ts";
import { damagedSection, readTableMetadata } from "./table/table-file.ts";
import { decodeBatch } from "./write-batch.ts";

export interface RepairReport {
  readonly tablesKept: number;
  readonly entriesReplayed: number;
  /** The corrupt files, which are kept as NAME.corrupt. */
  readonly setAside: readonly string[];
  /** One sentence for each thing that may be missing. */
  readonly losses: readonly string[];
}

/** Enough for 256 TB in tables of the largest size. */
const OUTPUTS_MAX = 1_000_000;

/**
 * The caller holds the lock of the data directory. Throws `data-refused`, and changes nothing, for a loss that is not
 * accepted and for a file of a later format.
 */
export async function repairStore(
  ports: StorePorts,
  options: StoreOptions,
  directory: DataDirectory,
  acceptLoss: boolean,
): Promise<RepairReport> {
  const { disk } = ports;
  const owner = directory.logOwner;
  const losses: string[] = [];
  const damagedFiles: string[] = [];
  const state = readableState(disk, owner);
  const found = await readTables(ports, losses, damagedFiles);
  const segments = readSegments(disk, owner, losses, damagedFiles);
  losses.push(...missingData(disk, state), ...missingWrites(segments, state));
  const unreadable = unreadableValues(ports, segments, state, losses);
  if (losses.length > 0 && !acceptLoss)
    throw new HutchError(
      "data-refused",
      `Cannot repair without loss: ${losses.join("; ")}; "--accept-loss" goes on with what ` +
        "can be read; nothing was changed",
    );
  directory.forget();
  const ids = new FreeIds(disk);
  const sink = new ReplaySink(ports, options, ids);
  for (const { scan, batches } of segments)
    for (const batch of batches) await sink.add(scan, batch, unreadable);
  await sink.flush();
  const kept = found.filter((table) => !damagedFiles.includes(fileName("table", table.id)));
  const inputs = [...kept];
  for (const input of found.filter((table) => !kept.includes(table))) {
    const job = { input, outputId: ids.reserveFileIds(1), blockBytes: options.blockBytes };
    const { output } = await ports.workers.run<SalvageJob, SalvageResult>("salvage", job);
    if (output !== undefined) inputs.push(output);
  }
  inputs.push(...sink.tables);
  const merged = await mergeAll(ports, options, ids, inputs);
  // Taken from the inputs, not the outputs: the last entries may have been deletes, and no sequence number is reused.
  const flushedSequence = Math.max(0, ...inputs.map((table) => table.largestSequence));
  installManifest(ports, owner, ids, merged, flushedSequence);
  for (const file of damagedFiles)
    if (disk.sizeOf(file) >= 0) disk.rename(file, quarantinedName(file));
  for (const table of inputs) disk.unlink(fileName("table", table.id));
  for (const { scan } of segments) if (disk.sizeOf(scan.name) >= 0) disk.unlink(scan.name);
  disk.syncDirectory("");
  return {
    tablesKept: kept.length,
    entriesReplayed: sink.count,
    setAside: damagedFiles.map(quarantinedName),
    losses,
  };
}

class FreeIds implements FileIds {
  next: number;

  constructor(disk: Disk) {
    this.next = firstFreeId(disk, 1);
  }

  reserveFileIds(count: number): number {
    const first = this.next;
    this.next += count;
    return first;
  }
}

/**
 * Reads every SSTable completely. A corrupt one is included if its footer is readable, so that its intact blocks are
 * salvaged.
 */
async function readTables(
  ports: StorePorts,
  losses: string[],
  damaged: string[],
): Promise<TableMetadata[]> {
  const { disk, workers } = ports;
  const tables: TableMetadata[] = [];
  for (const { name, id } of filesOf(disk, "table")) {
    try {
      const table = readTableMetadata(disk, id);
      tables.push(table);
      await workers.run<VerifyJob, void>("verify", { table, bytesPerSecond: 0 });
      if (table.blobs.length > 0) await expectSoundValues(ports, table);
    } catch (error) {
      if (!isDamage(error)) throw error;
      losses.push(`table "${name}": ${messageOf(error)}`);
      damaged.push(name);
    }
  }
  return tables;
}

async function expectSoundValues({ workers }: StorePorts, table: TableMetadata): Promise<void> {
  const job = { tables: [table], lower: table.smallestKey, bytesMax: Infinity, bytesPerSecond: 0 };
  const { damaged } = await workers.run<ValuesJob, ValuesResult>("verify-values", job);
  if (damaged.length > 0)
    throw damagedSection(fileName("blob", damaged[0]!.blobId), damaged[0]!.offset);
}

interface ReadSegment {
  readonly scan: LogScan;
  readonly batches: readonly LogRecord[];
}

/** In the order of their sequences, so that a later batch overwrites an earlier one. */
function readSegments(
  disk: Disk,
  owner: LogOwner,
  losses: string[],
  damaged: string[],
): ReadSegment[] {
  const segments: ReadSegment[] = [];
  const logs = filesOf(disk, "wal").map(({ name, id }) => ({
    name,
    id,
    scan: readLog(disk, name),
  }));
  const proven = Math.max(...logs.map(({ scan }) => scan.provenSequence));
  for (const { name, id, scan } of logs) {
    refuseLaterLog(name, scan.header);
    const foreign = whyRefused(scan.header, LOG_KINDS.wal, id, owner);
    const batches = scan.allRecords.filter(({ type }) => type === RECORD_TYPES.batch);
    if (foreign === "") segments.push({ scan, batches });
    if (foreign === "" && isSound(scan, proven)) continue;
    losses.push(`log segment "${name}": ${foreign || `damaged at offset ${scan.soundEnd}`}`);
    damaged.push(name);
  }
  return segments.sort((a, b) => (a.batches[0]?.sequence ?? 0) - (b.batches[0]?.sequence ?? 0));
}

/**
 * The sequence numbers of the logged entries whose values cannot be read from their blobs. An entry that was flushed
 * is no loss: its segment is a leftover, and may have outlived its blob.
 */
function unreadableValues(
  { disk, compression }: StorePorts,
  segments: readonly ReadSegment[],
  { flushedSequence }: ManifestState,
  losses: string[],
): ReadonlySet<number> {
  const blobs = new BlobReader(disk, compression);
  const unreadable = new Set<number>();
  try {
    for (const { scan, batches } of segments) {
      let lostCount = 0;
      for (const { payloadStart, end, sequence } of batches) {
        const { kinds, values } = decodeBatch(scan.bytes, payloadStart, end);
        for (const [at, value] of values.entries()) {
          if (kinds[at] !== BLOB_ENTRY) continue;
          const reference = decodeReference(value, 0, value.length);
          if (attempt(CorruptionError, () => blobs.read(reference)) !== undefined) continue;
          unreadable.add(sequence + at);
          if (sequence + at > flushedSequence) lostCount++;
        }
      }
      if (lostCount > 0)
        losses.push(`log segment "${scan.name}": ${lostCount} values in its blob cannot be read`);
    }
  } finally {
    blobs.close();
  }
  return unreadable;
}

/** Zeros at the end are prepared space, unless a later write was synced: the segment was trimmed before that. */
function isSound(scan: LogScan, provenSequence: number): boolean {
  if (scan.soundEnd === scan.bytes.length) return true;
  const last = scan.records.at(-1);
  if (last === undefined || scan.soundEnd < scan.writtenEnd) return false;
  return provenSequence <= lastSequenceOf(scan, last);
}

/** The manifest's state, or the empty state if it is unreadable and so in need of this repair. */
function readableState(disk: Disk, owner: LogOwner): ManifestState {
  try {
    return loadManifest(disk, owner)?.state ?? EMPTY_STATE;
  } catch (error) {
    if (!isDamage(error)) throw error;
    return EMPTY_STATE;
  }
}

/** Neither a lack of memory or descriptors nor a later format is damage. */
function isDamage(error: unknown): boolean {
  return error instanceof HutchError && !(error instanceof LaterFormatError);
}

/** The files that the manifest lists and the directory lacks, and the ranges that were already lost. */
function missingData(disk: Disk, state: ManifestState): string[] {
  const segments = state.walIds.map((id) => fileName("wal", id));
  const missing = [...dataFilesOf(state), ...segments].filter((name) => disk.sizeOf(name) < 0);
  const lost = state.levels.lostRanges.length;
  return [
    ...missing.map((name) => `"${name}" is missing`),
    ...(lost === 0 ? [] : [`${lost} key ranges of damaged tables could not be read`]),
  ];
}

/** Sequences that had been acknowledged and are in no record. */
function missingWrites(segments: readonly ReadSegment[], state: ManifestState): string[] {
  const gaps: string[] = [];
  let proven = state.durableSequence;
  let next = state.flushedSequence + 1;
  for (const { scan, batches } of segments) {
    proven = Math.max(proven, scan.provenSequence);
    for (const batch of batches) {
      if (batch.sequence > next && state !== EMPTY_STATE)
        gaps.push(`writes ${next} to ${batch.sequence - 1} are missing`);
      next = Math.max(next, lastSequenceOf(scan, batch) + 1);
    }
  }
  if (state !== EMPTY_STATE && proven >= next) gaps.push(`writes ${next} to ${proven} are missing`);
  return gaps;
}

async function mergeAll(
  ports: StorePorts,
  options: StoreOptions,
  ids: FileIds,
  inputs: readonly TableMetadata[],
): Promise<readonly TableMetadata[]> {
  if (inputs.length === 0) return [];
  const result = await ports.workers.run<CompactJob, MergeResult>("compact", {
    inputs,
    firstOutputId: ids.reserveFileIds(OUTPUTS_MAX),
    outputIdCount: OUTPUTS_MAX,
    tableBytesMax: new LevelSizes(inLastLevel(inputs), options).tableBytes(LAST_LEVEL),
    blockBytes: options.blockBytes,
    isBottommost: true,
    bytesPerSecond: 0,
    blobValueBytes: options.blobValueBytes,
    wastedBlobs: new Set(),
    retention: {},
  });
  return result.outputs;
}

function inLastLevel(tables: readonly TableMetadata[]): Levels {
  return {
    tables: EMPTY_STATE.levels.tables.map((_, level) => (level === LAST_LEVEL ? tables : [])),
    lostRanges: [],
  };
}

function installManifest(
  ports: StorePorts,
  owner: LogOwner,
  ids: FreeIds,
  tables: readonly TableMetadata[],
  flushedSequence: number,
): void {
  const { disk, random } = ports;
  if (disk.sizeOf(CURRENT_FILE) >= 0) disk.unlink(CURRENT_FILE);
  const manifest = new Manifest(
    disk,
    owner,
    {
      ...EMPTY_STATE,
      levels: inLastLevel(tables),
      nextFileId: ids.next,
      flushedSequence,
      durableSequence: flushedSequence,
    },
    () => random.u32(),
  );
  void manifest.close();
}
