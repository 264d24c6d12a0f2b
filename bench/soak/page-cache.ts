/** A contestant begins with its files in the page cache, as far as they fit. */
import { dlopen } from "bun:ffi";
import { closeSync, fstatSync, openSync } from "node:fs";
import { open } from "node:fs/promises";
import { attempt } from "../../src/base/errors.ts";
import { MIB } from "../depth/limits.ts";
import { filesIn } from "../depth/server-process.ts";

/** Reads every file, and syncs it so that its write-back does not fall into the run. No server may be running on it. */
export async function warmPageCache(directories: readonly string[]): Promise<void> {
  const buffer = Buffer.alloc(4 * MIB);
  for (const path of directories.flatMap(filesIn)) {
    await using file = await open(path);
    await file.sync();
    while ((await file.read(buffer, 0, buffer.length)).bytesRead > 0);
  }
}

const PROT_READ = 1;
const MAP_SHARED = 1;
const MAP_FAILED = -1n;
/** The tables of hutch and of RocksDB, and the database of etcd. */
const DATA_FILE = /\.sst$|\/db$/;

/**
 * Keeps the data files that exist now in the page cache, because some kernels page out idle files although memory is
 * free. The runtime does not know of these maps, so they do not change when it collects the load generator's garbage.
 */
export class LockedFiles {
  readonly #calls = dlopen("libc.so.6", {
    mmap: { args: ["i64", "u64", "i32", "i32", "i32", "i64"], returns: "i64" },
    mlock: { args: ["i64", "u64"], returns: "i32" },
    munmap: { args: ["i64", "u64"], returns: "i32" },
  }).symbols;
  readonly #maps: { address: bigint; bytes: number }[] = [];

  constructor(directories: readonly string[]) {
    const paths = directories.flatMap(filesIn).filter((path) => DATA_FILE.test(path));
    if (!paths.every((path) => this.#lock(path)))
      console.log("The data files cannot be locked (ulimit -l), so the kernel may page them out.");
  }

  [Symbol.dispose](): void {
    for (const { address, bytes } of this.#maps.splice(0)) this.#calls.munmap(address, bytes);
  }

  /** A file that its server has just removed needs no lock. */
  #lock(path: string): boolean {
    const descriptor = attempt(Error, () => openSync(path, "r"));
    if (descriptor === undefined) return true;
    const bytes = fstatSync(descriptor).size;
    const address = this.#calls.mmap(0, bytes, PROT_READ, MAP_SHARED, descriptor, 0);
    closeSync(descriptor);
    if (address === MAP_FAILED) return bytes === 0;
    this.#maps.push({ address, bytes });
    return this.#calls.mlock(address, bytes) === 0;
  }
}
