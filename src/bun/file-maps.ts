/**
 * Maps of whole files, which end when the runtime collects them as garbage.
 *
 * When the last reference to a deleted file goes, the kernel frees its pages before the call
 * returns: some 10 ms for an SSTable, while the garbage collector blocks the process. So a deleted
 * file keeps a descriptor until its map has ended, and that is closed off the loop.
 */
import * as fs from "node:fs";
import { attempt } from "../base/errors.ts";

interface MappedFile {
  /** Outlives the map; -1 while the file has its name. */
  descriptor: number;
}

/** For the life of the process: the disk that made a map may be gone before the map is. */
const ended = new FinalizationRegistry<MappedFile>(({ descriptor }) => {
  if (descriptor >= 0) fs.close(descriptor, () => undefined);
});

export class FileMaps {
  /** By path; an SSTable is mapped once, and its name never used again. */
  readonly #files = new Map<string, MappedFile>();

  map(path: string): Uint8Array {
    const bytes = Bun.mmap(path, { shared: false });
    const file: MappedFile = { descriptor: -1 };
    this.#files.set(path, file);
    ended.register(bytes, file);
    return bytes;
  }

  /** Before the file at `path` loses its name. */
  expectUnlink(path: string): void {
    const file = this.#files.get(path);
    if (file === undefined) return;
    this.#files.delete(path);
    // Without it the collector waits for the kernel, and nothing else is different.
    file.descriptor = attempt(Error, () => fs.openSync(path, fs.constants.O_RDONLY)) ?? -1;
  }
}
