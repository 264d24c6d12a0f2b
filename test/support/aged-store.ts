/** One store in simulated time, with the model of its contents, for the tests of its upkeep. */
import { expect } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { SimWorld } from "../../src/simulated-world/world.ts";
import { filesOf } from "../../src/storage/file-names.ts";
import { createStorageJobs, keepEverything, type Retention } from "../../src/storage/jobs.ts";
import { type StoreOptions, WriteBatch } from "../../src/storage/store.ts";
import { type OpenStore, openStore, SMALL_OPTIONS } from "../harness/parts/open-store.ts";

export const AGED_OPTIONS: StoreOptions = {
  ...SMALL_OPTIONS,
  memtableBytes: 65_536,
  walSegmentBytes: 131_072,
  blockBytes: 1024,
  tableBytes: 32_768,
  levelBaseBytes: 131_072,
  blobValueBytes: 2000,
  memtableAgeMs: 1e9,
};
const LIMIT_MS = 3_600_000;

export class AgedStore {
  readonly world: SimWorld;
  readonly machine;
  readonly model = new Map<string, Uint8Array>();
  readonly #options: StoreOptions;
  readonly #retention: Retention;
  readonly #prng: Prng;
  opened!: OpenStore;

  constructor(seed: string, changes: Partial<StoreOptions> = {}, retention = keepEverything) {
    this.world = new SimWorld(seed, { jobs: createStorageJobs(zstdCompression, retention) });
    this.machine = this.world.node("a");
    this.#options = { ...AGED_OPTIONS, ...changes };
    this.#retention = retention;
    this.#prng = new Prng(seed);
    this.#open();
  }

  get store() {
    return this.opened.store;
  }

  get disk() {
    return this.machine.disk;
  }

  /** Of tables and blobs. */
  get diskBytes(): number {
    const files = [...filesOf(this.disk, "table"), ...filesOf(this.disk, "blob")];
    return files.reduce((sum, { name }) => sum + this.disk.sizeOf(name), 0);
  }

  /** The size of a new store with the same contents, which never had a dead byte. */
  get liveBytes(): number {
    const fresh = new AgedStore("fresh", { ...this.#options, diskReserveBytes: 1 });
    for (const [key, value] of this.model) fresh.write(key, value);
    fresh.wait(fresh.store.compact());
    fresh.world.run(100);
    return fresh.diskBytes;
  }

  wait<Result>(work: Promise<Result>): Result {
    return this.world.runUntil(work, LIMIT_MS);
  }

  /** Writes incompressible values to those of the first `count` keys of `prefix` that `isChosen`. 0 bytes delete them. */
  put(prefix: string, count: number, bytes: number, isChosen = (_: number) => true): void {
    for (let index = 0; index < count; index++)
      if (isChosen(index))
        this.write(`${index % 16}/${prefix}${index}`, bytes ? this.#prng.bytes(bytes) : undefined);
  }

  /** Throws if the store refuses it. */
  write(key: string, value: Uint8Array | undefined): void {
    for (let turn = this.store.admit(); turn !== undefined; turn = this.store.admit())
      this.wait(turn);
    const batch = new WriteBatch();
    this.wait(this.store.apply(value ? batch.put(utf8(key), value) : batch.delete(utf8(key))));
    if (value === undefined) this.model.delete(key);
    else this.model.set(key, value);
  }

  takeSnapshot(name: string): void {
    this.wait(this.store.diskSnapshots.take(name, this.opened.directory.identityOfSnapshot()));
  }

  restart(changes: Partial<StoreOptions> = {}, whileClosed?: () => void): void {
    Object.assign(this.#options, changes);
    this.machine.crash();
    this.machine.restart();
    whileClosed?.();
    this.#open();
  }

  expectContents(): void {
    const wrong = this.model
      .entries()
      .filter(([key, value]) => !Bun.deepEquals(this.store.get(utf8(key))?.value.slice(), value));
    expect(wrong.map(([key]) => key).toArray()).toEqual([]);
  }

  #open(): void {
    const { disk, clock, random, workers } = this.machine;
    const world = { disk, clock, random, workers, retention: this.#retention };
    this.opened = this.wait(openStore(world, this.#options));
  }
}
