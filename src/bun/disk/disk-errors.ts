/** From an errno of the kernel to the kinds of `DiskError`. */
import { systemReason } from "../../base/machine/system-reason.ts";
import { DiskError, type DiskErrorKind, type DiskTrust } from "../../ports/disk.ts";

const KIND_OF_ERRNO: Readonly<Record<string, DiskErrorKind>> = {
  ENOENT: "not-found",
  EEXIST: "exists",
  ENOSPC: "no-space",
  EDQUOT: "no-space",
  EROFS: "read-only",
  EACCES: "permission",
  EPERM: "permission",
  ELOOP: "permission",
  EMFILE: "too-many-files",
  ENFILE: "too-many-files",
};

/** Converts an exception of `node:fs`; `action` is a verb: "open", "append to". */
export function diskErrorOf(action: string, path: string, thrown: unknown): DiskError {
  if (thrown instanceof DiskError) return thrown;
  const errno = errnoOf(thrown);
  const kind = KIND_OF_ERRNO[errno] ?? "io";
  const words = errno === "ELOOP" ? "it is a symbolic link" : systemReason(thrown);
  const reason = words.includes(errno) ? words : `${words} (${errno})`;
  return new DiskError(kind, path, `Cannot ${action} "${path}": ${reason}`, thrown);
}

/** Runs one file system call; its exceptions become a `DiskError`. */
export function calling<T>(action: string, path: string, call: () => T): T {
  try {
    return call();
  } catch (thrown) {
    throw diskErrorOf(action, path, thrown);
  }
}

/** As `calling`, for a call that changes something. */
export function changing<T>(trust: DiskTrust, action: string, path: string, call: () => T): T {
  trust.require();
  return calling(action, path, call);
}

/** As `calling`, for the sync itself. */
export function syncing(trust: DiskTrust, action: string, path: string, call: () => void): void {
  trust.require();
  try {
    call();
  } catch (thrown) {
    throw trust.lose(diskErrorOf(action, path, thrown));
  }
}

function errnoOf(thrown: unknown): string {
  const code = (thrown as { code?: unknown } | null)?.code;
  return typeof code === "string" ? code : String(thrown);
}
