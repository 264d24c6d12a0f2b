/**
 * Reads the files of a node's snapshots, so that they can be uploaded.
 *
 * A file name does not identify its content, because a node that is restored or replaced uses the same numbers again.
 * The digest does. It is computed on the node, so an uploader learns what its target lacks without a transfer, and it
 * is cached for SSTables and blobs, so a running node reads each of them once.
 */
import { EMPTY_BYTES, concatBytes, hex } from "../base/bytes.ts";
import { HutchError, messageOf } from "../base/errors.ts";
import { stateDigest } from "../kernels/kernels.ts";
import type { Clock } from "../ports/clock.ts";
import { type Disk, DiskError } from "../ports/disk.ts";
import { CURRENT_FILE, IDENTITY_FILE, SNAPSHOT_FILE, parseFileName } from "./file-names.ts";
import { readSummary, refuseBadName, snapshotNames, snapshotPath } from "./snapshot-files.ts";

/** The unit of the digest, which is frozen, and the most that is read without a pause for client requests. */
const SLICE_BYTES = 256 * 1024;
/** The most that one read returns; a multiple of the slice. */
const PIECE_BYTES = 16 * SLICE_BYTES;
/** Covers 8 TiB in SSTables of the default size. At the limit the oldest digest is dropped. */
const CACHED_DIGESTS_MAX = 262_144;
/** The end of an SSTable is its footer, which has a checksum of the whole file. */
const TAIL_BYTES = 64;

/** A chain of xxHash128 digests over the slices of a file. */
export class ContentDigest {
  #state: Uint8Array = stateDigest(EMPTY_BYTES);

  /** @param bytes whole slices, except at the end of the file */
  update(bytes: Uint8Array): void {
    for (let start = 0; start < bytes.length; start += SLICE_BYTES) {
      const slice = stateDigest(bytes.subarray(start, start + SLICE_BYTES));
      this.#state = stateDigest(concatBytes(this.#state, slice));
    }
  }

  get hex(): string {
    return hex(this.#state);
  }
}

export function isSnapshotFileName(name: string): boolean {
  const kind = parseFileName(name)?.kind;
  if (kind !== undefined) return kind !== "wal";
  return [CURRENT_FILE, IDENTITY_FILE, SNAPSHOT_FILE].includes(name);
}

/** All methods fail with `bad-request`, `no-such-snapshot`, or `data-corrupt` if the disk cannot deliver. */
export class SnapshotFileSource {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #digests = new Map<string, Promise<string>>();

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  files(snapshot: string): readonly { readonly name: string; readonly bytes: number }[] {
    const directory = this.#directoryOf(snapshot);
    const names = this.#disk.list(directory).filter(isSnapshotFileName);
    const countOf = (kind: string): number =>
      names.filter((name) => parseFileName(name)?.kind === kind).length;
    const isWhole =
      countOf("table") === readSummary(this.#disk, snapshot).tables &&
      countOf("manifest") === 1 &&
      [CURRENT_FILE, IDENTITY_FILE].every((name) => names.includes(name));
    if (!isWhole)
      throw new HutchError(
        "data-corrupt",
        `Cannot read snapshot "${snapshot}": files are missing from it; take a new one`,
      );
    return names.map((name) => ({ name, bytes: this.#disk.sizeOf(`${directory}/${name}`) }));
  }

  /** Returns the `ContentDigest` of a file. A request that timed out finds the computation again when it is retried. */
  async digest(snapshot: string, name: string): Promise<string> {
    const { path, bytes } = this.#find(snapshot, name);
    const kind = parseFileName(name)?.kind;
    if (kind !== "table" && kind !== "blob") return this.#computeDigest(path, bytes);
    const tail = new Uint8Array(Math.min(bytes, TAIL_BYTES));
    this.#fill(tail, path, bytes - tail.length);
    const key = [name, this.#disk.fileIdentity(path), bytes, hex(stateDigest(tail))].join(" ");
    const digest = this.#digests.getOrInsertComputed(key, () => this.#computeDigest(path, bytes));
    if (this.#digests.size > CACHED_DIGESTS_MAX)
      this.#digests.delete(this.#digests.keys().next().value!);
    try {
      return await digest;
    } catch (error) {
      this.#digests.delete(key);
      throw error;
    }
  }

  /** Returns `PIECE_BYTES` from `offset` on, or less at the end of the file. */
  async read(snapshot: string, name: string, offset: number): Promise<Uint8Array> {
    const { path, bytes } = this.#find(snapshot, name);
    const piece = new Uint8Array(Math.max(0, Math.min(PIECE_BYTES, bytes - offset)));
    for (let start = 0; start < piece.length; start += SLICE_BYTES) {
      if (start > 0) await this.#clock.sleep(0);
      this.#fill(piece.subarray(start, start + SLICE_BYTES), path, offset + start);
    }
    return piece;
  }

  async #computeDigest(path: string, bytes: number): Promise<string> {
    const digest = new ContentDigest();
    const buffer = new Uint8Array(Math.min(bytes, SLICE_BYTES));
    for (let offset = 0; offset < bytes; offset += SLICE_BYTES) {
      if (offset > 0) await this.#clock.sleep(0);
      const slice = buffer.subarray(0, Math.min(SLICE_BYTES, bytes - offset));
      this.#fill(slice, path, offset);
      digest.update(slice);
    }
    return digest.hex;
  }

  /** No file stays open across a pause, so the snapshot can be removed and the node stopped at any time. */
  #fill(target: Uint8Array, path: string, offset: number): void {
    try {
      const file = this.#disk.open(path, "read");
      try {
        if (file.read(target, offset) < target.length)
          throw new DiskError("io", path, "the file has become shorter");
      } finally {
        file.close();
      }
    } catch (cause) {
      if (!(cause instanceof DiskError)) throw cause;
      const code = cause.kind === "not-found" ? "no-such-snapshot" : "data-corrupt";
      throw new HutchError(code, `Cannot read "${path}": ${messageOf(cause)}`, { cause });
    }
  }

  #find(snapshot: string, name: string): { readonly path: string; readonly bytes: number } {
    const path = `${this.#directoryOf(snapshot)}/${name}`;
    const bytes = isSnapshotFileName(name) ? this.#disk.sizeOf(path) : -1;
    if (bytes >= 0) return { path, bytes };
    throw new HutchError(
      "no-such-snapshot",
      `Cannot find file "${name.slice(0, 80)}": snapshot "${snapshot}" has none of that name`,
    );
  }

  #directoryOf(snapshot: string): string {
    refuseBadName(snapshot);
    if (snapshotNames(this.#disk).includes(snapshot)) return snapshotPath(snapshot);
    throw new HutchError("no-such-snapshot", `Cannot find snapshot "${snapshot}": there is none`);
  }
}
