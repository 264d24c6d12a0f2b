/**
 * The calls that make a file durable on this operating system.
 *
 * On macOS, `fsync` leaves the bytes in the volatile cache of the drive, and only `fcntl(F_FULLFSYNC)` flushes it. The
 * runtime does not offer that call, so it goes through the C library. A file system that lacks it fails the sync: there
 * is no fallback to a weaker call, because the node would then acknowledge writes that a power loss can take.
 */
import { dlopen, read } from "bun:ffi";
import * as fs from "node:fs";
import { getSystemErrorName } from "node:util";
import { Worker } from "node:worker_threads";

type Done = (failure: Error | null) => void;

/** As in `node:fs`. */
export interface SyncCalls {
  fsync(descriptor: number, done: Done): void;
  fdatasync(descriptor: number, done: Done): void;
  fsyncSync(descriptor: number): void;
  fdatasyncSync(descriptor: number): void;
}

export function syncCallsOf(platform: string, library = "libSystem.B.dylib"): SyncCalls {
  return platform === "darwin" ? new FullSync(library) : fs;
}

/** Returns 0 or an errno. */
type Flush = (descriptor: number) => number;

/** The source of this function also runs in the thread, so it uses nothing but its parameters. */
function loadFlush(open: typeof dlopen, memory: typeof read, library: string): Flush {
  const F_FULLFSYNC = 51;
  const EINTR = 4;
  const ATTEMPTS_MAX = 16;
  // `fcntl` is variadic, but this command takes no third argument.
  const { symbols } = open(library, {
    fcntl: { args: ["i32", "i32"], returns: "i32" },
    __error: { args: [], returns: "ptr" },
  });
  const errno = symbols["__error"]()!; // never null
  return (descriptor) => {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (symbols.fcntl(descriptor, F_FULLFSYNC) !== -1) return 0;
      if (memory.i32(errno) !== EINTR) return memory.i32(errno);
    }
    return EINTR;
  };
}

const THREAD_SOURCE = `
  const { dlopen, read } = require("bun:ffi");
  const { parentPort, workerData } = require("node:worker_threads");
  const flush = (${loadFlush.toString()})(dlopen, read, workerData);
  parentPort.on("message", (descriptor) => parentPort.postMessage(flush(descriptor)));`;

/** A flush takes milliseconds, so the asynchronous calls run in order on one thread, which starts with the first. */
class FullSync implements SyncCalls {
  readonly #library: string;
  /** Oldest first. Each caller waits for its sync, so the open files bound the length. */
  readonly #waiting: Done[] = [];
  #flush: Flush | undefined;
  #thread: Worker | undefined;

  constructor(library: string) {
    this.#library = library;
  }

  fsync(descriptor: number, done: Done): void {
    this.#thread ??= this.#startThread();
    this.#thread.ref();
    this.#waiting.push(done);
    this.#thread.postMessage(descriptor, []);
  }

  fdatasync(descriptor: number, done: Done): void {
    this.fsync(descriptor, done);
  }

  fsyncSync(descriptor: number): void {
    this.#flush ??= loadFlush(dlopen, read, this.#library);
    const errno = this.#flush(descriptor);
    if (errno !== 0) throw failureOf(errno);
  }

  fdatasyncSync(descriptor: number): void {
    this.fsyncSync(descriptor);
  }

  #startThread(): Worker {
    const thread = new Worker(THREAD_SOURCE, { eval: true, workerData: this.#library });
    thread.on("message", (errno: number) => {
      const done = this.#waiting.shift()!; // one message for each request
      if (this.#waiting.length === 0) thread.unref();
      done(errno === 0 ? null : failureOf(errno));
    });
    thread.on("error", (failure: Error) => {
      this.#thread = undefined;
      for (const done of this.#waiting.splice(0)) done(failure);
    });
    return thread;
  }
}

function failureOf(errno: number): Error {
  const code = getSystemErrorName(-errno);
  const message = `F_FULLFSYNC failed with ${code}; use a working local file system, such as APFS`;
  return Object.assign(new Error(message), { code });
}

export const syncCalls: SyncCalls = syncCallsOf(process.platform);
