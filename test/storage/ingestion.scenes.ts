/**
 * One store that ingests tables, and reads and drops ranges, while the same keys are written, deleted, flushed and
 * compacted, with disk snapshots, a disk that fills up, kills and power losses.
 * A model knows for each key which values it may have.
 */
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { HutchError, messageOf } from "../../src/base/errors.ts";
import { Prng } from "../../src/base/prng.ts";
import { SimCrash } from "../../src/simulated-world/crash.ts";
import { type SimNode, SimWorld } from "../../src/simulated-world/world.ts";
import {
  type PendingTable,
  type Store,
  type StoreOptions,
  WriteBatch,
} from "../../src/storage/store.ts";
import { type OpenStore, openStore, SMALL_OPTIONS } from "../harness/parts/open-store.ts";
import { RANGE_JOBS, boundsOf, pieceOf } from "../support/range-jobs.ts";
import { copyOfSnapshot } from "../support/snapshot-copy.ts";
import type { Scenes } from "../planted/scenes.ts";

const LIVES = 5;
const LIFE_MS_MAX = 200;
const LIMIT_MS = 60_000;
/** Of one range; each table has a range of its own. */
const KEYS = 24;
const ABSENT = "";

/** What is wrong, "" for nothing. */
export function runIngestion(seed: number): string {
  return new IngestRun(seed).run();
}

export class IngestRun {
  /** What the run has met. */
  readonly counts = { tables: 0, superseded: 0, refused: 0, failed: 0, snapshots: 0 };
  readonly #prng: Prng;
  readonly #world: SimWorld;
  readonly #machine: SimNode;
  readonly #options: StoreOptions;
  /** By key, oldest first: the last value that is known to be durable, and those that were written after it. */
  readonly #values = new Map<string, { readonly text: string }[]>();
  /** Keys that were written since a pending table took them. */
  readonly #written = new Set<string>();
  readonly #snapshots: string[] = [];
  /** The ranges that are being dropped, to which nothing is written. */
  #dropping: number[] = [];
  #wrong = "";
  #ranges = 0;
  #serial = 0;
  /** Up to this sequence a reader was told that nothing more will appear. */
  #complete = 0;

  constructor(seed: number) {
    const prng = new Prng(`ingest/${seed}`);
    this.#prng = prng;
    this.#world = new SimWorld(`ingest/${seed}`, { jobs: RANGE_JOBS });
    this.#machine = this.#world.node("a");
    this.#options = {
      ...SMALL_OPTIONS,
      fsync: prng.pick(["group", "always", "os"] as const),
      memtableBytes: prng.pick([1024, 4096]),
      level0Trigger: prng.pick([1, 2, 4]),
      levelBaseBytes: 4096,
      tableBytes: 2048,
      blobValueBytes: prng.pick([Infinity, 40]),
    };
  }

  run(): string {
    for (let life = 0; life < LIVES && this.#wrong === ""; life++) this.#live();
    for (const name of this.#snapshots) this.#openSnapshot(name);
    return this.#wrong;
  }

  #live(): void {
    const machine = this.#machine;
    machine.disk.faults.quotaBytes = 2 ** 40;
    machine.disk.faults.syncDelayMs = { min: 0, max: this.#prng.pick([1, 6]) };
    const opened = this.#open(machine);
    const { store } = opened;
    for (const [key, text] of this.#check(store)) this.#values.set(key, [{ text }]);
    this.#complete = 0;
    this.#repeat(3, () => this.#write(store));
    this.#repeat(2, () => this.#ingest(store));
    this.#repeat(2, () => this.#ingest(store));
    this.#dropping = [];
    this.#repeat(20, () => this.#readRange(store));
    this.#repeat(80, () => this.#drop(store));
    this.#repeat(2, () => this.#follow(store));
    this.#repeat(40, async () => void this.#check(store));
    this.#repeat(150, () => this.#snapshot(opened));
    if (this.#prng.chance(0.4)) this.#repeat(60, () => this.#fillDisk());
    this.#world.run(this.#prng.between(1, LIFE_MS_MAX));
    if (this.#prng.chance(0.5)) machine.crash();
    else machine.powerLoss();
    machine.restart();
  }

  #open(machine: SimNode): OpenStore {
    const { disk, clock, random } = machine;
    // A slow flush lets a table be installed while a snapshot waits for its own.
    const flushMs = this.#prng.pick([0, 30]);
    const workers = {
      prepare: () => machine.workers.prepare(),
      run: async (kind, job) => {
        if (kind === "flush" && flushMs > 0) await clock.sleep(flushMs);
        return machine.workers.run(kind, job);
      },
    };
    return this.#world.runUntil(
      openStore({ disk, clock, random, workers }, this.#options),
      LIMIT_MS,
    );
  }

  /** For as long as the process lives, with pauses of up to `pauseMs`. */
  #repeat(pauseMs: number, work: () => Promise<void>): void {
    const { clock } = this.#machine;
    const again = (): void => void clock.after(this.#prng.float() * pauseMs, once);
    const once = (): void =>
      void work().then(again, (thrown: unknown) => {
        if (thrown instanceof SimCrash) return;
        if (thrown instanceof HutchError && ["disk-full", "overloaded"].includes(thrown.code))
          again();
        else this.#complain(`it threw: ${messageOf(thrown)}`);
      });
    again();
  }

  #complain(wrong: string): void {
    this.#wrong ||= wrong;
  }

  #newText(): string {
    return `${this.#serial++}`.padEnd(this.#prng.between(5, 50), ".");
  }

  /** Returns what to call when the value is durable. In mode `os` a power loss may take it even then. */
  #propose(key: string, text: string): () => void {
    const value = { text };
    const values = this.#values.getOrInsert(key, [{ text: ABSENT }]);
    values.push(value);
    return () => {
      if (this.#options.fsync !== "os") values.splice(0, Math.max(0, values.indexOf(value)));
    };
  }

  /** Mostly into the ranges that are being ingested, or will be next. */
  async #write(store: Store): Promise<void> {
    const prng = this.#prng;
    await store.admit();
    const range = Math.max(0, this.#ranges + prng.between(-4, 2));
    const key = keyOf(prng.chance(0.8) ? range : prng.below(range + 1), prng.below(KEYS));
    if (this.#dropping.includes(rangeOf(key))) return;
    const text = prng.chance(0.3) ? ABSENT : this.#newText();
    const batch = new WriteBatch();
    if (text === ABSENT) batch.delete(utf8(key));
    else batch.put(utf8(key), utf8(text));
    const durable = store.apply(batch);
    this.#written.add(key);
    // Writers do not wait for each other. A write that the disk refuses stays among the possible values.
    durable.then(this.#propose(key, text), () => undefined);
  }

  async #ingest(store: Store): Promise<void> {
    await store.admit();
    const range = this.#ranges++;
    const table = store.ingestion.begin(boundsOfRange(range))!;
    const loaded = new Map<string, string>();
    try {
      for (let i = 0; i < KEYS; i++) {
        const [key, text] = [keyOf(range, i), this.#newText()];
        if (table.load(pieceOf(key, text), 1)) loaded.set(key, text);
        if (i % 8 === 0) await this.#machine.clock.sleep(this.#prng.float() * 3);
      }
      const present = [...loaded.keys()].filter((key) => store.get(utf8(key)) !== undefined);
      for (const key of loaded.keys()) this.#written.delete(key);
      const keys = await table.fill<null, string[]>("fill", table.bounds, null);
      const taken = new Map(keys.map((key) => [key, loaded.get(key)!]));
      for (const key of present)
        if (taken.has(key)) this.#complain(`${key} was taken, and had a value`);
      const leftOut = [...table.leftOut()].filter(
        ({ key, value }) => loaded.get(utf8Text(key)!) === utf8Text(value),
      );
      if (leftOut.length + taken.size !== loaded.size)
        this.#complain(`entries of range ${range} have vanished`);
      this.counts.refused += leftOut.length;
      this.counts.failed++;
      await this.#install(store, table, taken);
      this.counts.failed--;
    } finally {
      table.close();
    }
  }

  #install(store: Store, table: PendingTable, taken: ReadonlyMap<string, string>): Promise<void> {
    let durables: (() => void)[] = [];
    let sequence = 0;
    return table.install({
      reserve: () => {
        const durable = store.apply(new WriteBatch().put(utf8("note"), utf8("table")));
        sequence = store.lastSequence;
        const kept = [...taken].filter(([key]) => !this.#written.has(key));
        durables = kept.map(([key, text]) => this.#propose(key, text));
        return durable;
      },
      installed: () => {
        for (const durable of durables) durable();
        if (sequence <= this.#complete)
          this.#complain(`${sequence} was complete without its table`);
        const superseded = new Set([...table.superseded()].map(({ key }) => utf8Text(key)));
        for (const [key, text] of taken) {
          if (superseded.has(key) !== this.#written.has(key))
            this.#complain(`${key} is reported wrongly as superseded or stored`);
          if (!superseded.has(key) && textIn(store, key) !== text)
            this.#complain(`${key} was ingested and is hidden`);
        }
        this.counts.tables++;
        this.counts.superseded += superseded.size;
      },
    });
  }

  /** A worker has to see what a scan sees at the same moment. */
  async #readRange(store: Store): Promise<void> {
    const lower = keyOf(this.#prng.below(this.#ranges + 1), this.#prng.below(KEYS));
    const scanned = [...this.#scan(store)];
    const { visible, upper } = await store.ranges.read("list", boundsOf(lower, "9"), null);
    const wanted = scanned.filter(([key]) => key >= lower && key < upper);
    if (upper <= lower || !Bun.deepEquals(visible, wanted))
      this.#complain(`a worker reads other entries from ${lower} to ${upper} than a scan`);
  }

  /** Meanwhile, and after a crash, each key has its value or none. */
  async #drop(store: Store): Promise<void> {
    const ranges = Array.from({ length: this.#ranges }, (_, range) => range).filter(
      (range) => this.#prng.chance(0.3) && !store.ingestion.isPending(utf8(keyOf(range, 0))),
    );
    const keys = [...this.#values.keys()].filter((key) => ranges.includes(rangeOf(key)));
    const durables = keys.map((key) => this.#propose(key, ABSENT));
    this.#dropping = ranges;
    const isWanted = () => (this.#check(store), true);
    const isDropped = await store.ranges
      .drop(ranges.map(boundsOfRange), isWanted)
      .finally(() => (this.#dropping = []));
    if (!isDropped) return;
    for (const durable of durables) durable();
    for (const key of keys)
      if (textIn(store, key) !== ABSENT) this.#complain(`${key} has survived its drop`);
  }

  async #follow(store: Store): Promise<void> {
    const sequence = store.lastSequence;
    await store.whenComplete(sequence);
    this.#complete = sequence;
  }

  async #snapshot({ store, directory }: OpenStore): Promise<void> {
    if (this.#snapshots.length >= 4) return;
    const name = `s${this.#serial++}`;
    await store.diskSnapshots.take(name, directory.identityOfSnapshot());
    this.#snapshots.push(name);
  }

  async #fillDisk(): Promise<void> {
    const { disk, clock } = this.#machine;
    disk.faults.quotaBytes -= disk.freeBytes() - this.#prng.between(100, 1500);
    await clock.sleep(this.#prng.between(1, 20));
    disk.faults.quotaBytes = 2 ** 40;
  }

  /** Returns the value of each key. */
  #check(store: Store): ReadonlyMap<string, string> {
    const scanned = this.#scan(store);
    const found = new Map<string, string>();
    for (const [key, values] of this.#values) {
      const text = textIn(store, key);
      if (text !== (scanned.get(key) ?? ABSENT)) this.#complain(`get and scan differ for ${key}`);
      if (!values.some((value) => value.text === text))
        this.#complain(`${key} is "${text}", want one of ${JSON.stringify(values)}`);
      found.set(key, text);
    }
    for (const key of scanned.keys())
      if (key !== "note" && !found.has(key)) this.#complain(`${key} was never stored`);
    return found;
  }

  #scan(store: Store): ReadonlyMap<string, string> {
    using snapshot = store.snapshot();
    const scanned = new Map<string, string>();
    const entry = snapshot.iterator();
    for (entry.seekToFirst(); entry.isValid; entry.next()) {
      const key = utf8Text(entry.keyBytes.slice(entry.keyStart, entry.keyEnd))!;
      scanned.set(key, utf8Text(entry.valueBytes.slice(entry.valueStart, entry.valueEnd))!);
      if (entry.sequence > store.lastSequence)
        this.#complain(`${key} has a sequence that a later write will get`);
    }
    return scanned;
  }

  #openSnapshot(name: string): void {
    const other = this.#world.node(name);
    other.powerLoss();
    other.replaceDisk(copyOfSnapshot(this.#machine.disk.image, name));
    other.restart();
    try {
      this.#scan(this.#open(other).store);
      this.counts.snapshots++;
    } catch (thrown) {
      this.#complain(`snapshot ${name} does not open: ${messageOf(thrown)}`);
    }
  }
}

const keyOf = (range: number, index: number): string =>
  `${`${range}`.padStart(4, "0")}/${`${index}`.padStart(2, "0")}`;

const rangeOf = (key: string): number => Number.parseInt(key, 10);
const boundsOfRange = (range: number) => boundsOf(keyOf(range, 0), keyOf(range, KEYS));

function textIn(store: Store, key: string): string {
  const stored = store.get(utf8(key));
  return stored === undefined ? ABSENT : utf8Text(stored.value.slice())!;
}

export const NAMED_SCENES: Scenes = {
  ingestion: (seed) => runIngestion(seed),
};
