/** The sorted runs of a snapshot that may have keys with one prefix, each with the groups in which it may have them. */
import type { Memtable } from "../memory/memtable.ts";
import { groupAt } from "../table/prefix-filter.ts";
import type { Table } from "../table/table.ts";

/** A memtable, a table of level 0, or the tables of a sorted level. */
export type SortedRun = Memtable | Table | readonly Table[];

export class PrefixRuns {
  /** Newest first. */
  readonly runs: SortedRun[] = [];
  /** One bit for each group, by run. */
  readonly #groups: Int32Array[] = [];
  readonly #ofAny: Int32Array;

  constructor(groupCount: number) {
    this.#ofAny = new Int32Array(Math.ceil(groupCount / 32));
  }

  /** Keeps the run if `mark` sets the bit of a group. */
  add(run: SortedRun, mark: (groups: Int32Array) => void): void {
    const groups = new Int32Array(this.#ofAny.length);
    mark(groups);
    if (groups.every((word) => word === 0)) return;
    this.runs.push(run);
    this.#groups.push(groups);
    for (let at = 0; at < groups.length; at++) this.#ofAny[at]! |= groups[at]!;
  }

  /** False if no key of the group has the prefix. */
  mayHave(group: number): boolean {
    return has(this.#ofAny, group);
  }

  /** True if a seek in the group reads all runs. Only then does it show that the groups which it passes are empty. */
  areAllRead(group: number): boolean {
    return this.#groups.every((groups) => has(groups, group));
  }

  /** Whether a seek of `key` has to read the run at `index`. */
  isRead(index: number, key: Uint8Array): boolean {
    return has(this.#groups[index]!, groupAt(key, 0));
  }
}

function has(groups: Int32Array, group: number): boolean {
  return (groups[group >>> 5]! & (1 << group)) !== 0;
}
