/**
 * Maps of whole files, which end when the runtime collects them as garbage.
 *
 * When the last reference to a deleted file goes, the kernel frees its pages before the call
 * returns: some 10 ms for an SSTable, while the garbage collector blocks the process. So a deleted
 * file keeps a descriptor until its map has ended, and that is closed off the loop.
 *
 * Until then the file also keeps its disk space, and the next full collection may be many minutes
 * away. So one is forced when that space matters, beside the free space or beside the store.
 *
 * Deleted tables may hold 256 MiB or a quarter of the live tables, whichever is more, but at most 1/32 of the free disk
 * space.
 */
import * as fs from "node:fs";
import { attempt } from "../../base/errors.ts";
import { collectFully } from "../memory/full-collection.ts";
import { closeInTurn } from "./freeing.ts";

/** Deleted files may hold this share of the free space. */
const FREE_SHARE_MAX = 1 / 32;
/** They may also hold no more than this share of the other mapped files, unless that is too little to pause for. */
const STORE_SHARE_MAX = 1 / 4;
const NEGLIGIBLE_BYTES = 256 * 2 ** 20;
/** A reader may still have a view of a map. After so many forced collections, the runtime's own ones end it. */
const COLLECTIONS_MAX = 3;

interface MappedFile {
  readonly bytes: number;
  /** Set when the file loses its name. */
  heldIn: { bytes: number } | undefined;
  hasEnded: boolean;
  /** Outlives the map; -1 while the file has its name. */
  descriptor: number;
}

/** For the life of the process: the disk that made a map may be gone before the map is. */
const ended = new FinalizationRegistry<MappedFile>((file) => {
  file.hasEnded = true;
  if (file.heldIn !== undefined) file.heldIn.bytes -= file.bytes;
  if (file.descriptor >= 0) closeInTurn(file.descriptor);
});

export class FileMaps {
  /** By path; an SSTable is mapped once, and its name never used again. */
  readonly #files = new Map<string, MappedFile>();
  /** The size of the deleted files that are still mapped. */
  readonly #held = { bytes: 0 };
  /** The size of `#files`. */
  #namedBytes = 0;
  #freeBytes = Infinity;
  #collectionsLeft = 0;
  #isCollectionDue = false;

  map(path: string): Uint8Array {
    const bytes = Bun.mmap(path, { shared: false });
    const file: MappedFile = {
      bytes: bytes.length,
      heldIn: undefined,
      hasEnded: false,
      descriptor: -1,
    };
    this.#namedBytes += file.bytes - (this.#files.get(path)?.bytes ?? 0);
    this.#files.set(path, file);
    ended.register(bytes, file);
    return bytes;
  }

  /** Before the file at `path` loses its name. */
  expectUnlink(path: string): void {
    const file = this.#files.get(path);
    if (file === undefined) return;
    this.#files.delete(path);
    this.#namedBytes -= file.bytes;
    if (file.hasEnded) return;
    // Without it the collector waits for the kernel, and nothing else is different.
    file.descriptor = attempt(Error, () => fs.openSync(path, fs.constants.O_RDONLY)) ?? -1;
    file.heldIn = this.#held;
    this.#held.bytes += file.bytes;
    this.#collectionsLeft = COLLECTIONS_MAX;
    this.noteFree(this.#freeBytes);
  }

  /** Call it with each measurement of the free disk space. */
  noteFree(freeBytes: number): void {
    this.#freeBytes = freeBytes;
    if (this.#isCollectionDue || this.#collectionsLeft === 0) return;
    const besideStore = Math.max(NEGLIGIBLE_BYTES, this.#namedBytes * STORE_SHARE_MAX);
    if (this.#held.bytes <= Math.min(freeBytes * FREE_SHARE_MAX, besideStore)) return;
    this.#isCollectionDue = true;
    // The caller's stack may still refer to the map.
    setImmediate(() => {
      this.#isCollectionDue = false;
      this.#collectionsLeft--;
      collectFully();
    });
  }
}
