/**
 * The SSTables of the store as one immutable value, and how an edit makes the next one.
 *
 *   level 0      tables as flushed or joined, overlapping, newest first
 *   level 1..6   tables with disjoint key ranges in key order; an entry in level i is newer than one of the same key in
 *                level i + 1
 *
 * An edit shares the levels that it leaves alone with the value before it. Everything that is derived from a level
 * (its sums, its open tables) is kept by the identity of its array, so a flush costs level 0 and not all tables.
 *
 * A *lost range* (`lost-ranges.ts`) is a key range in which a corrupt table held unreadable entries. The state of a key
 * in it is unknown until the key has an entry newer than `sequenceMax` or the range is healed. Until then, neither
 * "absent" nor an older value may be returned.
 */
import { assert } from "../../base/assert.ts";
import { bisect } from "../../base/collections/bisect.ts";
import { compareBytes } from "../../base/bytes.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { type LostRange, addLostRanges, removeHealed } from "./lost-ranges.ts";

export const LEVEL_COUNT = 7;
export const LAST_LEVEL = LEVEL_COUNT - 1;

export interface Levels {
  readonly tables: readonly (readonly TableMetadata[])[];
  /** Disjoint, in key order. */
  readonly lostRanges: readonly LostRange[];
}

export interface LevelsEdit {
  readonly added?: readonly { readonly level: number; readonly table: TableMetadata }[];
  /** A table that is both removed and added moves to another level, and keeps its file. */
  readonly removed?: readonly number[];
  readonly lostRanges?: readonly LostRange[];
  /** Ranges that are healed up to their sequence numbers. This does not apply to ranges that the same edit loses. */
  readonly healed?: readonly LostRange[];
}

export const EMPTY_LEVELS: Levels = {
  tables: Array.from({ length: LEVEL_COUNT }, () => []),
  lostRanges: [],
};

/** `levels` after `edit`. Asserts what the drawing above says. */
export function applyLevelsEdit(levels: Levels, edit: LevelsEdit): Levels {
  const notFound = new Set(edit.removed);
  const tables = levels.tables.map((before, level) => {
    const kept = without(before, notFound);
    const added = (edit.added ?? []).filter((one) => one.level === level).map(({ table }) => table);
    if (added.length === 0) return kept;
    return level === 0 ? [...kept, ...added].sort(newestFirst) : withDisjoint(kept, added);
  });
  const left = removeHealed(levels.lostRanges, edit.healed ?? []);
  return { tables, lostRanges: addLostRanges(left, edit.lostRanges ?? []) };
}

/** The ids of the tables that `edit` moves to another level. */
export function movedBy({ added = [], removed }: LevelsEdit): ReadonlySet<number> {
  const removedIds = new Set(removed);
  return new Set(added.map(({ table }) => table.id).filter((id) => removedIds.has(id)));
}

/** Takes the ids that it finds out of `ids`, so that the larger levels below need not be searched. */
function without(tables: readonly TableMetadata[], ids: Set<number>): readonly TableMetadata[] {
  if (ids.size === 0) return tables;
  const kept = tables.filter(({ id }) => !ids.delete(id));
  return kept.length === tables.length ? tables : kept;
}

function newestFirst(a: TableMetadata, b: TableMetadata): number {
  return b.largestSequence - a.largestSequence || b.id - a.id;
}

/** Compares keys only to place the added tables. */
function withDisjoint(
  kept: readonly TableMetadata[],
  added: readonly TableMetadata[],
): readonly TableMetadata[] {
  const tables: TableMetadata[] = [];
  let next = 0;
  for (const table of added.toSorted((a, b) => compareBytes(a.smallestKey, b.smallestKey))) {
    const place = bisect(kept.length, (at) => precedes(kept[at], table));
    while (next < place) tables.push(kept[next++]!);
    assert(
      precedes(tables.at(-1), table) && precedes(table, kept[next]),
      "tables of a level above 0 are disjoint",
    );
    tables.push(table);
  }
  return tables.concat(kept.slice(next));
}

function precedes(a: TableMetadata | undefined, b: TableMetadata | undefined): boolean {
  return a === undefined || b === undefined || compareBytes(a.largestKey, b.smallestKey) < 0;
}

export function levelBytes(tables: readonly TableMetadata[]): number {
  return tables.reduce((sum, table) => sum + table.fileBytes, 0);
}
