/**
 * A store that is built by writing its tables directly, as compaction writes them, and copied by hard links.
 *
 * It is the store of a node that has taken its keys in random order and was stopped cleanly: every level spans all
 * partitions, deeper levels are larger and older, no compaction is due, and the Merkle trees are saved. No key has more
 * than one version.
 */
import { linkSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { makeActor } from "../../src/causality/actor.ts";
import { hlcOfWallMs } from "../../src/causality/hlc.ts";
import { plainValue } from "../../src/causality/payload.ts";
import { encodeSingle } from "../../src/causality/record.ts";
import { dueOfEntry } from "../../src/causality/retention.ts";
import { partitionName } from "../../src/cluster/local/keyspace/own-table.ts";
import {
  FACTS,
  FACTS_ENTRY,
  NO_RANK,
} from "../../src/cluster/repair/tombstones/partition-facts.ts";
import { SETTINGS } from "../../src/config.ts";
import { EntryHasher } from "../../src/merkle/entry-hash.ts";
import { MerkleForest } from "../../src/merkle/merkle-forest.ts";
import { leafCountFor } from "../../src/merkle/merkle-tree.ts";
import type { Disk } from "../../src/ports/disk.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../src/quorum/operation.ts";
import {
  addressOf,
  bucketPrefix,
  internalKeyOf,
  partitionBitsOf,
} from "../../src/ring/partition.ts";
import { fileName } from "../../src/storage/file-names.ts";
import { PUT_ENTRY } from "../../src/storage/iterators/entry-iterator.ts";
import type { TableMetadata } from "../../src/storage/table/table-metadata.ts";
import type { TableWriter } from "../../src/storage/table/table-writer.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";
import {
  BUCKET,
  SESSION_BUCKET,
  SESSION_COUNT,
  VALUES,
  type ValuesName,
  VALUE_BYTES,
  keyOf,
} from "./records.ts";
import { type StorageCode, loadStorageCode } from "./storage-code.ts";

const PARTITION_COUNT = SETTINGS.partitions.default;
/** A little more than the factor between the targets of two levels, so that each level is just below its target. */
const LEVEL_GROWTH = 12;
/** About one memtable under the memory limit. */
const LEVEL_0_KEYS_MAX = 25_000;
const SESSION_VALUE = new Uint8Array(32);
const WRITTEN_AGO_MS = 3_600_000;
/** Less than the default `gc-delay`: only a node with a shorter one collects these keys. */
const EXPIRED_AGO_MS = 60_000;
/** More than the default `gc-delay`. */
const AGED_MS = 30 * 86_400_000;
const DESCRIPTION_FILE = "description";
const GOLDEN_RATIO = 0.6180339887498949;

export interface StoreContents {
  readonly keyCount: number;
  /** Every key has expired, and not only the sessions. */
  readonly isExpired: boolean;
  /** `base64` if omitted. */
  readonly values?: ValuesName;
  /**
   * A third of the keys have a TTL, and all are older than a collected tombstone. They are also older than the nodes,
   * which therefore cannot vouch for them, as after their own replacement.
   */
  readonly isAged?: boolean;
}

/** All that a copy needs besides the files. It is saved beside them. */
interface Description {
  readonly keyCount: number;
  readonly cluster: { clusterId: Uint8Array; clusterSecret: Uint8Array; q: number };
  readonly added: readonly { level: number; table: TableMetadata }[];
  readonly nextFileId: number;
}

export class BuiltStore {
  readonly checkout: string;
  readonly keyCount: number;
  readonly #code: StorageCode;
  readonly #tablesDirectory: string;
  /** Holds the copies. */
  readonly #directory: string;
  readonly #description: Description;
  #copyCount = 0;

  private constructor(
    checkout: string,
    code: StorageCode,
    tablesDirectory: string,
    directory: string,
  ) {
    this.checkout = checkout;
    this.#code = code;
    this.#tablesDirectory = tablesDirectory;
    this.#directory = directory;
    // `write` has saved a `Description` there.
    this.#description = deserialize(
      readFileSync(join(tablesDirectory, DESCRIPTION_FILE)),
    ) as Description;
    this.keyCount = this.#description.keyCount;
  }

  /** Builds a store that is removed with its copies. */
  static async build(checkout: string, contents: StoreContents): Promise<BuiltStore> {
    const directory = temporaryDirectory("depth");
    const tablesDirectory = join(directory, "tables");
    await BuiltStore.write(checkout, contents, tablesDirectory);
    return new BuiltStore(checkout, await loadStorageCode(checkout), tablesDirectory, directory);
  }

  /** Writes the tables into a directory, for `open`. */
  static async write(
    checkout: string,
    contents: StoreContents,
    tablesDirectory: string,
  ): Promise<void> {
    const code = await loadStorageCode(checkout);
    const random = new BunRandom();
    const cluster = {
      clusterId: random.bytes(16),
      clusterSecret: random.bytes(16),
      q: PARTITION_COUNT,
    };
    const tables = new Tables(code, new code.BunDisk(tablesDirectory));
    await writeRecords(tables, cluster.clusterSecret, contents);
    const { finished: added, nextId: nextFileId } = tables;
    const description: Description = { keyCount: contents.keyCount, cluster, added, nextFileId };
    writeFileSync(join(tablesDirectory, DESCRIPTION_FILE), serialize(description));
  }

  /** Opens tables that outlive the store. Its copies are made beside their directory. */
  static async open(checkout: string, tablesDirectory: string): Promise<BuiltStore> {
    const directory = temporaryDirectory("copies", dirname(tablesDirectory));
    return new BuiltStore(checkout, await loadStorageCode(checkout), tablesDirectory, directory);
  }

  get bytes(): number {
    return this.#description.added.reduce((sum, { table }) => sum + table.fileBytes, 0);
  }

  /** Returns a data directory without files, which is removed with the store. */
  emptyDirectory(): string {
    return new this.#code.BunDisk(join(this.#directory, `node-${++this.#copyCount}`)).root;
  }

  /** Returns the data directory of a new node with these tables. All copies belong to one cluster. */
  copy(): string {
    const { BunDisk, DataDirectory, EMPTY_STATE, Manifest, applyEdit } = this.#code;
    const path = this.emptyDirectory();
    const disk = new BunDisk(path);
    const random = new BunRandom();
    const directory = DataDirectory.open(disk, new BunClock(), random, "bench", PARTITION_COUNT);
    const { cluster, added, nextFileId } = this.#description;
    directory.form(cluster);
    for (const name of added.map(({ table }) => fileName("table", table.id)))
      linkSync(join(this.#tablesDirectory, name), join(path, name));
    const flushedSequence = Math.max(...added.map(({ table }) => table.largestSequence));
    const edit = { added, nextFileId, flushedSequence, durableSequence: flushedSequence };
    const state = applyEdit(EMPTY_STATE, edit);
    void new Manifest(disk, directory.logOwner, state, () => random.u32()).close();
    directory.closeClean();
    return path;
  }

  /** Frees the disk space of the tables as soon as the copies have removed theirs. */
  [Symbol.dispose](): void {
    removeDirectory(this.#directory);
  }
}

/** The tables of a store while they are written: one is open in each level. */
class Tables {
  readonly code: StorageCode;
  readonly finished: { level: number; table: TableMetadata }[] = [];
  nextId = 1;
  readonly #disk: Disk;
  readonly #writers = new Map<number, TableWriter>();

  constructor(code: StorageCode, disk: Disk) {
    this.code = code;
    this.#disk = disk;
  }

  add(level: number, key: Uint8Array, sequence: number, value: Uint8Array): void {
    const writer = this.#writers.get(level) ?? this.#open(level);
    writer.add(key, 0, key.length, PUT_ENTRY, sequence, value, 0, value.length);
    if (level > 0 && writer.fileBytes >= SETTINGS.tableBytes.default) this.#finish(level);
  }

  finishAll(): void {
    for (const level of [...this.#writers.keys()]) this.#finish(level);
  }

  #open(level: number): TableWriter {
    const writer = new this.code.TableWriter(this.#disk, this.nextId++, {
      blockBytes: SETTINGS.blockBytes.default,
      compression: zstdCompression,
      origin: level === 0 ? "flush" : "compaction",
      createdMs: Date.now(),
      dueOf: dueOfEntry,
    });
    this.#writers.set(level, writer);
    return writer;
  }

  #finish(level: number): void {
    this.finished.push({ level, table: this.#writers.get(level)!.finish() });
    this.#writers.delete(level);
  }
}

async function writeRecords(
  tables: Tables,
  secret: Uint8Array,
  { keyCount, isExpired, values = "base64", isAged = false }: StoreContents,
): Promise<void> {
  const nowMs = Date.now();
  const actor = makeActor(new BunRandom().bytes(8), 1);
  const firstCounter = hlcOfWallMs(nowMs - (isAged ? 2 * AGED_MS : WRITTEN_AGO_MS));
  const leafCount = leafCountFor(PARTITION_COUNT);
  const hasher = new EntryHasher(secret, leafCount);
  const shape = shapeOf(keyCount, VALUES[values].storedBytes);
  const buckets = [
    { name: BUCKET, count: keyCount, isExpired },
    { name: SESSION_BUCKET, count: SESSION_COUNT, isExpired: true },
  ].map((bucket) => ({ ...bucket, keys: keysByPartition(bucket.name, bucket.count) }));
  const record = new ByteWriter(2 * VALUE_BYTES);
  const forests = Array.from({ length: PARTITION_COUNT }, () => new MerkleForest(leafCount));
  const levelSequences = keyCount + SESSION_COUNT;
  let written = 0;
  for (const [partition, forest] of forests.entries()) {
    for (const bucket of buckets) {
      const prefix = bucketPrefix(bucket.name);
      for (const key of bucket.keys[partition]!) {
        const place = (key * GOLDEN_RATIO) % 1;
        const age = shape.findIndex(({ placeEnd }) => place < placeEnd);
        const sequence = age * levelSequences + ++written;
        const counter = firstCounter + sequence;
        const endMs = isAged && key % 3 === 0 ? nowMs + AGED_MS + key : 0;
        const expiresAtMs = bucket.isExpired ? nowMs - EXPIRED_AGO_MS : endMs;
        const value = bucket.name === BUCKET ? VALUES[values].of(key) : SESSION_VALUE;
        record.reset();
        encodeSingle(record, actor, counter, { ...plainValue(counter, value), expiresAtMs });
        const internalKey = internalKeyOf(partition, prefix, keyOf(key));
        const bytes = record.view();
        tables.add(shape[age]!.level, internalKey, sequence, bytes);
        hasher.hash(internalKey, bytes);
        const leaf = hasher.leafOf(internalKey);
        forest.toggle(DEFAULT_BUCKET_PROPERTIES.n, leaf, hasher.low, hasher.high);
      }
    }
    // A signal is handled only between two turns of the event loop.
    await Bun.sleep(0);
  }
  tables.finishAll();
  const sequence = shape.length * levelSequences + 1;
  if (isAged) writeFloors(tables, hlcOfWallMs(nowMs - AGED_MS), sequence);
  writeTrees(tables, forests, hasher.fingerprint >>> 0, sequence + 1);
}

/** They sort before the trees, whose table they share. */
function writeFloors(tables: Tables, gcFloor: number, sequence: number): void {
  const entry = FACTS_ENTRY.encode({ gcFloor, ownedSince: 0, rank: NO_RANK });
  for (let partition = 0; partition < PARTITION_COUNT; partition++)
    tables.add(0, FACTS.key(partitionName(partition)), sequence, entry);
}

/** The saved trees are the newest table of level 0. */
function writeTrees(
  tables: Tables,
  forests: readonly MerkleForest[],
  basis: number,
  firstSequence: number,
): void {
  const { encodeForest, treeKey } = tables.code;
  for (const [partition, forest] of forests.entries()) {
    const saved = encodeForest(basis, { forest, builtAtMs: Date.now() });
    tables.add(0, treeKey(partition), firstSequence + partition, saved);
  }
  tables.finishAll();
}

/** The levels from the deepest to level 0. Each key has a place in [0, 1), and each level takes a range of places. */
function shapeOf(keyCount: number, storedBytes: number): { level: number; placeEnd: number }[] {
  const baseKeys = SETTINGS.levelBaseBytes.default / (1.05 * storedBytes);
  const deepest = 1 + Math.max(0, Math.ceil(Math.log10(keyCount / baseKeys)));
  const belowLevel0 = 1 - Math.min(LEVEL_0_KEYS_MAX / keyCount, 1 / LEVEL_GROWTH);
  const shape = Array.from({ length: deepest }, (_, age) => {
    const level = deepest - age;
    return { level, placeEnd: belowLevel0 * (level === 1 ? 1 : 1 - LEVEL_GROWTH ** -(age + 1)) };
  });
  return [...shape, { level: 0, placeEnd: 1 }];
}

/** The numbers of each partition's keys, ascending, which is the order of the keys too. */
function keysByPartition(name: string, keyCount: number): number[][] {
  const bucket = { prefix: bucketPrefix(name) };
  const bits = partitionBitsOf(PARTITION_COUNT);
  const keys = Array.from({ length: PARTITION_COUNT }, (): number[] => []);
  for (let key = 0; key < keyCount; key++)
    keys[addressOf(bucket, keyOf(key), bits).partition]!.push(key);
  return keys;
}
