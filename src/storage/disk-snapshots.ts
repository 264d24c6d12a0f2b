/**
 * Snapshots of the whole store, taken while it serves: what `nodetool snapshot` does.
 *
 *   flush -> pin the view and its manifest state in one turn -> hard links into snapshots/NAME.tmp -> manifest,
 *     CURRENT, IDENTITY, SNAPSHOT, all
 *   synced -> sync NAME.tmp -> rename to NAME -> sync snapshots
 *
 * - A snapshot holds all writes applied before it began, and some prefix of later ones: a state that a crash could have
 *   left.
 * - SSTables and blobs are immutable, so a hard link takes no disk space until compaction removes the original.
 * - The pin keeps compaction from unlinking a table that is not linked yet. One that is quarantined meanwhile ends the
 *   snapshot.
 * - A full disk aborts the snapshot and leaves nothing of it. No failure here stops the store, except a failed sync.
 */
import { HutchError, attempt, messageOf } from "../base/errors.ts";
import { OneByOne } from "../base/concurrency/one-by-one.ts";
import { DiskError } from "../ports/disk.ts";
import {
  CURRENT_FILE,
  fileName,
  IDENTITY_FILE,
  SNAPSHOT_FILE,
  SNAPSHOTS_DIRECTORY,
} from "./file-names.ts";
import type { Flusher } from "./flusher.ts";
import { checkedLine } from "./checked-line.ts";
import { wholeManifest } from "./levels/manifest.ts";
import { type ManifestState, dataFilesOf } from "./levels/manifest-edit.ts";
import type { LogOwner } from "./log/log-format.ts";
import {
  inTurns,
  readSummary,
  refuseBadName,
  SNAPSHOTS_MAX,
  snapshotNames,
  snapshotPath,
  type SnapshotSummary,
  summaryBytes,
  unfinishedPath,
  writeWhole,
} from "./snapshot-files.ts";
import { SnapshotFileSource } from "./snapshot-file-source.ts";
import { SnapshotSpace } from "./snapshot-space.ts";
import type { SpaceGuard } from "./space-guard.ts";
import { dataBytesOf, type TableMetadata } from "./table/table-metadata.ts";
import type { TableSet } from "./table-set.ts";
import type { WritePath } from "./write-path.ts";

export class DiskSnapshots {
  readonly source: SnapshotFileSource;
  /** Set from the flush for a snapshot until its tables are chosen; never rejects. */
  flushing: Promise<void> | undefined;
  private readonly tables: TableSet;
  private readonly owner: LogOwner;
  private readonly writePath: WritePath;
  private readonly flusher: Flusher;
  private readonly space: SpaceGuard;
  /** Serialises the taking and removal of snapshots. */
  private readonly turns = new OneByOne();
  private readonly kept: SnapshotSpace;
  private isStopped = false;

  constructor(
    tables: TableSet,
    owner: LogOwner,
    writePath: WritePath,
    flusher: Flusher,
    space: SpaceGuard,
  ) {
    this.source = new SnapshotFileSource(tables.ports.disk, tables.ports.clock);
    this.kept = new SnapshotSpace(tables.ports.disk);
    this.tables = tables;
    this.owner = owner;
    this.writePath = writePath;
    this.flusher = flusher;
    this.space = space;
  }

  /** Aborts a snapshot in progress. The shutdown of background work waits for that. */
  stop(): void {
    this.isStopped = true;
    void this.tables.changes.run(() => this.turns.ended);
  }

  /** The bytes that the removal of all snapshots would free, or `NaN` while the directories cannot be read. */
  get keptBytes(): number {
    return attempt(DiskError, () => this.kept.bytesBeside(this.tables.manifest.state)) ?? NaN;
  }

  /**
   * The files that are not rewritten for their dead bytes. The rewrite of a snapshot's file costs space until the
   * snapshot goes, but with rotating snapshots there is always one. So its files wait only once the snapshots take half
   * of their *room*: their own bytes and the free space above the reserve. All wait if the directories are unreadable.
   */
  get pausedFiles(): Pick<ReadonlySet<string>, "has" | "size"> {
    const files = attempt(DiskError, () => this.kept.files);
    if (files === undefined) return { has: () => true, size: Infinity };
    const hasRoom = this.space.state === "ok" && this.keptBytes < this.space.spareBytes;
    return hasRoom ? new Set() : files;
  }

  /** Does a file of the store wait for the removal of a snapshot? */
  get isPausing(): boolean {
    const paused = this.pausedFiles;
    return (
      paused.size > 0 && dataFilesOf(this.tables.manifest.state).some((name) => paused.has(name))
    );
  }

  pausesAny(tables: readonly TableMetadata[]): boolean {
    const paused = this.pausedFiles;
    return paused.size > 0 && tables.some(({ id }) => paused.has(fileName("table", id)));
  }

  list(): SnapshotSummary[] {
    const { disk } = this.tables.ports;
    return snapshotNames(disk).map((name) => readSummary(disk, name));
  }

  /** Throws if a snapshot of that name cannot be taken now: `bad-request`, `snapshot-conflict`, `disk-full`. */
  refuseUnfit(name: string): void {
    refuseBadName(name);
    const names = snapshotNames(this.tables.ports.disk);
    const why = names.includes(name)
      ? "there is one of that name"
      : names.length >= SNAPSHOTS_MAX
        ? `there are ${SNAPSHOTS_MAX}; remove one that you no longer need`
        : "";
    if (why !== "")
      throw new HutchError("snapshot-conflict", `Cannot take snapshot "${name}": ${why}`);
    if (this.space.state !== "ok") throw diskFull(name);
  }

  /** `identity` is the content of its IDENTITY (`identityOfSnapshot`). Rejects with the errors of `refuseUnfit`. */
  take(name: string, identity: Uint8Array): Promise<SnapshotSummary> {
    return this.turns.run(async () => {
      this.refuseUnfit(name);
      try {
        return await this.flushAndWrite(name, identity);
      } catch (error) {
        throw refusalOf(name, error);
      }
    });
  }

  private async flushAndWrite(name: string, identity: Uint8Array): Promise<SnapshotSummary> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.flushing = promise;
    try {
      await this.flushed(name);
    } finally {
      this.flushing = undefined;
      resolve();
    }
    return this.write(name, identity);
  }

  /** Rejects with `no-such-snapshot`. */
  remove(name: string): Promise<void> {
    return this.turns.run(async () => {
      const { disk } = this.tables.ports;
      refuseBadName(name);
      if (!snapshotNames(disk).includes(name))
        throw new HutchError("no-such-snapshot", `Cannot find snapshot "${name}": there is none`);
      await this.unpublish(name);
      await this.clear(unfinishedPath(name));
    });
  }

  /** Flushes all writes applied before this call. Does not wait for a full disk. */
  private async flushed(name: string): Promise<void> {
    const { views } = this.tables;
    if (views.current.active.entryCount > 0) this.writePath.freeze(0, 0);
    const pending = new Set(views.current.frozen);
    while (views.current.frozen.some((memtable) => pending.has(memtable))) {
      await this.flusher.next();
      this.refuseStopped(name);
    }
  }

  private async write(name: string, identity: Uint8Array): Promise<SnapshotSummary> {
    const { manifest, views, ports } = this.tables;
    const { state } = manifest;
    const view = views.pin();
    let isNamed = false;
    try {
      await this.makePlace(name);
      await this.link(name, state);
      const summary = await this.describe(name, state, identity);
      await ports.disk.syncDirectorySoon(unfinishedPath(name));
      this.refuseStopped(name);
      ports.disk.rename(unfinishedPath(name), snapshotPath(name));
      isNamed = true;
      this.kept.forget();
      await ports.disk.syncDirectorySoon(SNAPSHOTS_DIRECTORY);
      return summary;
    } catch (error) {
      await this.rollBack(name, isNamed);
      throw error;
    } finally {
      views.release(view);
    }
  }

  private async makePlace(name: string): Promise<void> {
    const { disk } = this.tables.ports;
    const isFirst = !disk.list("").includes(SNAPSHOTS_DIRECTORY);
    if (isFirst) {
      disk.makeDirectory(SNAPSHOTS_DIRECTORY);
      await disk.syncDirectorySoon("");
    }
    await this.clear(unfinishedPath(name));
    disk.makeDirectory(unfinishedPath(name));
  }

  private link(name: string, state: ManifestState): Promise<void> {
    const { disk } = this.tables.ports;
    return inTurns(dataFilesOf(state), this.pause, (file) => {
      this.refuseStopped(name);
      disk.link(file, `${unfinishedPath(name)}/${file}`);
    });
  }

  /**
   * Writes all files but the SSTables. There is no write-ahead log, because later writes are not part of the snapshot.
   */
  private async describe(
    name: string,
    state: ManifestState,
    identity: Uint8Array,
  ): Promise<SnapshotSummary> {
    const { disk, random, clock } = this.tables.ports;
    const { flushedSequence } = state;
    const tables = state.levels.tables.flat();
    const summary = {
      name,
      createdMs: Math.floor(clock.wallMs()),
      tables: tables.length,
      bytes: tables.reduce((sum, table) => sum + dataBytesOf(table), 0),
    };
    const withoutLog = { ...state, walIds: [], blobWalIds: [], durableSequence: flushedSequence };
    const manifest = wholeManifest(withoutLog, this.owner, random.u32());
    const directory = unfinishedPath(name);
    await writeWhole(disk, `${directory}/${manifest.name}`, manifest.bytes);
    await writeWhole(disk, `${directory}/${CURRENT_FILE}`, checkedLine(manifest.name));
    await writeWhole(disk, `${directory}/${IDENTITY_FILE}`, identity);
    await writeWhole(disk, `${directory}/${SNAPSHOT_FILE}`, summaryBytes(summary));
    return summary;
  }

  /** Files that cannot be removed now are removed at the next start. */
  private async rollBack(name: string, isNamed: boolean): Promise<void> {
    try {
      if (isNamed) await this.unpublish(name);
      await this.clear(unfinishedPath(name));
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      const reason = messageOf(error);
      this.tables.ports.logger.warn("snapshot_not_removed", { snapshot: name, reason });
    }
  }

  /** Durably renames the snapshot away, so that it no longer exists, even after a power loss. */
  private async unpublish(name: string): Promise<void> {
    const { disk } = this.tables.ports;
    await this.clear(unfinishedPath(name));
    disk.rename(snapshotPath(name), unfinishedPath(name));
    this.kept.forget();
    await disk.syncDirectorySoon(SNAPSHOTS_DIRECTORY);
  }

  /** Removes the directory of an unfinished or partly removed snapshot, if it exists. */
  private async clear(directory: string): Promise<void> {
    const { disk } = this.tables.ports;
    if (!disk.list(SNAPSHOTS_DIRECTORY).some((name) => snapshotPath(name) === directory)) return;
    const files = disk.list(directory);
    await inTurns(files, this.pause, (file) => disk.unlink(`${directory}/${file}`));
    disk.removeDirectory(directory);
  }

  private readonly pause = (): Promise<void> => this.tables.ports.clock.sleep(0);

  private refuseStopped(name: string): void {
    if (this.isStopped)
      throw new HutchError("shutting-down", `Cannot take snapshot "${name}": the node is stopping`);
  }
}

function diskFull(name: string, cause?: unknown): HutchError {
  const reason = "the disk is full, nothing is left of it";
  return new HutchError("disk-full", `Cannot take snapshot "${name}": ${reason}`, {
    cause,
  });
}

function refusalOf(name: string, error: unknown): unknown {
  if (!(error instanceof DiskError)) return error;
  if (error.kind === "no-space") return diskFull(name, error);
  const code = error.kind === "too-many-files" ? "overloaded" : "unavailable";
  return new HutchError(code, `Cannot take snapshot "${name}": ${messageOf(error)}`, {
    cause: error,
  });
}
