/**
 * The manifest: a log of edits, and CURRENT, which names it.
 *
 *   CURRENT = name of the manifest, newline, CRC-32 of the name in eight hex digits, newline
 *
 * An edit is installed in memory only after its record is synced, and files it removes are unlinked only after that. A
 * manifest is rewritten at every start and when it has grown to twice its first edit, the snapshot, so that rewriting
 * costs in proportion to the edits however many tables there are. The new one is written whole and synced, CURRENT is
 * replaced by rename, the directory is synced, and only then is the old one unlinked.
 */
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { OneByOne } from "../../base/concurrency/one-by-one.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { checkedLine, lineIn } from "../checked-line.ts";
import { isPassing } from "../failure.ts";
import { CURRENT_FILE, fileName, filesOf, parseFileName } from "../file-names.ts";
import { RepairableError } from "../repairable.ts";
import { replaceFile } from "../file-writer.ts";
import { removeUnused } from "../remove-unused.ts";
import {
  beginRecord,
  encodeLogHeader,
  endRecord,
  LOG_KINDS,
  RECORD_TYPES,
  refuseLaterLog,
  whyRefused,
  type LogOwner,
} from "../log/log-format.ts";
import { readWholeFile, scanLog, type LogScan } from "../log/log-scan.ts";
import {
  applyEdit,
  decodeEdit,
  EMPTY_STATE,
  encodeEdit,
  LaterEditError,
  snapshotEdit,
  type ManifestEdit,
  type ManifestState,
} from "./manifest-edit.ts";
import { LaterFormatError } from "../later-format.ts";

/** A manifest up to this size is not rewritten: about 5,000 edits. */
const SMALL_MANIFEST_BYTES = 1024 * 1024;

export interface LoadedManifest {
  /** The name of the file. */
  readonly name: string;
  readonly state: ManifestState;
  /** The bytes of a torn last edit. Nothing was done that depends on it. */
  readonly tornBytes: number;
}

function refused(file: string, reason: string): HutchError {
  return new RepairableError(file, `"${file}": ${reason}`, false);
}

/** The state that CURRENT leads to; `undefined` in a directory that has no CURRENT. Changes nothing. */
export function loadManifest(disk: Disk, owner: LogOwner): LoadedManifest | undefined {
  if (disk.sizeOf(CURRENT_FILE) < 0) return undefined;
  const name = readCurrent(disk);
  const parsed = parseFileName(name);
  if (parsed === undefined || parsed.kind !== "manifest")
    throw refused(CURRENT_FILE, `it names "${name}"`);
  if (disk.sizeOf(name) < 0) throw refused(name, "CURRENT names it and it is not there");
  const scan = scanLog(name, readWholeFile(disk, name));
  refuseLaterLog(name, scan.header);
  const reason = whyRefused(scan.header, LOG_KINDS.manifest, parsed.id, owner);
  if (reason !== "") throw refused(name, reason);
  return { name, state: replay(name, scan), tornBytes: scan.bytes.length - scan.soundEnd };
}

function readCurrent(disk: Disk): string {
  const name = lineIn(readWholeFile(disk, CURRENT_FILE));
  if (name === undefined) throw refused(CURRENT_FILE, "its checksum does not match");
  return name;
}

/** A manifest file with the number `state.nextFileId` and one edit, and the state that it leads to. */
export function wholeManifest(
  before: ManifestState,
  owner: LogOwner,
  salt: number,
): { readonly name: string; readonly bytes: Uint8Array; readonly state: ManifestState } {
  const id = before.nextFileId;
  const state = { ...before, nextFileId: id + 1 };
  const writer = new ByteWriter(4096);
  writer.raw(encodeLogHeader("manifest", id, owner, 1, 0, salt));
  const start = beginRecord(writer);
  encodeEdit(writer, snapshotEdit(state));
  endRecord(writer, start, RECORD_TYPES.edit, salt, 1, 0);
  return { name: fileName("manifest", id), bytes: writer.view(), state };
}

function replay(name: string, scan: LogScan): ManifestState {
  let state = EMPTY_STATE;
  let sequence = 1;
  for (const record of scan.records) {
    if (record.sequence !== sequence || record.type !== RECORD_TYPES.edit)
      throw refused(name, `edit ${sequence} is missing at offset ${record.payloadStart}`);
    try {
      state = applyEdit(state, decodeEdit(scan.bytes, record.payloadStart, record.end));
    } catch (error) {
      const reason = `edit ${sequence}: ${messageOf(error)}`;
      throw error instanceof LaterEditError
        ? new LaterFormatError(name, reason)
        : refused(name, reason);
    }
    sequence++;
  }
  if (scan.records.length === 0) throw refused(name, "it has no sound edit");
  if (scan.provenSequence >= sequence)
    throw refused(name, `it is damaged at offset ${scan.soundEnd}`);
  return state;
}

/** The file that edits are appended to. */
interface OpenLog {
  readonly file: DiskFile;
  readonly salt: number;
  /** The file is rewritten when it is larger. */
  readonly bytesMax: number;
  bytes: number;
  /** Of the next edit. */
  sequence: number;
}

export class Manifest {
  state: ManifestState;
  private readonly disk: Disk;
  private readonly owner: LogOwner;
  private readonly random: () => number;
  private log: OpenLog;
  private readonly edits = new OneByOne();
  private readonly smallBytes: number;
  /** Set if the manifest's state on disk is unknown. No edit may follow then. */
  private failure: unknown;

  /** Writes `state` as a new manifest and makes CURRENT name it. */
  constructor(
    disk: Disk,
    owner: LogOwner,
    state: ManifestState,
    random: () => number,
    smallBytes = SMALL_MANIFEST_BYTES,
  ) {
    this.disk = disk;
    this.owner = owner;
    this.random = random;
    this.smallBytes = smallBytes;
    this.state = state;
    this.log = this.writeNew();
  }

  /** Takes `count` file numbers; none of them is ever handed out again. */
  reserveFileIds(count: number): number {
    const first = this.state.nextFileId;
    this.state = { ...this.state, nextFileId: first + count };
    return first;
  }

  /**
   * Makes an edit durable in its turn, then calls `install` and lets the next edit follow. Rejects on a disk error,
   * which is transient if the edit has left no trace, and otherwise permanent.
   */
  append(edit: ManifestEdit, install: () => void = () => undefined): Promise<void> {
    return this.edits.run(() => this.appendNow(edit, install));
  }

  async close(): Promise<void> {
    await this.edits.ended;
    this.log.file.close();
  }

  private async appendNow(edit: ManifestEdit, install: () => void): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    const { log } = this;
    const next = applyEdit(this.state, edit);
    const writer = new ByteWriter(512);
    const start = beginRecord(writer);
    encodeEdit(writer, { ...edit, nextFileId: this.state.nextFileId });
    endRecord(writer, start, RECORD_TYPES.edit, log.salt, log.sequence, log.sequence - 1);
    this.write(writer.view());
    await log.file.sync();
    log.bytes += writer.length;
    log.sequence++;
    this.state = { ...next, nextFileId: Math.max(next.nextFileId, this.state.nextFileId) };
    install();
    if (log.bytes > log.bytesMax) this.rewrite();
  }

  private write(edit: Uint8Array): void {
    try {
      this.log.file.append(edit);
    } catch (error) {
      this.truncateTornEdit();
      throw error;
    }
  }

  /** Durably truncates a partly written edit, because a power loss could otherwise bring it back. */
  private truncateTornEdit(): void {
    try {
      this.log.file.truncate(this.log.bytes);
      this.log.file.syncNow();
    } catch (cause) {
      const reason = `Cannot take back an edit of the manifest: ${messageOf(cause)}`;
      this.failure = new HutchError("io-error", reason, { cause });
      throw this.failure;
    }
  }

  /**
   * Without disk space or descriptors the old manifest is kept, and the next edit retries. The rename of CURRENT is
   * irreversible: until the directory is synced, it is unknown which manifest the next start reads.
   */
  private rewrite(): void {
    const { file } = this.log;
    try {
      this.log = this.writeNew();
    } catch (error) {
      if (isPassing(error)) return;
      this.failure = error;
      throw error;
    }
    file.close();
  }

  /** Consumes the next file number only on success. */
  private writeNew(): OpenLog {
    const salt = this.random();
    const { name, bytes, state } = wholeManifest(this.state, this.owner, salt);
    this.removeLeftover(name);
    const file = this.disk.create(name);
    try {
      file.append(bytes);
      file.syncNow();
      this.disk.syncDirectory("");
      switchCurrent(this.disk, name);
    } catch (error) {
      file.close();
      // Each edit tries again, under another number. After any other error CURRENT may name it.
      if (isPassing(error)) removeUnused(this.disk, name);
      throw error;
    }
    this.removeOthers(name);
    this.state = state;
    const bytesMax = Math.max(this.smallBytes, 2 * bytes.length);
    return { file, salt, bytesMax, bytes: bytes.length, sequence: 2 };
  }

  /** An interrupted start or rewrite may have used this number for a file that nothing refers to. */
  private removeLeftover(name: string): void {
    if (this.disk.sizeOf(name) >= 0) this.disk.unlink(name);
  }

  /** CURRENT names the new manifest now. Old ones that cannot be removed go at the next rewrite. */
  private removeOthers(name: string): void {
    try {
      for (const other of filesOf(this.disk, "manifest"))
        if (other.name !== name) this.disk.unlink(other.name);
    } catch (error) {
      if (!isPassing(error)) throw error;
    }
  }
}

function switchCurrent(disk: Disk, name: string): void {
  replaceFile(disk, CURRENT_FILE, checkedLine(name));
  try {
    disk.syncDirectory("");
  } catch (cause) {
    // Never transient, whatever its kind, because edits could go to a file that the next start does not read.
    throw new HutchError("io-error", `Cannot switch "${CURRENT_FILE}": ${messageOf(cause)}`, {
      cause,
    });
  }
}
