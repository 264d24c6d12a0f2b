/**
 * A data directory on a real file system.
 *
 * - Files are made with mode 0600, directories with 0700; an entry that is a symbolic link is refused.
 * - Bun opens every descriptor with O_CLOEXEC, so no child process inherits a file or the lock.
 * - `map` needs write permission on the file although it never writes: `Bun.mmap` opens it that way.
 *   On a read-only file system it fails with `read-only`, and the caller reads instead.
 */
import * as fs from "node:fs";
import * as nodePath from "node:path";
import { assert } from "../../base/assert.ts";
import { type Disk, DiskError, type DiskFile, type DiskLock, DiskTrust } from "../../ports/disk.ts";
import { birthMsOf } from "./birth-time.ts";
import { calling, changing, diskErrorOf, syncing } from "./disk-errors.ts";
import { lockDescriptor } from "./disk-lock.ts";
import { syncCalls } from "./durable-sync.ts";
import { FileMaps } from "./file-maps.ts";
import { unlinkInTurn } from "./freeing.ts";
import { machineMemory } from "../memory/memory-guard.ts";
import { PageCache } from "./page-cache.ts";

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;
const { O_CREAT, O_EXCL, O_NOFOLLOW, O_RDONLY, O_RDWR } = fs.constants;
const pageCache = PageCache.load();

export class BunDisk implements Disk {
  readonly trust = new DiskTrust();
  readonly cacheBytes = pageCache && machineMemory();
  /** Absolute path of the data directory. */
  readonly root: string;
  /** Opened with the first sync of the directory, for the life of the process; -1 before. */
  private rootDescriptor = -1;
  private readonly maps = new FileMaps();

  /** Makes the directory when only its last part is missing; a missing parent is `not-found`, most likely mistyped. */
  constructor(root: string) {
    this.root = nodePath.resolve(root);
    calling("open data directory", this.root, () => {
      if (fs.existsSync(this.root)) {
        if (!fs.statSync(this.root).isDirectory())
          throw new DiskError(
            "io",
            this.root,
            `Cannot open data directory "${this.root}": it is not a directory`,
          );
        return;
      }
      fs.mkdirSync(this.root, { mode: DIRECTORY_MODE });
      syncDirectoryAt(nodePath.dirname(this.root));
    });
  }

  create(path: string): DiskFile {
    this.trust.require();
    return this.openFile("create", path, O_RDWR | O_CREAT | O_EXCL);
  }

  open(path: string, mode: "read" | "read-write"): DiskFile {
    return this.openFile("open", path, mode === "read" ? O_RDONLY : O_RDWR);
  }

  map(path: string): Uint8Array {
    const full = this.resolve(path);
    return calling("map", path, () => this.maps.map(full));
  }

  link(source: string, target: string): void {
    const from = this.resolve(source);
    const to = this.resolve(target);
    changing(this.trust, "link", target, () => fs.linkSync(from, to));
  }

  rename(source: string, target: string): void {
    const from = this.resolve(source);
    const to = this.resolve(target);
    changing(this.trust, "rename", source, () => fs.renameSync(from, to));
  }

  unlink(path: string): void {
    const full = this.resolve(path);
    changing(this.trust, "unlink", path, () => fs.unlinkSync(full));
  }

  unlinkSoon(path: string): Promise<void> {
    const full = this.resolve(path);
    this.trust.require();
    this.maps.expectUnlink(full);
    return unlinkInTurn(full).catch((failure: unknown) => {
      throw diskErrorOf("unlink", path, failure);
    });
  }

  list(directory: string): string[] {
    const full = this.resolve(directory);
    const names = calling("list", directory, () => fs.readdirSync(full, { encoding: "buffer" }));
    return names.sort(Buffer.compare).map(String);
  }

  makeDirectory(directory: string): void {
    const full = this.resolve(directory);
    changing(this.trust, "make directory", directory, () =>
      fs.mkdirSync(full, { recursive: true, mode: DIRECTORY_MODE }),
    );
  }

  removeDirectory(directory: string): void {
    const full = this.resolve(directory);
    changing(this.trust, "remove directory", directory, () => fs.rmdirSync(full));
  }

  sizeOf(path: string): number {
    const full = this.resolve(path);
    const stat = calling("measure", path, () => fs.lstatSync(full, { throwIfNoEntry: false }));
    return stat?.isFile() ? stat.size : -1;
  }

  /** The inode; not the device, whose number may change from boot to boot. */
  fileIdentity(path: string): string {
    const full = this.resolve(path);
    return calling("look at", path, () => String(fs.statSync(full, { bigint: true }).ino));
  }

  fileBirthMs(path: string): number | undefined {
    const full = this.resolve(path);
    return calling("look at", path, () => birthMsOf(full));
  }

  syncDirectory(directory: string): void {
    const descriptor = this.directoryDescriptor(directory);
    try {
      syncing(this.trust, "sync directory", directory, () => syncCalls.fsyncSync(descriptor));
    } finally {
      this.letGo(descriptor);
    }
  }

  syncDirectorySoon(directory: string): Promise<void> {
    this.trust.require();
    const descriptor = this.directoryDescriptor(directory);
    return new Promise((resolve, reject) => {
      syncCalls.fsync(descriptor, (failure) => {
        this.letGo(descriptor);
        if (failure) reject(this.trust.lose(diskErrorOf("sync directory", directory, failure)));
        else resolve();
      });
    });
  }

  /**
   * The root's descriptor is kept, because a write-ahead log segment must be registered also when
   * no descriptor is left. A directory that cannot be opened is no failed sync: nothing was tried.
   */
  private directoryDescriptor(directory: string): number {
    if (directory === "" && this.rootDescriptor >= 0) return this.rootDescriptor;
    const full = this.resolve(directory);
    const descriptor = calling("open", directory, () => fs.openSync(full, O_RDONLY));
    if (directory === "") this.rootDescriptor = descriptor;
    return descriptor;
  }

  private letGo(descriptor: number): void {
    if (descriptor !== this.rootDescriptor) fs.closeSync(descriptor);
  }

  space(): { readonly freeBytes: number; readonly totalBytes: number } {
    const { bavail, blocks, bsize, frsize } = calling("measure", "", () =>
      fs.statfsSync(this.root),
    );
    // Blocks are counted in `frsize`. `bsize` is the best size of a transfer, which is far larger on virtiofs.
    const blockBytes = frsize || bsize;
    this.maps.noteFree(bavail * blockBytes);
    return { freeBytes: bavail * blockBytes, totalBytes: blocks * blockBytes };
  }

  lock(path: string, note: string): DiskLock {
    const full = this.resolve(path);
    const flags = O_RDWR | O_CREAT | O_NOFOLLOW;
    const descriptor = calling("lock", path, () => fs.openSync(full, flags, FILE_MODE));
    return lockDescriptor(descriptor, path, note);
  }

  private openFile(action: string, path: string, flags: number): DiskFile {
    const full = this.resolve(path);
    return calling(action, path, () => {
      const descriptor = fs.openSync(full, flags | O_NOFOLLOW, FILE_MODE);
      return new BunDiskFile(path, descriptor, fs.fstatSync(descriptor).size, this.trust);
    });
  }

  /** The absolute path of `path`, which leads through no symbolic link; the root itself may be one. */
  private resolve(path: string): string {
    const parts = path === "" ? [] : path.split("/");
    let full = this.root;
    for (const part of parts) {
      assert(part !== "" && part !== "." && part !== "..", `"${path}" stays inside the directory`);
      full = `${full}/${part}`;
      refuseLink(path, full);
    }
    return full;
  }
}

function refuseLink(path: string, full: string): void {
  const stat = calling("open", path, () => fs.lstatSync(full, { throwIfNoEntry: false }));
  if (stat?.isSymbolicLink()) {
    throw new DiskError("permission", path, `Cannot use "${path}": it is a symbolic link`);
  }
}

function syncDirectoryAt(full: string): void {
  const descriptor = fs.openSync(full, O_RDONLY);
  try {
    syncCalls.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}

/**
 * One open file: positioned reads and writes on a descriptor.
 *
 * Only one handle of a file may append at a time: the end of the file is kept here, which saves a call per append.
 * Durable bytes come from `writeSync` and `fdatasync` and nothing else; the writers of Bun do not sync.
 */
class BunDiskFile implements DiskFile {
  readonly path: string;
  private readonly descriptor: number;
  private readonly trust: DiskTrust;
  private endOffset: number;
  private isClosed = false;
  private readsAhead = true;
  /** A descriptor closed under a running sync could be another file's by the time the thread uses it. */
  private syncsRunning = 0;

  constructor(path: string, descriptor: number, size: number, trust: DiskTrust) {
    this.path = path;
    this.descriptor = descriptor;
    this.trust = trust;
    this.endOffset = size;
  }

  size(): number {
    return calling("measure", this.path, () => fs.fstatSync(this.open()).size);
  }

  read(target: Uint8Array, offset: number): number {
    const descriptor = this.open();
    return calling("read", this.path, () => {
      let done = 0;
      while (done < target.length) {
        const count = fs.readSync(descriptor, target, done, target.length - done, offset + done);
        if (count === 0) break;
        done += count;
      }
      return done;
    });
  }

  isCached(offset: number, length: number): boolean {
    if (pageCache === undefined) return true;
    // The query starts a read of the missing pages, which must not extend beyond the requested
    // range.
    if (this.readsAhead) pageCache.expectRandomReads(this.open());
    this.readsAhead = false;
    return pageCache.has(this.open(), offset, length);
  }

  prefetch(offset: number, length: number): void {
    pageCache?.prefetch(this.open(), offset, length);
  }

  append(bytes: Uint8Array): void {
    this.writeAt("append to", bytes, this.endOffset);
  }

  write(bytes: Uint8Array, offset: number): void {
    assert(offset <= this.endOffset, "a write leaves no hole");
    this.writeAt("write to", bytes, offset);
  }

  private writeAt(action: string, bytes: Uint8Array, start: number): void {
    const descriptor = this.open();
    try {
      changing(this.trust, action, this.path, () => {
        for (let done = 0; done < bytes.length;)
          done += fs.writeSync(descriptor, bytes, done, bytes.length - done, start + done);
      });
      this.endOffset = Math.max(this.endOffset, start + bytes.length);
    } catch (thrown) {
      // A prefix may be there: the next append must not write over it unless the caller has truncated.
      this.endOffset = this.size();
      throw thrown;
    }
  }

  truncate(size: number): void {
    changing(this.trust, "truncate", this.path, () => fs.ftruncateSync(this.open(), size));
    this.endOffset = size;
  }

  sync(): Promise<void> {
    const descriptor = this.open();
    this.trust.require();
    this.syncsRunning++;
    return new Promise((resolve, reject) => {
      syncCalls.fdatasync(descriptor, (failure) => {
        this.syncsRunning--;
        if (this.isClosed) this.closeWhenIdle();
        if (failure) reject(this.trust.lose(diskErrorOf("sync", this.path, failure)));
        else resolve();
      });
    });
  }

  syncNow(): void {
    syncing(this.trust, "sync", this.path, () => syncCalls.fdatasyncSync(this.open()));
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.closeWhenIdle();
  }

  private closeWhenIdle(): void {
    if (this.syncsRunning === 0) {
      calling("close", this.path, () => fs.closeSync(this.descriptor));
    }
  }

  /** The descriptor, of which the caller knows that it has not been closed. */
  private open(): number {
    assert(!this.isClosed, `the file "${this.path}" is open`);
    return this.descriptor;
  }
}
