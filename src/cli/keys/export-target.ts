/**
 * The destination of an export. A plain file is replaced atomically: the export is written to
 * FILE.hutch-part, which is renamed when it is complete. A reader of FILE therefore finds the old
 * export or the new one. An interrupted part resumes from its bookmark, if that belongs to the same
 * bucket and is recent.
 *
 * When an export begins, the old bookmark is removed before the old part. A crash in between leaves
 * a part that is never resumed.
 */

import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { gzipSync } from "node:zlib";
import { base64url, fromBase64url } from "../../base/bytes.ts";
import { syncCalls } from "../../bun/disk/durable-sync.ts";
import { visible } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import { Bookmark, RESUMED_AGE_MS_MAX, type Subject } from "../../backup/transfer/bookmark.ts";
import type { Witness } from "../../backup/transfer/witnesses.ts";

/** An export may hold secrets: a new file is its owner's alone. */
const PRIVATE_MODE = 0o600;
/** The most progress that an interruption loses. */
const BOOKMARK_EVERY_BYTES = 1024 * 1024;

export abstract class ExportTarget {
  /** The key after which to resume; `undefined` at the start. */
  lastKey: Uint8Array | undefined;
  /** Whether the output is gzipped. Each write is self-contained, so the file is valid after any of them. */
  isPacked = false;
  /** The time at which the part that is resumed began; `undefined` for a new export. */
  resumedFrom: string | undefined;
  /** Keys of the export, to be saved with its position; `undefined` where none is saved, as up to 0.8.0. */
  witnesses: readonly Witness[] | undefined;

  /** @param lastKey the last one in `bytes`, which end with it */
  write(bytes: Uint8Array, lastKey?: Uint8Array): Promise<void> {
    return this.put(this.isPacked ? gzipSync(bytes) : bytes, lastKey);
  }

  protected abstract put(bytes: Uint8Array, lastKey?: Uint8Array): Promise<void>;
  /** Called when the export is complete. */
  finish(): void {}
  /** Called when the export is interrupted; it may resume later. */
  breakOff(): void {}
}

/**
 * @param subject the subject of a resumable export, or the reason why it cannot resume
 * @param isFresh discards a partial export
 * @param mode the permissions of a new file
 */
export function openTarget(
  file: string,
  subject: Subject | string,
  isFresh: boolean,
  mode = PRIVATE_MODE,
): ExportTarget {
  if (isStandardOutput(file)) return new StandardOutput();
  return withReason("usage", `Cannot write "${visible(file)}"`, () => {
    const old = existsSync(file) ? statSync(file) : undefined;
    const path = old === undefined ? file : realpathSync(file);
    return old === undefined || (old.isFile() && isWritable(dirname(path)))
      ? new PartFile(path, old, subject, isFresh, mode)
      : new OpenFile(path);
  });
}

export function isStandardOutput(file: string): boolean {
  return file === "-" || file === "/dev/stdout";
}

function partOf(file: string): string {
  return `${file}.hutch-part`;
}

function markOf(file: string): string {
  return `${partOf(file)}.json`;
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

class StandardOutput extends ExportTarget {
  /** Waits for the reader. One that has gone ends the program, in `program.ts`. */
  protected override put(bytes: Uint8Array): Promise<void> {
    return new Promise((resolve) => process.stdout.write(bytes, () => resolve()));
  }
}

/** A device, a pipe, or a file in a folder where nothing can be made: written as it is. */
class OpenFile extends ExportTarget {
  readonly #descriptor: number;

  constructor(path: string) {
    super();
    this.#descriptor = openSync(path, "w");
  }

  protected override async put(bytes: Uint8Array): Promise<void> {
    writeWhole(this.#descriptor, bytes);
  }

  override finish(): void {
    closeSync(this.#descriptor);
  }

  override breakOff(): void {
    this.finish();
  }
}

/** The extent of a part that is complete. */
interface Place {
  readonly beganAt: string;
  readonly bytes: number;
  readonly lastKey: string;
  readonly witnesses?: readonly Witness[] | undefined;
}

class PartFile extends ExportTarget {
  readonly #path: string;
  readonly #old: Stats | undefined;
  readonly #part: string;
  readonly #bookmark: Bookmark;
  readonly #descriptor: number;
  #beganAt = new Date().toISOString();
  #bytes = 0;
  #bytesMarked = 0;

  constructor(
    path: string,
    old: Stats | undefined,
    subject: Subject | string,
    isFresh: boolean,
    mode: number,
  ) {
    super();
    this.#path = path;
    this.#old = old;
    this.#part = partOf(path);
    this.#bookmark = new Bookmark(markOf(path), subject);
    if (this.#bookmark.isKept) this.witnesses = [];
    if (!isFresh) this.#resume();
    if (this.lastKey === undefined) {
      this.#bookmark.remove();
      rmSync(this.#part, { force: true });
    }
    // A new part is created exclusively, so no other process can have opened or linked it.
    const flags = this.lastKey === undefined ? "wx" : "a";
    this.#descriptor = openSync(this.#part, flags, mode);
  }

  /** Resumes at the position of an earlier export, if all the data written up to there is present. */
  #resume(): void {
    // Written by this class for this very subject.
    const place = this.#bookmark.load() as Place | undefined;
    if (place === undefined || !existsSync(this.#part)) return;
    if (statSync(this.#part).size < place.bytes) return;
    if (Date.now() - Date.parse(place.beganAt) >= RESUMED_AGE_MS_MAX) return;
    truncateSync(this.#part, place.bytes);
    this.#beganAt = this.resumedFrom = place.beganAt;
    this.#bytes = this.#bytesMarked = place.bytes;
    this.lastKey = fromBase64url(place.lastKey);
    this.witnesses = place.witnesses;
  }

  protected override async put(bytes: Uint8Array, lastKey?: Uint8Array): Promise<void> {
    writeWhole(this.#descriptor, bytes);
    this.#bytes += bytes.length;
    this.lastKey = lastKey;
    if (this.#bytes - this.#bytesMarked >= BOOKMARK_EVERY_BYTES) this.#mark();
  }

  #mark(): void {
    if (this.lastKey === undefined) return;
    const lastKey = base64url(this.lastKey);
    const place = { beganAt: this.#beganAt, bytes: this.#bytes, lastKey };
    this.#bookmark.save({ ...place, witnesses: this.witnesses } satisfies Place);
    this.#bytesMarked = this.#bytes;
  }

  override finish(): void {
    if (this.#old !== undefined) fchmodSync(this.#descriptor, this.#old.mode);
    syncCalls.fsyncSync(this.#descriptor);
    closeSync(this.#descriptor);
    renameSync(this.#part, this.#path);
    this.#bookmark.remove();
  }

  override breakOff(): void {
    closeSync(this.#descriptor);
    this.#mark();
    if (this.lastKey === undefined || !this.#bookmark.isKept) rmSync(this.#part, { force: true });
  }
}

/**
 * @throws HutchError `io-error`, which is not mistaken for a node that is down: half of `bytes` may
 * be written
 */
function writeWhole(descriptor: number, bytes: Uint8Array): void {
  withReason("io-error", "Cannot write the file", () => {
    for (let offset = 0; offset < bytes.length;) offset += writeSync(descriptor, bytes, offset);
  });
}
