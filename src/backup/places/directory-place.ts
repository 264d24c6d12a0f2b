/**
 * A directory as a place for backups. Files are stored uncompressed, so that `hutch import`, `grep` and `sha256sum`
 * read them as they are. Only the owner may read them. A file that root creates gets the owner of its directory,
 * so that a backup by hand does not lock the service out.
 */

import {
  type FileHandle,
  constants,
  lchown,
  mkdir,
  open,
  opendir,
  readFile,
  rename,
  rm,
  stat,
} from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { isDesktopFile } from "../../base/machine/desktop-files.ts";
import { type ErrorCode, HutchError } from "../../base/errors.ts";
import { systemReason } from "../../base/machine/system-reason.ts";
import { syncCalls } from "../../bun/disk/durable-sync.ts";
import type { Extent, FileSink, Listed, Place } from "./place.ts";

const READ_BYTES = 256 * 1024;

/** Root must not follow a link that the directory's owner has placed. */
const REPLACE = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC | constants.O_NOFOLLOW;
const UNSUPPORTED: ReadonlySet<string> = new Set(["ENOTSUP", "ENOTTY", "EINVAL"]);
/** Network shares refuse the sync of a directory, or a change of owner, in these ways. */
const REFUSED_BY_SHARE: ReadonlySet<string> = new Set([
  ...UNSUPPORTED,
  "EOPNOTSUPP",
  "ENOSYS",
  "EBADF",
  "EACCES",
  "EPERM",
]);
const CODES: Readonly<Record<string, ErrorCode>> = {
  ENOSPC: "disk-full",
  EDQUOT: "disk-full",
  EACCES: "permission-denied",
  EPERM: "permission-denied",
  EROFS: "permission-denied",
  EEXIST: "usage",
  ENOTDIR: "usage",
};

export class DirectoryPlace implements Place {
  readonly shown: string;

  constructor(path: string) {
    this.shown = path;
  }

  child(name: string): Place {
    return new DirectoryPlace(join(this.shown, name));
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    const path = join(this.shown, name);
    const temporary = `${path}.tmp`;
    return trying("write", path, async () => {
      await makeDirectory(dirname(path));
      try {
        await using file = await open(temporary, REPLACE, 0o600);
        await inheritOwner(temporary);
        await file.writeFile(bytes);
        await syncFile(file, "fdatasync");
        await rename(temporary, path);
      } finally {
        await rm(temporary, { force: true });
      }
      await syncDirectory(dirname(path));
    });
  }

  read(name: string): Promise<Uint8Array | undefined> {
    const path = join(this.shown, name);
    return trying("read", path, () => readFile(path).catch(undefinedIfMissing));
  }

  create(name: string, kept?: Extent): Promise<FileSink> {
    const path = join(this.shown, name);
    return trying("write", path, async () => {
      await makeDirectory(dirname(path));
      // A new inode leaves the hard links of an earlier file as they are.
      if (kept === undefined) await rm(path, { force: true });
      const file = await open(path, "a", 0o600);
      if (kept === undefined) await inheritOwner(path);
      await file.truncate(kept?.bytes ?? 0);
      await syncDirectory(dirname(path));
      return new PlainSink(file, path, kept?.bytes ?? 0);
    });
  }

  async *stream(name: string): AsyncGenerator<Uint8Array> {
    const path = join(this.shown, name);
    await using file = await trying("read", path, () => open(path, "r").catch(undefinedIfMissing));
    if (file === undefined)
      throw new HutchError("no-such-snapshot", `Cannot read "${path}": the file is missing`);
    for (;;) {
      const buffer = Buffer.allocUnsafe(READ_BYTES);
      const { bytesRead } = await trying("read", path, () => file.read(buffer, 0, READ_BYTES));
      if (bytesRead === 0) return;
      yield buffer.subarray(0, bytesRead);
    }
  }

  async *list(): AsyncGenerator<Listed> {
    try {
      for await (const { name } of await opendir(this.shown)) {
        if (isDesktopFile(name)) continue;
        const stats = await stat(join(this.shown, name)).catch(undefinedIfMissing);
        if (stats === undefined) continue;
        yield stats.isDirectory()
          ? { name, isFolder: true, bytes: 0, modifiedMs: 0 }
          : { name, isFolder: false, bytes: stats.size, modifiedMs: stats.mtimeMs };
      }
    } catch (cause) {
      if (systemCodeOf(cause) !== "ENOENT") throw failure("list", this.shown, cause);
    }
  }

  remove(name: string): Promise<void> {
    const path = join(this.shown, name);
    return trying("remove", path, () => rm(path, { force: true }));
  }

  removeAll(): Promise<void> {
    return trying("remove", this.shown, () => rm(this.shown, { recursive: true, force: true }));
  }
}

class PlainSink implements FileSink {
  readonly #file: FileHandle;
  readonly #path: string;
  #bytes: number;

  constructor(file: FileHandle, path: string, bytes: number) {
    this.#file = file;
    this.#path = path;
    this.#bytes = bytes;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await trying("write", this.#path, () => this.#file.writeFile(bytes));
    this.#bytes += bytes.length;
  }

  sync(): Promise<Extent> {
    return trying("write", this.#path, async () => {
      await syncFile(this.#file, "fdatasync");
      // Writes to a file that was removed succeed, so the name is checked.
      const { size } = await stat(this.#path);
      if (size !== this.#bytes) throw new Error("another program has changed the file");
      return { bytes: size };
    });
  }

  async close(): Promise<void> {
    // `sync` has reported every error that concerns durable data.
    await Promise.allSettled([this.#file.close()]);
  }
}

/** Creates the directory and its missing parents durably. */
async function makeDirectory(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  const top = dirname(resolve(first));
  for (let made = resolve(path); made.length > top.length; made = dirname(made)) {
    await inheritOwner(made, top);
    await syncDirectory(dirname(made));
  }
}

async function inheritOwner(path: string, directory = dirname(path)): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = await stat(directory);
  if (uid !== 0) await lchown(path, uid, gid).catch(unlessRefusedByShare);
}

async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(path, "r");
  await syncFile(directory, "fsync").catch(unlessRefusedByShare);
}

function unlessRefusedByShare(thrown: unknown): void {
  if (!REFUSED_BY_SHARE.has(systemCodeOf(thrown))) throw thrown;
}

/** The handle's own syncs leave the data in the drive's cache on macOS, but a network share may have no other. */
async function syncFile(file: FileHandle, call: "fsync" | "fdatasync"): Promise<void> {
  try {
    await promisify(syncCalls[call]).call(syncCalls, file.fd);
  } catch (thrown) {
    if (!UNSUPPORTED.has((thrown as NodeJS.ErrnoException).code ?? "")) throw thrown;
    await file.sync();
  }
}

async function trying<Result>(
  verb: string,
  path: string,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work();
  } catch (cause) {
    throw failure(verb, path, cause);
  }
}

function failure(verb: string, path: string, cause: unknown): HutchError {
  const code = CODES[systemCodeOf(cause)] ?? "io-error";
  const message = `Cannot ${verb} "${path}": ${systemReason(cause)}`;
  return new HutchError(code, message, { cause, retry: "no", data: { place: path } });
}

function undefinedIfMissing(thrown: unknown): undefined {
  if (systemCodeOf(thrown) === "ENOENT") return undefined;
  throw thrown;
}

function systemCodeOf(thrown: unknown): string {
  return thrown instanceof Error && "code" in thrown ? String(thrown.code) : "";
}
