/**
 * Removes key ranges from the tables, in steps that alternate with other compactions. Tables that lie inside a range
 * are removed unread, and a table that reaches beyond is rewritten without the ranges.
 *
 * Invariant: a step takes the oldest entries that are left, from the last level up. So after any step, and after a
 * crash, a key has its newest entry or none, and no older value returns.
 *
 * It ends, because other compactions move the remaining entries only downwards.
 */
import { bisect } from "../../base/collections/bisect.ts";
import { compareBytes } from "../../base/bytes.ts";
import type { Levels } from "../levels/levels.ts";
import { type Bounds, overlaps } from "../range/range-parts.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import type { Compaction } from "./compaction.ts";

/** The event loop closes the tables of one step in one turn. */
const REMOVED_TABLES_MAX = 64;

export class RangeDrop {
  readonly #ranges: readonly Bounds[];
  readonly #sequenceMax: number;
  readonly #isWanted: () => boolean;
  /** The ids of the tables that may span a range, but have no key of one. */
  readonly #clean = new Set<number>();

  /** @param sequenceMax no entry of the ranges is newer */
  constructor(ranges: readonly Bounds[], sequenceMax: number, isWanted: () => boolean) {
    this.#ranges = ranges;
    this.#sequenceMax = sequenceMax;
    this.#isWanted = isWanted;
  }

  pick({ tables }: Levels): Compaction | undefined {
    const level = tables.findLastIndex((all) => all.some((table) => this.#isAffected(table)));
    if (level < 0 || !this.#isWanted()) return undefined;
    // The tables of level 0 overlap, and the oldest is the last.
    const affected = tables[level]!.filter((table) => this.#isAffected(table)).slice(
      level === 0 ? -1 : 0,
    );
    const inside = affected.filter((table) => this.#isInside(table)).slice(0, REMOVED_TABLES_MAX);
    const step = { sourceLevel: level, targetLevel: level, isBottommost: false };
    if (inside.length > 0) return { ...step, inputs: inside, isRemoval: true };
    const dropped = this.#ranges.filter((range) => overlaps(affected[0]!, range));
    return { ...step, inputs: affected.slice(0, 1), dropped };
  }

  /** Call this after each compaction, whichever pick has chosen it. */
  compacted({ inputs, dropped }: Compaction, outputs: readonly TableMetadata[]): void {
    if (dropped === undefined && inputs.some((table) => this.#isAffected(table))) return;
    for (const { id } of outputs) this.#clean.add(id);
  }

  #isAffected(table: TableMetadata): boolean {
    if (table.smallestSequence > this.#sequenceMax || this.#clean.has(table.id)) return false;
    const range = this.#firstRangeFrom(table);
    return range !== undefined && overlaps(table, range);
  }

  #isInside(table: TableMetadata): boolean {
    const { lower, upper } = this.#firstRangeFrom(table)!; // the table is affected
    return compareBytes(lower, table.smallestKey) <= 0 && compareBytes(table.largestKey, upper) < 0;
  }

  #firstRangeFrom({ smallestKey }: TableMetadata): Bounds | undefined {
    const ranges = this.#ranges;
    return ranges[bisect(ranges.length, (at) => compareBytes(ranges[at]!.upper, smallestKey) <= 0)];
  }
}
