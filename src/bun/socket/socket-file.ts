/**
 * The file of a Unix socket on which a node listens.
 *
 * - The file is never more accessible than was asked for: it is created for its owner alone, and opened up afterwards.
 * - The only file that is ever replaced is a socket that refuses connections, which a crash has left behind.
 * - The runtime removes the file as soon as its server stops accepting connections.
 */
import { chmodSync, lstatSync, rmSync, type Stats } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import { systemReason } from "../../base/machine/system-reason.ts";

/** The size of `sun_path`, without its terminating zero. */
const PATH_BYTES_MAX = process.platform === "linux" ? 107 : 103;
const OWNER_ONLY_UMASK = 0o177;

/**
 * Calls `listen`, which has to bind `path` before it returns, and gives the file its `mode`.
 *
 * @throws HutchError `port-in-use`, `permission-denied`, `bad-config`
 */
export async function bindSocketFile<Server>(
  path: string,
  mode: number,
  listen: () => Server,
): Promise<Server> {
  const bytes = Buffer.byteLength(path);
  if (bytes > PATH_BYTES_MAX)
    throw refusal(path, `the path has ${bytes} bytes, and the system allows ${PATH_BYTES_MAX}`);
  try {
    await removeIfStale(path);
    const server = withUmask(OWNER_ONLY_UMASK, listen);
    chmodSync(path, mode);
    return server;
  } catch (thrown) {
    throw thrown instanceof HutchError ? thrown : systemRefusal(path, thrown);
  }
}

async function removeIfStale(path: string): Promise<void> {
  const found = statsOf(path);
  if (found === undefined) return;
  if (!found.isSocket()) throw refusal(path, "a file that is not a socket has that name");
  if (await isListening(path)) return;
  // Another process may have replaced the stale file meanwhile. The bind then fails, as for any live socket.
  const now = statsOf(path);
  if (now?.ino === found.ino && now.ctimeMs === found.ctimeMs) rmSync(path, { force: true });
}

function statsOf(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}

/** Throws where the system does not tell, as for the socket of another user. */
async function isListening(path: string): Promise<boolean> {
  try {
    (await Bun.connect({ unix: path, socket: { data: () => undefined } })).end();
    return true;
  } catch (thrown) {
    if (codeOf(thrown) === "ECONNREFUSED") return false;
    throw thrown;
  }
}

function withUmask<Result>(mask: number, work: () => Result): Result {
  const before = process.umask(mask);
  try {
    return work();
  } finally {
    process.umask(before);
  }
}

function systemRefusal(path: string, cause: unknown): HutchError {
  const code = codeOf(cause);
  if (code === "EADDRINUSE" || code === "EAGAIN")
    return refusal(path, "another process is listening there", "port-in-use", cause);
  if (code === "EACCES" || code === "EPERM")
    return refusal(path, "this user may not write there", "permission-denied", cause);
  const reason = code === "ENOENT" ? "its directory does not exist" : systemReason(cause);
  return refusal(path, reason, "bad-config", cause);
}

function codeOf(thrown: unknown): unknown {
  return thrown instanceof Error && "code" in thrown ? thrown.code : undefined;
}

function refusal(
  path: string,
  reason: string,
  code: HutchError["code"] = "bad-config",
  cause?: unknown,
): HutchError {
  return new HutchError(code, `Cannot listen on socket "${path}": ${reason}`, { cause });
}
