/**
 * Files of one data directory. Paths are relative to it, with `/`; a disk never reaches outside.
 *
 * What survives a power loss: bytes of a file only after `sync` of that file; the file's *name*
 * (create, link, rename, unlink) only after `syncDirectory` of its directory. Both are needed.
 *
 * Everything but `DiskFile.sync`, `syncDirectorySoon` and `unlinkSoon` is synchronous: data is in the page cache or the
 * call is rare.
 */

export interface Disk {
  /** Lost with the first sync that fails; every call that would change something fails from then on. */
  readonly trust: DiskTrust;
  /** The memory that this process may use, page cache included; `undefined` where `DiskFile.isCached` cannot tell. */
  readonly cacheBytes: number | undefined;
  /** Creates `path` for reading and writing; `exists` when it is there already. */
  create(path: string): DiskFile;
  /** Opens an existing file; `not-found` when there is none. */
  open(path: string, mode: "read" | "read-write"): DiskFile;
  /**
   * A read-only map of a whole, immutable, non-empty file. The caller has checked the size; no code truncates
   * or rewrites a mapped file; unlink is fine. The map ends when the array is garbage.
   */
  map(path: string): Uint8Array;
  /**
   * A second name of the same file; `exists` when `target` is there already. What is read under one name is read under
   * the other, and the bytes stay until both are unlinked. Durable after `syncDirectory` of the target's directory.
   */
  link(source: string, target: string): void;
  /**
   * Atomic replace of `target`; durable after `syncDirectory`. A directory moves with all that is in it, to a name that
   * is not taken; its own entries have been synced before.
   */
  rename(source: string, target: string): void;
  unlink(path: string): void;
  /** The same off the loop: for a large file it waits for the journal of the file system. */
  unlinkSoon(path: string): Promise<void>;
  /** Names (not paths) of the entries of `directory` ("" is the root), sorted bytewise. */
  list(directory: string): string[];
  /** Makes `directory` and its parents; no error when it is there. */
  makeDirectory(directory: string): void;
  /** Removes an empty directory; durable after `syncDirectory` of its parent. */
  removeDirectory(directory: string): void;
  /** Size in bytes, or -1 when there is no such file. */
  sizeOf(path: string): number;
  /** Names the file itself, not its path, for its whole life. A later file may get the name of a removed one. */
  fileIdentity(path: string): string;
  /** When the file was created, in Unix milliseconds; `undefined` if that is unknown. It may touch the file. */
  fileBirthMs(path: string): number | undefined;
  /** Makes creations, links, renames and unlinks in `directory` durable. */
  syncDirectory(directory: string): void;
  /** The same off the loop; covers what was done before the call. */
  syncDirectorySoon(directory: string): Promise<void>;
  /** Free and total bytes of the file system that holds the directory. */
  space(): { readonly freeBytes: number; readonly totalBytes: number };
  /**
   * Takes the exclusive, process-wide lock `path`; `locked` if another process has it. `note` is written into the file
   * for people.
   */
  lock(path: string, note: string): DiskLock;
}

/** An open file. Offsets and lengths are bytes. */
export interface DiskFile {
  readonly path: string;
  size(): number;
  /** Fills `target` from `offset`; returns how many bytes were there (less than asked only at the end of the file). */
  read(target: Uint8Array, offset: number): number;
  /**
   * Whether these bytes can be read, from the file or a map of it, without waiting for the device. True where the
   * system cannot tell, and behind the end of the file. Once it is asked, this handle no longer reads ahead.
   */
  isCached(offset: number, length: number): boolean;
  /** Starts reading these bytes into the page cache, and returns. Only a hint: it never fails. */
  prefetch(offset: number, length: number): void;
  /**
   * Writes all of `bytes` at the end of the file. On `no-space` or `io` a prefix of them may have been written:
   * the caller truncates back or gives the file up.
   */
  append(bytes: Uint8Array): void;
  /**
   * As `append`, but at `offset`, which is not behind the end of the file. Bytes that are there are overwritten; until
   * the next sync, a power loss may leave each of their sectors old or new.
   */
  write(bytes: Uint8Array, offset: number): void;
  truncate(size: number): void;
  /** fdatasync off the loop. After a rejection the file's unsynced bytes are unknown, and the disk is given up. */
  sync(): Promise<void>;
  /** fdatasync on this thread, for start-up and workers. */
  syncNow(): void;
  /** Closes; never syncs. */
  close(): void;
}

export interface DiskLock {
  release(): void;
}

/**
 * `io` is everything that has no name of its own (EIO, EFBIG, ...). A sync that fails is `sync-failed`, whatever the
 * reason: what `no-space` says of a write, that nothing is there of it and that it may be tried again, is not true of a
 * sync.
 */
export type DiskErrorKind =
  | "not-found"
  | "exists"
  | "no-space"
  | "read-only"
  | "permission"
  | "too-many-files"
  | "locked"
  | "sync-failed"
  | "io";

/** What a file system call can fail with. */
export class DiskError extends Error {
  override readonly name = "DiskError";
  readonly kind: DiskErrorKind;
  readonly path: string;

  constructor(kind: DiskErrorKind, path: string, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.kind = kind;
    this.path = path;
  }
}

/** Another process has the lock `path`. */
export class LockedError extends DiskError {
  /** For people: `node n1, pid 2761`; empty where the file does not say. */
  readonly holder: string;

  constructor(path: string, holder: string) {
    super(
      "locked",
      path,
      `Cannot lock "${path}": another process has it${holder && `, ${holder}`}`,
    );
    this.holder = holder;
  }
}

/**
 * Whether what a disk says can still be believed: until the first sync that fails, or until its files are others than
 * this process has written (`storage/alive-mark.ts`).
 *
 * That sync may have done all of its work, or some, or none, whatever its error says. "No space" is no milder than an
 * I/O error: some file systems look for room only then. The kernel tells of it once, so the next sync may succeed
 * without what this one has lost. Therefore every call that would change something fails from then on, for the life of
 * the process: nothing is removed, renamed or acknowledged on the strength of what may not be there. The listener
 * ends the process; the next one begins with what it can read.
 */
export class DiskTrust {
  private failure: DiskError | undefined;
  private readonly listeners: ((failure: DiskError) => void)[] = [];

  /** Comes before every change. Throws the failed sync, if there was one. */
  require(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  /** A sync has failed with `error`, or it says what else is wrong. Returns what its caller throws. */
  lose(error: DiskError): DiskError {
    if (this.failure !== undefined) return this.failure;
    this.failure = new DiskError("sync-failed", error.path, error.message, error);
    for (const listener of this.listeners) listener(this.failure);
    return this.failure;
  }

  /** A listener that comes too late hears of it at once. */
  onLost(listener: (failure: DiskError) => void): void {
    if (this.failure === undefined) this.listeners.push(listener);
    else listener(this.failure);
  }
}
