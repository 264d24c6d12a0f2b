/** The disk space that only snapshots keep: their hard links to files that the store has dropped. */
import type { Disk } from "../ports/disk.ts";
import { type ManifestState, dataFilesOf } from "./levels/manifest-edit.ts";
import { snapshotNames, snapshotPath } from "./snapshot-files.ts";

export class SnapshotSpace {
  readonly #disk: Disk;
  /** The files of all snapshots. Those of the same name are one file, apart from the few bytes of each manifest. */
  #sizes: Map<string, number> | undefined;
  /** The snapshots that `#sizes` was read from. An operator may remove one by hand. */
  #names = "";
  #last: { readonly state: ManifestState; readonly bytes: number } | undefined;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Call this when a snapshot was taken or removed. Only then are the directories read again. */
  forget(): void {
    this.#sizes = this.#last = undefined;
  }

  /** The sizes of the files of all snapshots, by name. */
  get files(): ReadonlyMap<string, number> {
    const names = snapshotNames(this.#disk).join();
    if (names !== this.#names) this.forget();
    this.#names = names;
    return (this.#sizes ??= this.#read());
  }

  bytesBeside(state: ManifestState): number {
    const sizes = this.#sizes ?? this.files;
    if (sizes.size === 0) return 0;
    if (this.#last?.state !== state) {
      const live = new Set(dataFilesOf(state));
      const bytes = sizes
        .entries()
        .reduce((sum, [name, size]) => sum + (live.has(name) ? 0 : size), 0);
      this.#last = { state, bytes };
    }
    return this.#last.bytes;
  }

  #read(): Map<string, number> {
    const sizes = new Map<string, number>();
    for (const directory of snapshotNames(this.#disk).map(snapshotPath))
      for (const name of this.#disk.list(directory))
        if (!sizes.has(name))
          sizes.set(name, Math.max(0, this.#disk.sizeOf(`${directory}/${name}`)));
    return sizes;
  }
}
