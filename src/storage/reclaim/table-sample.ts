/**
 * A sample of the entries in the SSTables, in which each byte on disk has the same chance, also one in a blob. It tells
 * how many bytes newer entries hide.
 *
 *   a new table -> one random *point* in each `stride` of its bytes -> a worker reads the entries at the points
 *   each point  -> the Bloom filters name the newer tables that may have its key -> a worker looks it up there
 *
 * Tables never change, so each answer is kept for as long as its table, and a store at rest reads nothing. There are
 * `POINTS_MIN` to twice as many points, so the standard error is at most 3 % of the store.
 *
 * No file is pinned. A table that is not sampled yet counts as live.
 */
import { Prng } from "../../base/prng.ts";
import { hashKey } from "../../kernels/kernels.ts";
import { isHurried } from "../compaction/rate-limiter.ts";
import { fileName } from "../file-names.ts";
import { EntryLookup } from "../iterators/entry-iterator.ts";
import { totalOf } from "../levels/level-sums.ts";
import type { Levels } from "../levels/levels.ts";
import type { Retain } from "../options.ts";
import type { Quarantine } from "../quarantine.ts";
import { tableFor } from "../store-view.ts";
import { dataBytesOf } from "../table/table-metadata.ts";
import type { Table } from "../table/table.ts";
import type { TableSet } from "../table-set.ts";
import { entryOf, type SampleAnswer, type SampledEntry, type SampleQuery } from "./sample-job.ts";

const POINTS_MIN = 256;
/** A small store has fewer points: at most one in this part of `tableBytes`. */
const STRIDE_SHARE_MIN = 1 / 1024;
/** A value counts as deleted if its successor, such as a tombstone, has less than this part of its length. */
const DELETED_SHARE_MAX = 1 / 4;
/** The scans for points in blobs keep the rate of the scrub, and may run ahead of it by this time. */
const SCAN_BURST_MS = 5000;

/** Bytes of the tables and of their values in blobs that a full compaction would drop. */
export interface Hidden {
  /** Values that are deleted. */
  deletedBytes: number;
  /** Values that are overwritten, delete entries, and entries that retention rejects. */
  otherBytes: number;
  /** The part of both that only the memtables hide. */
  unflushedBytes: number;
}

interface Point extends SampledEntry {
  readonly hash: Uint32Array;
  /** By table id, newest first: the length of the key's value there, `ABSENT`, or `undefined` before the lookup. */
  lookups: Map<number, number | undefined>;
}

/** The Bloom filter was wrong. */
const ABSENT = -1;

interface Points {
  readonly strideBytes: number;
  readonly points: readonly Point[];
}

export class TableSample {
  readonly #tables: TableSet;
  readonly #quarantine: Quarantine;
  readonly #points = new WeakMap<Table, Points>();
  readonly #found = new EntryLookup();
  /** The last levels for which nothing was left to read. */
  #sampledLevels: Levels | undefined;
  /** The tables that have points. */
  #sampled: readonly { readonly table: Table; readonly level: number }[] = [];
  /** Monotonic: when the scans so far would have ended at the rate of the scrub. */
  #scannedMs = -Infinity;

  constructor(tables: TableSet, quarantine: Quarantine) {
    this.#tables = tables;
    this.#quarantine = quarantine;
  }

  /** Reads what has changed since the last call, which must have ended. Rejects with a transient `DiskError`. */
  async update(): Promise<void> {
    const { manifest, views } = this.#tables;
    const { levels } = manifest.state;
    if (levels === this.#sampledLevels) return;
    const isSampled = await this.#sampleNewTables();
    this.#sampled = views.current.levels.flatMap((tables, level) =>
      tables.filter((table) => this.#pointsOf(table).length > 0).map((table) => ({ table, level })),
    );
    if ((await this.#lookUpKeys()) && isSampled) this.#sampledLevels = levels;
  }

  /** Call this right after `update`. It reads nothing from disk. */
  hidden(retain: Retain): Hidden {
    const hidden = { deletedBytes: 0, otherBytes: 0, unflushedBytes: 0 };
    for (const { table } of this.#sampled) {
      const { strideBytes, points } = this.#points.get(table)!; // it has points
      for (const point of points) {
        const { key, head } = point;
        const unflushed = this.#inMemtables(point);
        const flushed = point.lookups.values().find((bytes = ABSENT) => bytes !== ABSENT);
        const newerBytes = unflushed ?? flushed;
        if (newerBytes === undefined) {
          const isLive = head !== undefined && retain(key, 0, key.length, head, 0, head.length);
          if (!isLive) hidden.otherBytes += strideBytes;
          continue;
        }
        const isDeleted = newerBytes < point.valueBytes * DELETED_SHARE_MAX;
        hidden[isDeleted ? "deletedBytes" : "otherBytes"] += strideBytes;
        if (flushed === undefined) hidden.unflushedBytes += strideBytes;
      }
    }
    return hidden;
  }

  #pointsOf(table: Table): readonly Point[] {
    return this.#points.get(table)?.points ?? [];
  }

  /** A power of two, so that the tables keep their points while the size of the store changes a little. */
  get #strideBytes(): number {
    const { manifest, options } = this.#tables;
    const dataBytes = totalOf(manifest.state.levels.tables, "dataBytes");
    const bytes = Math.max(dataBytes / POINTS_MIN, options.tableBytes * STRIDE_SHARE_MIN);
    return 2 ** Math.floor(Math.log2(bytes));
  }

  /** Returns false if a table has to wait for the next update. */
  async #sampleNewTables(): Promise<boolean> {
    const strideBytes = this.#strideBytes;
    const queries = new Map<Table, SampleQuery>();
    let isWhole = true;
    for (const table of this.#tables.views.current.levels.flat()) {
      if (this.#points.get(table)?.strideBytes === strideBytes) continue;
      const query = pointsIn(table, strideBytes);
      if (query.blobPositions.length > 0 && !this.#mayScan(table)) isWhole = false;
      else if (query.filePositions.length + query.blobPositions.length > 0)
        queries.set(table, query);
      else this.#points.set(table, { strideBytes, points: [] });
    }
    const answers = await this.#read(queries);
    for (const [table, { sampled }] of answers)
      this.#points.set(table, { strideBytes, points: sampled.map(pointOf) });
    return isWhole && answers.size === queries.size;
  }

  #mayScan({ metadata }: Table): boolean {
    const { options, ports } = this.#tables;
    const nowMs = ports.clock.monoMs();
    if (this.#scannedMs > nowMs) return false;
    const scanMs = (1000 * metadata.fileBytes) / (options.scrubBytesPerSecond || Infinity);
    this.#scannedMs = Math.max(this.#scannedMs, nowMs - SCAN_BURST_MS) + scanMs;
    return true;
  }

  /** Returns false if a table gave no answer. Its lookups are repeated by the next update. */
  async #lookUpKeys(): Promise<boolean> {
    const asked = new Map<Table, Point[]>();
    for (const { table, level } of this.#sampled)
      for (const point of this.#pointsOf(table)) {
        const known = point.lookups;
        point.lookups = new Map();
        for (const newer of this.#newerTables(point, table, level)) {
          const valueBytes = known.get(newer.metadata.id);
          point.lookups.set(newer.metadata.id, valueBytes);
          if (valueBytes === undefined) asked.getOrInsertComputed(newer, () => []).push(point);
        }
      }
    const answers = await this.#read(new Map(asked.entries().map(lookupsIn)));
    for (const [table, { found }] of answers)
      for (const [at, { lookups }] of asked.get(table)!.entries())
        lookups.set(table.metadata.id, found[at]?.valueBytes ?? ABSENT);
    return answers.size === asked.size;
  }

  /** The tables above `table` that may have the key, newest first. */
  #newerTables({ key, hash }: Point, table: Table, level: number): readonly Table[] {
    const { levels } = this.#tables.views.current;
    const level0 = levels[0]!;
    const above =
      level === 0
        ? level0.slice(0, level0.indexOf(table))
        : [...level0, ...levels.slice(1, level).flatMap((tables) => tableFor(tables, key) ?? [])];
    return above.filter((newer) => newer.mayContain(hash[0]!, hash[1]!, hash[2]!, hash[3]!));
  }

  /** The length of the key's newest value there. */
  #inMemtables({ key, hash }: Point): number | undefined {
    const { active, frozen } = this.#tables.views.current;
    const found = this.#found;
    const memtable = [active, ...frozen].find((each) => each.find(key, hash[0]!, found));
    if (memtable === undefined) return undefined;
    return entryOf(found.kind, key, memtable.bytes, found.valueStart, found.valueEnd).valueBytes;
  }

  /** A corrupt table goes to the quarantine, and has no answer. Neither has one that was replaced meanwhile. */
  async #read(queries: ReadonlyMap<Table, SampleQuery>): Promise<Map<Table, SampleAnswer>> {
    const { ports, failStop, hurry } = this.#tables;
    const answers = new Map<Table, SampleAnswer>();
    if (queries.size === 0) return answers;
    const results = await ports.workers.run<SampleQuery[], (SampleAnswer | undefined)[]>(
      "sample",
      [...queries.values()],
      () => failStop.isClosing || isHurried(hurry),
    );
    for (const [at, table] of [...queries.keys()].entries()) {
      const answer = results[at];
      if (answer !== undefined) answers.set(table, answer);
      else if (this.#tables.isInUse(table))
        await this.#quarantine.replace(fileName("table", table.metadata.id));
    }
    return answers;
  }
}

function pointsIn({ metadata }: Table, strideBytes: number): SampleQuery {
  const prng = new Prng(metadata.id);
  const draw = (bytes: number): readonly number[] =>
    Array.from(
      { length: Math.ceil(bytes / strideBytes) },
      (_, at) => (at + prng.float()) * strideBytes,
    ).filter((position) => position < bytes);
  const { fileBytes } = metadata;
  const [filePositions, blobPositions] = [draw(fileBytes), draw(dataBytesOf(metadata) - fileBytes)];
  return { table: metadata, filePositions, blobPositions, keys: [] };
}

function lookupsIn([table, points]: readonly [Table, readonly Point[]]): [Table, SampleQuery] {
  const keys = points.map(({ key }) => key);
  return [table, { table: table.metadata, filePositions: [], blobPositions: [], keys }];
}

function pointOf(entry: SampledEntry): Point {
  const hash = new Uint32Array(4);
  hashKey(entry.key, 0, entry.key.length, hash);
  return { ...entry, hash, lookups: new Map() };
}
