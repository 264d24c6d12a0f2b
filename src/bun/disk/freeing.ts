/**
 * Frees the space of deleted files, one file at a time.
 *
 * The last `unlink` or `close` of an SSTable takes tens of milliseconds. The runtime's thread pool may have only two
 * threads, so the log's sync would wait behind the dozen tables of a compaction. No pause lies between two files, so a
 * full disk gets its space without delay. The store's files bound the queue.
 */
import * as fs from "node:fs";
import { OneByOne } from "../../base/concurrency/one-by-one.ts";

/** All disks of a process share the pool. */
const turns = new OneByOne();

export function unlinkInTurn(path: string): Promise<void> {
  return turns.run(() => fs.promises.unlink(path));
}

/** For a descriptor that was only read, whose failure to close loses nothing. */
export function closeInTurn(descriptor: number): void {
  void turns.run(() => new Promise((closed) => fs.close(descriptor, closed)));
}
