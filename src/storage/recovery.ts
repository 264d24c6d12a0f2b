/**
 * Crash recovery: from the files of a data directory to a store that can serve.
 *
 *   1. read only: check the manifest, the log segments, their headers and every record; any refusal happens here (exit
 *      code 78)
 *   2. write a fresh manifest with the same state and switch CURRENT to it
 *   3. replay the log into memtables and flush them to tables; one edit installs these and forgets the segments
 *   4. start a new segment, open the tables, remove unreferenced files
 *
 * Recovery can restart after a crash at any point: step 1 writes nothing, steps 2 and 3 each take effect atomically,
 * and the leftovers of a half-done step are orphans. Replayed writes end in synced SSTables, so nothing depends on data
 * that is only in the page cache. References into a segment's blob are replayed without reading it: it was synced
 * before they were written, and a value that is corrupt there is found like any other in a blob.
 *
 * The end of the log (docs/internals/decisions/storage.md): replay stops at the first record that is missing or does
 * not verify. If any later record proves that its sequence had been synced, acknowledged data is damaged and the
 * directory is refused; otherwise it was never acknowledged and the tail is dropped. The zeros that were
 * prepared after the last record end the log in the same way, but do not count as dropped.
 *
 * If the data has other replicas (`onDamagedLog: "quarantine"`), a corrupt log does not keep the node down. Every valid
 * record is replayed, even after the corruption, the corrupt segments become NAME.corrupt, and the same edit marks
 * every key as lost up to the highest sequence number. The replayed and older entries are then not served until they
 * have been compared with the other replicas. A missing, foreign or duplicated segment is still refused, because that
 * points to an operator's mistake, not a bad sector.
 */
import { ByteReader } from "../base/encoding/byte-reader.ts";
import { attempt, CorruptionError, HutchError } from "../base/errors.ts";
import { hashKey } from "../kernels/kernels.ts";
import type { Disk } from "../ports/disk.ts";
import {
  CURRENT_FILE,
  type FileIds,
  fileName,
  filesOf,
  type NumberedFile,
  parseFileName,
  quarantinedName,
} from "./file-names.ts";
import { type LoadedManifest, loadManifest, Manifest } from "./levels/manifest.ts";
import { EMPTY_STATE, dataFilesOf, type ManifestState } from "./levels/manifest-edit.ts";
import { RepairableError } from "./repairable.ts";
import { everyKey } from "./levels/lost-ranges.ts";
import {
  decodeLogHeader,
  LOG_KINDS,
  RECORD_TYPES,
  refuseLaterLog,
  whyRefused,
  type LogHeader,
  type LogOwner,
  type LogRecord,
} from "./log/log-format.ts";
import { readLog, readWholeFile, type LogScan } from "./log/log-scan.ts";
import { flushInWorker } from "./memory/flush-memtable.ts";
import { Memtable, memtableCapacity } from "./memory/memtable.ts";
import type { StoreOptions } from "./options.ts";
import { removeUnfinished } from "./snapshot-files.ts";
import type { StorePorts } from "./store-ports.ts";
import type { TableMetadata } from "./table/table-metadata.ts";
import { readTableMetadata } from "./table/table-file.ts";
import { decodeBatch } from "./write-batch.ts";

export interface Recovered {
  readonly manifest: Manifest;
  readonly lastSequence: number;
  /** Bytes at the end of the log that were never acknowledged and are gone. */
  readonly droppedBytes: number;
  /** Why every key counts as lost, if it does. */
  readonly damage: HutchError | undefined;
}

/** How far the log can be replayed. */
interface ReplayPlan {
  readonly walIds: readonly number[];
  /** The end of the intact part of each of these segments. */
  readonly soundEnds: readonly number[];
  /** Records below this sequence are replayed. */
  readonly endSequence: number;
  readonly droppedBytes: number;
  /** Acknowledged writes are missing. */
  readonly damage: LogDamage | undefined;
}

interface LogDamage {
  readonly error: HutchError;
  /** The segments that do not verify. */
  readonly files: readonly string[];
}

function refused(file: string, reason: string): HutchError {
  return new RepairableError(file, `"${file}": ${reason}; nothing was changed`, true);
}

/** Steps 1 to 3. Throws `data-refused` with nothing changed. */
export async function recover(
  ports: StorePorts,
  options: StoreOptions,
  owner: LogOwner,
): Promise<Recovered> {
  const { disk, random } = ports;
  const loaded = loadManifest(disk, owner);
  if (loaded === undefined) refuseDataWithoutManifest(disk);
  const state = loaded?.state ?? EMPTY_STATE;
  const isAlone = options.onDamagedLog !== "quarantine";
  if (loaded !== undefined) refuseMissingFiles(disk, loaded, isAlone);
  refuseStraySegments(disk, state, owner);
  const plan = planReplay(disk, state, owner);
  const { damage } = plan;
  if (damage !== undefined && isAlone) throw damage.error;
  removeTemporaries(disk);
  const manifest = new Manifest(
    disk,
    owner,
    { ...state, nextFileId: firstFreeId(disk, state.nextFileId) },
    () => random.u32(),
  );
  // Removes the tables and blobs that no edit had installed before the restart, or that one had replaced. This comes
  // after the new manifest is durable, because the end of the old one may not be. It comes before the manifest drops
  // the log, because a table could hold writes that were not durable in the log, which the next start would take for
  // lost data.
  removeUnlisted(disk, state, ["table", "blob"]);
  disk.syncDirectory("");
  const tables = await replay(ports, options, manifest, plan);
  if (plan.walIds.length > 0) await install(manifest, plan, tables);
  if (damage !== undefined) setAside(disk, damage.files);
  return {
    manifest,
    lastSequence: plan.endSequence - 1,
    droppedBytes: plan.droppedBytes,
    damage: damage?.error,
  };
}

/** One edit installs the replayed tables, drops the segments and records any loss. */
function install(
  manifest: Manifest,
  plan: ReplayPlan,
  tables: readonly TableMetadata[],
): Promise<void> {
  const flushedSequence = plan.endSequence - 1;
  return manifest.append({
    added: tables.map((table) => ({ level: 0, table })),
    removedWalIds: plan.walIds,
    flushedSequence,
    lostRanges: plan.damage === undefined ? [] : [everyKey(flushedSequence)],
  });
}

/**
 * After a crash right before this the segments are orphans and get removed, but the manifest still records the loss.
 */
function setAside(disk: Disk, files: readonly string[]): void {
  for (const file of files) if (disk.sizeOf(file) >= 0) disk.rename(file, quarantinedName(file));
  disk.syncDirectory("");
}

/** Step 4: removes files that nothing refers to. Requires a manifest that was read whole. */
export function removeOrphans(disk: Disk, state: ManifestState): void {
  removeUnlisted(disk, state, ["table", "blob", "wal"]);
  removeUnfinished(disk);
  disk.syncDirectory("");
}

function removeTemporaries(disk: Disk): void {
  for (const name of disk.list("")) if (name.endsWith(".tmp")) disk.unlink(name);
}

function removeUnlisted(disk: Disk, state: ManifestState, kinds: readonly NumberedFile[]): void {
  const listed = new Set([
    ...dataFilesOf(state),
    ...state.walIds.map((id) => fileName("wal", id)),
    ...state.blobWalIds.map((id) => fileName("blob", id)),
  ]);
  for (const name of disk.list("")) {
    const kind = parseFileName(name)?.kind;
    if (kind !== undefined && kinds.includes(kind) && !listed.has(name)) disk.unlink(name);
  }
}

function refuseDataWithoutManifest(disk: Disk): void {
  const [found] = [...filesOf(disk, "table"), ...filesOf(disk, "wal")];
  if (found !== undefined)
    throw new RepairableError(
      CURRENT_FILE,
      `"${CURRENT_FILE}" is missing beside "${found.name}"`,
      false,
    );
}

/**
 * A log segment is removed only after an edit that says so, and nothing may depend on a torn edit. So either every
 * listed file exists, or the manifest is truncated. If the data has other replicas, a missing table counts as corrupt:
 * all its keys are lost, and are fetched from them.
 */
function refuseMissingFiles(
  disk: Disk,
  { name, state, tornBytes }: LoadedManifest,
  isAlone: boolean,
): void {
  const names = [
    ...(tornBytes > 0 && isAlone ? dataFilesOf(state) : []),
    ...state.walIds.map((id) => fileName("wal", id)),
  ];
  const missing = names.find((listed) => disk.sizeOf(listed) < 0);
  if (missing !== undefined)
    throw refused(
      name,
      `it lists "${missing}", and it is not there; perhaps the manifest was cut short`,
    );
  const newer = state.walIds.length === 0 ? newerTable(disk, state.flushedSequence) : undefined;
  if (newer !== undefined)
    throw refused(name, `it knows nothing of "${newer}"; perhaps the manifest was cut short`);
}

/**
 * Finds a table with entries that neither the manifest nor a log segment has. A segment is removed only once its table
 * is listed, so if no segment is listed, this is the only sign of a truncated manifest.
 */
function newerTable(disk: Disk, flushedSequence: number): string | undefined {
  const logged = filesOf(disk, "wal")
    .flatMap(({ name }) => readLog(disk, name).records)
    .filter(({ type }) => type === RECORD_TYPES.batch);
  const isNewer = ({ id }: { readonly id: number }): boolean => {
    const metadata = attempt(CorruptionError, () => readTableMetadata(disk, id));
    if (metadata === undefined) return false; // an interrupted flush
    const { smallestSequence, largestSequence } = metadata;
    const isLogged = logged.some(
      ({ sequence }) => sequence >= smallestSequence && sequence <= largestSequence,
    );
    return largestSequence > flushedSequence && !isLogged;
  };
  return filesOf(disk, "table").find(isNewer)?.name;
}

/**
 * A segment that the manifest does not list is a leftover, unless it is another node's or a copy of one that is listed.
 * A file that was made right before a power loss may hold stale bytes of a segment that had been removed: a leftover
 * too.
 */
function refuseStraySegments(disk: Disk, state: ManifestState, owner: LogOwner): void {
  for (const { name, id } of filesOf(disk, "wal")) {
    if (state.walIds.includes(id)) continue;
    const header = decodeLogHeader(readWholeFile(disk, name));
    if (typeof header === "string") continue;
    refuseLaterLog(name, header);
    const reason = whyRefused(header, LOG_KINDS.wal, id, owner);
    const isForeign = whyRefused(header, header.kind, header.fileId, owner) !== "";
    if (isForeign || (reason !== "" && isCopyOfLive(disk, state, header)))
      throw refused(name, reason);
  }
}

/** File numbers may be reused after a crash, but salts are not. */
function isCopyOfLive(disk: Disk, state: ManifestState, header: LogHeader): boolean {
  const name = fileName("wal", header.fileId);
  if (!state.walIds.includes(header.fileId) || disk.sizeOf(name) < 0) return false;
  const live = decodeLogHeader(readWholeFile(disk, name));
  return typeof live !== "string" && live.salt === header.salt;
}

/** The first number above those of all files, whatever their suffix, and at least `least`. */
export function firstFreeId(disk: Disk, least: number): number {
  let next = least;
  for (const name of disk.list("")) {
    const digits = /^(\d{12,16})\./.exec(name);
    if (digits !== null) next = Math.max(next, Number(digits[1]) + 1);
  }
  return next;
}

/** Step 1 for the log: where replay ends, or why it must not begin. */
function planReplay(disk: Disk, state: ManifestState, owner: LogOwner): ReplayPlan {
  const end = new LogEnd(state);
  for (const id of state.walIds) {
    const name = fileName("wal", id);
    const scan = readLog(disk, name);
    refuseLaterLog(name, scan.header);
    // A file without a log header may be corrupt, which `LogEnd` decides.
    const foreign =
      typeof scan.header === "string" ? "" : whyRefused(scan.header, LOG_KINDS.wal, id, owner);
    if (foreign !== "") throw refused(name, foreign);
    end.take(scan);
  }
  return end.plan(state);
}

/** Follows the log from segment to segment, and determines how far it is proven durable. */
class LogEnd {
  private next: number;
  private proven: number;
  /** The highest sequence number of any valid record, even after corruption. */
  private highest = -1;
  private droppedBytes = 0;
  private hole: { readonly file: string; readonly offset: number } | undefined;
  /** A segment that is not even a log. */
  private headless: HutchError | undefined;
  private readonly unsound: string[] = [];
  private readonly soundEnds: number[] = [];

  constructor(state: ManifestState) {
    this.next = state.flushedSequence + 1;
    this.proven = state.durableSequence;
  }

  take(scan: LogScan): void {
    if (typeof scan.header === "string") this.headless ??= refused(scan.name, scan.header);
    this.proven = Math.max(this.proven, scan.provenSequence);
    const last = scan.allRecords.at(-1);
    if (last !== undefined) this.highest = Math.max(this.highest, lastSequenceOf(scan, last));
    this.soundEnds.push(scan.soundEnd);
    const isFollowed = this.hole === undefined && this.headless === undefined;
    const sound = isFollowed
      ? follow(scan, this.next)
      : { next: this.next, offset: 0, isWhole: false };
    this.next = sound.next;
    // Zeros may stand for lost records where the log breaks off; behind that they are taken as prepared space.
    const end = isFollowed ? scan.bytes.length : scan.writtenEnd;
    if (scan.soundEnd < end || typeof scan.header === "string") this.unsound.push(scan.name);
    if (sound.isWhole) return;
    this.hole ??= { file: scan.name, offset: sound.offset };
    this.droppedBytes += scan.writtenEnd - sound.offset;
  }

  plan(state: ManifestState): ReplayPlan {
    const { next, proven, highest, hole, droppedBytes, unsound, soundEnds } = this;
    const found = { walIds: state.walIds, soundEnds, droppedBytes };
    const error = this.headless ?? (proven >= next ? endsEarly(hole, state) : undefined);
    if (error === undefined) return { ...found, endSequence: next, damage: undefined };
    const endSequence = Math.max(next, proven + 1, highest + 1);
    return { ...found, endSequence, damage: { error, files: unsound } };
  }
}

/** For a mark or a close, that of the previous entry. */
export function lastSequenceOf({ bytes }: LogScan, record: LogRecord): number {
  if (record.type !== RECORD_TYPES.batch) return record.sequence - 1;
  const count = new ByteReader(bytes, record.payloadStart, record.end).varint();
  return record.sequence + count - 1;
}

/** Some record, or the manifest, proves that acknowledged writes are missing. */
function endsEarly(
  hole: { file: string; offset: number } | undefined,
  state: ManifestState,
): HutchError {
  if (hole !== undefined)
    return refused(
      hole.file,
      `it is damaged at offset ${hole.offset}, where acknowledged writes were`,
    );
  const last = state.walIds.at(-1);
  return refused(
    last === undefined ? "the log" : fileName("wal", last),
    "it ends before the last acknowledged write",
  );
}

/** Follows the records of one segment from sequence `next` on; stops where one is missing. */
function follow(scan: LogScan, next: number): { next: number; offset: number; isWhole: boolean } {
  let expected = next;
  for (const record of scan.records) {
    if (record.sequence !== expected)
      return { next: expected, offset: record.payloadStart, isWhole: false };
    expected = lastSequenceOf(scan, record) + 1;
  }
  return { next: expected, offset: scan.soundEnd, isWhole: scan.soundEnd === scan.bytes.length };
}

async function replay(
  ports: StorePorts,
  options: StoreOptions,
  manifest: Manifest,
  plan: ReplayPlan,
): Promise<readonly TableMetadata[]> {
  const sink = new ReplaySink(ports, options, manifest);
  let next = 0;
  for (const [at, id] of plan.walIds.entries()) {
    const scan = readLog(ports.disk, fileName("wal", id));
    // This is the second read of the log. Records that have become unreadable since must not be dropped silently.
    if (scan.soundEnd < plan.soundEnds[at]!)
      throw new HutchError(
        "io-error",
        "Cannot open the store: the log cannot be read any more, a moment ago it could; nothing was changed",
      );
    for (const record of plan.damage === undefined ? scan.records : scan.allRecords) {
      const isInReach = record.sequence >= next && record.sequence < plan.endSequence;
      if (record.type !== RECORD_TYPES.batch || !isInReach) continue;
      next = lastSequenceOf(scan, record) + 1;
      await sink.add(scan, record);
    }
  }
  await sink.flush();
  return sink.tables;
}

/** Collects replayed batches in a memtable and flushes it whenever it is full. */
export class ReplaySink {
  readonly tables: TableMetadata[] = [];
  count = 0;
  private readonly ports: StorePorts;
  private readonly options: StoreOptions;
  private readonly ids: FileIds;
  private readonly hash = new Uint32Array(4);
  private memtable: Memtable | undefined;

  constructor(ports: StorePorts, options: StoreOptions, ids: FileIds) {
    this.ports = ports;
    this.options = options;
    this.ids = ids;
  }

  /**
   * A batch of that segment; sequences must rise from call to call.
   *
   * @param omitted the sequence numbers of entries to leave out
   */
  async add(
    { bytes }: LogScan,
    { payloadStart, end, sequence }: LogRecord,
    omitted?: ReadonlySet<number>,
  ): Promise<void> {
    const batch = decodeBatch(bytes, payloadStart, end);
    const memtable = await this.memtableFor(batch.count, end - payloadStart);
    for (let i = 0; i < batch.count; i++) {
      if (omitted?.has(sequence + i) === true) continue;
      this.count++;
      const key = batch.keys[i]!;
      hashKey(key, 0, key.length, this.hash);
      memtable.put(batch.kinds[i]!, key, batch.values[i]!, sequence + i, this.hash[0]!);
    }
  }

  async flush(): Promise<void> {
    const memtable = this.memtable;
    if (memtable === undefined) return;
    this.memtable = undefined;
    const { ports, options, ids } = this;
    const table = await flushInWorker(ports, options, ids, memtable);
    if (table !== undefined) this.tables.push(table);
  }

  private async memtableFor(count: number, bytes: number): Promise<Memtable> {
    if (this.memtable?.hasRoomFor(count, bytes) === false) await this.flush();
    this.memtable ??= new Memtable(memtableCapacity(this.options, count, bytes), 0, 0);
    return this.memtable;
  }
}
