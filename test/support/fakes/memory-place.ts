/** A place for backups in memory. Its operations settle by microtasks, so it also works in virtual time. */
import { EMPTY_BYTES, concatBytes } from "../../../src/base/bytes.ts";
import { HutchError } from "../../../src/base/errors.ts";
import type { FileSink, Listed, Place } from "../../../src/backup/places/place.ts";

export class MemoryFiles extends Map<string, Uint8Array> {
  /** Counts down with each operation. From 0 on all of them fail, as after the death of the command. */
  operationsLeft = Infinity;
  openCount = 0;
  openCountMax = 0;

  step(): void {
    if (this.operationsLeft-- <= 0) throw new HutchError("io-error", "the place has failed");
  }
}

export class MemoryPlace implements Place {
  readonly files: MemoryFiles;
  readonly shown: string;

  constructor(files = new MemoryFiles(), shown = "") {
    this.files = files;
    this.shown = shown;
  }

  child(name: string): Place {
    return new MemoryPlace(this.files, `${this.shown}/${name}`);
  }

  /** It may fail before or after its effect. */
  async write(name: string, bytes: Uint8Array): Promise<void> {
    this.files.step();
    this.files.set(`${this.shown}/${name}`, bytes);
    this.files.step();
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    this.files.step();
    return this.files.get(`${this.shown}/${name}`);
  }

  async create(name: string): Promise<FileSink> {
    const pieces: Uint8Array[] = [];
    await this.write(name, EMPTY_BYTES);
    return {
      write: async (bytes) => {
        this.files.step();
        pieces.push(bytes.slice());
      },
      sync: async () => {
        const bytes = concatBytes(...pieces);
        await this.write(name, bytes);
        return { bytes: bytes.length };
      },
      close: async () => {},
    };
  }

  /** The chunks grow from one byte, so they end at all kinds of places in a line. */
  async *stream(name: string): AsyncGenerator<Uint8Array> {
    const { files } = this;
    const bytes = await this.read(name);
    if (bytes === undefined) throw new HutchError("no-such-snapshot", `${name} is missing`);
    files.openCountMax = Math.max(files.openCountMax, ++files.openCount);
    try {
      for (let at = 0; at < bytes.length; at = 3 * at + 1) yield bytes.subarray(at, 3 * at + 1);
    } finally {
      files.openCount--;
    }
  }

  async *list(): AsyncGenerator<Listed> {
    for (const name of new Set(this.#paths().map((path) => path.split("/")[0]!))) {
      const file = this.files.get(`${this.shown}/${name}`);
      yield { name, isFolder: file === undefined, bytes: file?.length ?? 0, modifiedMs: 0 };
    }
  }

  async remove(name: string): Promise<void> {
    this.files.step();
    this.files.delete(`${this.shown}/${name}`);
  }

  async removeAll(): Promise<void> {
    for (const path of this.#paths()) await this.remove(path);
  }

  #paths(): string[] {
    this.files.step();
    const prefix = `${this.shown}/`;
    return [...this.files.keys()]
      .filter((path) => path.startsWith(prefix))
      .map((path) => path.slice(prefix.length));
  }
}
