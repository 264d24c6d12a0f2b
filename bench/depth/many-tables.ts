/**
 * What the number of tables costs: the flush of one key, and `stats()`, in a store with few tables and in one with as
 * many as 3 TB have. The tables are real files of one key each, in levels of the proportions that compaction keeps.
 *
 *   bun bench/depth/many-tables.ts [TABLES]
 */
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { PUT_ENTRY } from "../../src/storage/iterators/entry-iterator.ts";
import { LAST_LEVEL } from "../../src/storage/levels/levels.ts";
import { loadManifest, Manifest } from "../../src/storage/levels/manifest.ts";
import { type StoreOptions, WriteBatch } from "../../src/storage/store.ts";
import { alwaysDue } from "../../src/storage/table/block-summary.ts";
import type { TableMetadata } from "../../src/storage/table/table-metadata.ts";
import { TableWriter } from "../../src/storage/table/table-writer.ts";
import {
  DEFAULT_STORE_OPTIONS,
  type OpenStore,
  openStore,
  type World,
} from "../../test/harness/parts/open-store.ts";
import { StillClock } from "../../test/harness/fakes/still-clock.ts";

/** Medians. */
export interface EditCost {
  readonly tables: number;
  /** From the call to the installed table, with its syncs. */
  readonly flushMs: number;
  /** CPU time of the process for one flush. */
  readonly flushCpuMs: number;
  readonly statsMs: number;
}

export interface ManyTables {
  readonly few: EditCost;
  readonly many: EditCost;
  /** Many against few: the larger of the ratios of elapsed time and of CPU time. */
  readonly flushRatio: number;
}

/** 3 TB in tables of 256 MiB, and the smaller tables of the upper levels. */
export const TABLES_OF_3_TB = 12_500;
const FEW_TABLES = 12;
const FLUSHES = 60;

/** No flush of the measurement starts a compaction, and a small memtable does not hide the cost of the edit. */
const OPTIONS: StoreOptions = {
  ...DEFAULT_STORE_OPTIONS,
  memtableBytes: 65_536,
  levelBaseBytes: 65_536,
  level0Trigger: FLUSHES + 1,
  level0Slowdown: FLUSHES + 2,
  level0Stop: FLUSHES + 3,
};

/** The two stores take turns, so that both meet the same machine. Needs a descriptor for each table. */
export async function measureManyTables(tableCount = TABLES_OF_3_TB): Promise<ManyTables> {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "hutch-many-tables-"));
  const subjects: Subject[] = [];
  try {
    for (const count of [FEW_TABLES, tableCount])
      subjects.push(new Subject(await storeWith(fs.mkdtempSync(`${root}/store-`), count), count));
    for (let round = 0; round < FLUSHES; round++)
      for (const subject of subjects) await subject.flushOneKey();
    const [few, many] = [subjects[0]!.cost, subjects[1]!.cost];
    const flushRatio = Math.max(many.flushMs / few.flushMs, many.flushCpuMs / few.flushCpuMs);
    return { few, many, flushRatio };
  } finally {
    for (const { opened } of subjects) await opened.close();
    fs.rmSync(root, { recursive: true });
  }
}

class Subject {
  readonly opened: OpenStore;
  private readonly tables: number;
  private readonly samples: Omit<EditCost, "tables">[] = [];

  constructor(opened: OpenStore, tables: number) {
    this.opened = opened;
    this.tables = tables;
  }

  get cost(): EditCost {
    const median = (field: keyof Omit<EditCost, "tables">): number =>
      this.samples.map((sample) => sample[field]).sort((a, b) => a - b)[this.samples.length >> 1]!;
    const [flushMs, flushCpuMs] = [median("flushMs"), median("flushCpuMs")];
    return { tables: this.tables, flushMs, flushCpuMs, statsMs: median("statsMs") };
  }

  async flushOneKey(): Promise<void> {
    const { store } = this.opened;
    await store.apply(new WriteBatch().put(utf8("key"), utf8("value")));
    const [startMs, startCpu] = [performance.now(), process.cpuUsage()];
    await store.flush();
    const { user, system } = process.cpuUsage(startCpu);
    const flushedMs = performance.now();
    const { compactions } = store.stats();
    const statsMs = performance.now() - flushedMs;
    if (compactions > 0) throw new Error("Cannot measure flushes: a compaction ran beside them");
    this.samples.push({ flushMs: flushedMs - startMs, flushCpuMs: (user + system) / 1e3, statsMs });
  }
}

async function storeWith(directory: string, tableCount: number): Promise<OpenStore> {
  const prng = new Prng(directory);
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  // Timers stand still, or idle compaction would join these tiny tables.
  const world = { disk: new BunDisk(directory), clock: new StillClock(), random };
  const empty = await openStore(world, OPTIONS);
  await empty.store.apply(new WriteBatch().delete(utf8("takes sequence 1")));
  await empty.store.flush();
  await empty.close();
  const owner = empty.directory.identity;
  const manifest = new Manifest(
    world.disk,
    owner,
    loadManifest(world.disk, owner)!.state,
    random.u32,
  );
  const added = Array.from({ length: tableCount }, (_, i) => ({
    level: i % 8 === 7 ? LAST_LEVEL - 1 : LAST_LEVEL,
    table: writeTable(world, manifest.reserveFileIds(1), i),
  }));
  const removed = manifest.state.levels.tables.flat().map(({ id }) => id);
  await manifest.append({ added, removed });
  await manifest.close();
  return openStore(world, OPTIONS);
}

/** Its key is as long as a usual one, so that the manifest has its real size. */
function writeTable({ disk, clock }: World, id: number, index: number): TableMetadata {
  const key = utf8(`sessions/${String(index).padStart(24, "0")}`);
  const writer = new TableWriter(disk, id, {
    blockBytes: OPTIONS.blockBytes,
    compression: zstdCompression,
    origin: "compaction",
    createdMs: clock.wallMs(),
    blobValueBytes: Infinity,
    dueOf: alwaysDue,
  });
  writer.add(key, 0, key.length, PUT_ENTRY, 1, key, 0, key.length);
  return writer.finish();
}

if (import.meta.main) console.log(await measureManyTables(Number(Bun.argv[2] ?? TABLES_OF_3_TB)));
