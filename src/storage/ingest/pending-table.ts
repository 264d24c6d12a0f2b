/** The entries of a key range that are collected for one SSTable (`ingestion.ts`). */
import { assert } from "../../base/assert.ts";
import { compareBytes } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Bounds } from "../range/range-parts.ts";
import type { Ranges } from "../range/ranges.ts";
import { LEFT_OUT, type SortedEntries, SUPERSEDED, TAKEN } from "./sorted-entries.ts";
import type { Filled, FillTask } from "./table-filler.ts";

/** The writes to its keys that a table notes while a worker fills it. With more, the filling fails. */
export const NOTED_KEYS_MAX = 65_536;

/** The caller's part in `PendingTable.install`. */
export interface Installer {
  /** Applies a batch with at least one entry, and returns its promise. May throw, and nothing is installed then. */
  reserve(): Promise<void>;
  /** Called in the turn in which the entries become visible; `superseded` is final by then. Must not throw. */
  installed(): void;
}

/** `Ingestion`, as its tables see it. */
export interface TableOwner {
  readonly ranges: Ranges;
  install(table: PendingTable, installer: Installer): Promise<void>;
  release(table: PendingTable): void;
}

export interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export function isWithin(key: Uint8Array, { lower, upper }: Bounds): boolean {
  return compareBytes(key, lower) >= 0 && compareBytes(key, upper) < 0;
}

export class PendingTable {
  readonly bounds: Bounds;
  readonly entries: SortedEntries;
  state: "loading" | "filling" | "filled" | "installing" | "ended" | "closed" = "loading";
  readonly #owner: TableOwner;
  readonly #pieceEnds: number[] = [];
  #loadedCount = 0;
  /** The part of the range that the entries are of. */
  #filled: Bounds;
  #noted: Uint8Array[] = [];

  constructor(owner: TableOwner, bounds: Bounds, entries: SortedEntries) {
    this.#owner = owner;
    this.bounds = this.#filled = bounds;
    this.entries = entries;
  }

  /** Copies `count` entries in any encoding. Returns false if the table has no room for them. */
  load(piece: Uint8Array, count: number): boolean {
    assert(this.state === "loading", "pieces are loaded before the table is filled");
    const { bytes, shared } = this.entries;
    const start = this.#pieceEnds.at(-1) ?? 0;
    if (start + piece.length > bytes.length || this.#loadedCount + count > shared.marks.length)
      return false;
    bytes.set(piece, start);
    this.#pieceEnds.push(start + piece.length);
    this.#loadedCount += count;
    return true;
  }

  /**
   * Runs a job of `fillingTable` on the pieces. Rejects as `Ranges.read` does, and with `overloaded`.
   *
   * @param bounds the part of the table's range that the pieces are of
   */
  async fill<Task, Summary>(kind: string, bounds: Bounds, task: Task): Promise<Summary> {
    assert(this.state === "loading", "a table is filled once");
    this.state = "filling";
    this.#filled = bounds;
    const job = { shared: this.entries.shared, bounds, pieceEnds: this.#pieceEnds, task };
    try {
      const { count, summary } = await this.#owner.ranges.read<FillTask<Task>, Filled<Summary>>(
        kind,
        bounds,
        job,
        false,
      );
      if (this.#noted.length > NOTED_KEYS_MAX)
        throw new HutchError(
          "overloaded",
          `Cannot ingest a table: over ${NOTED_KEYS_MAX} of its keys were written`,
        );
      this.entries.count = count;
      this.state = "filled";
      for (const key of this.#noted.splice(0)) this.written(key);
      return summary;
    } finally {
      if (this.state === "filling") this.state = "ended";
    }
  }

  /** The store has applied an entry of `key`. The worker's snapshot shows those from before `fill`. */
  written(key: Uint8Array): void {
    const { state, entries } = this;
    if (state === "loading" || state === "ended" || !isWithin(key, this.#filled)) return;
    if (state === "filling") {
      if (this.#noted.length <= NOTED_KEYS_MAX) this.#noted.push(key.slice());
      return;
    }
    const index = entries.indexOf(key);
    if (index >= 0 && entries.shared.marks[index] === TAKEN)
      entries.shared.marks[index] = SUPERSEDED;
  }

  /** Resolves when the table is durable and visible. Rejects with `disk-full` or `unavailable`, with nothing stored. */
  async install(installer: Installer): Promise<void> {
    assert(this.state === "filled", "a table is installed once, after it was filled");
    this.state = "installing";
    try {
      await this.#owner.install(this, installer);
    } finally {
      this.state = "ended";
    }
  }

  /** Copies of the taken entries whose keys were written before the installation. They are not stored. */
  superseded(): Generator<Entry> {
    return this.#marked(SUPERSEDED);
  }

  /** Copies of the entries that the worker has left out. */
  leftOut(): Generator<Entry> {
    return this.#marked(LEFT_OUT);
  }

  *#marked(mark: number): Generator<Entry> {
    const { entries } = this;
    const marks = entries.shared.marks.subarray(0, entries.count);
    for (let at = marks.indexOf(mark); at >= 0; at = marks.indexOf(mark, at + 1))
      yield { key: entries.keyAt(at), value: entries.valueAt(at) };
  }

  /** Frees its range and its memory. */
  close(): void {
    const { state } = this;
    assert(state !== "filling" && state !== "installing", "a table is not closed under a worker");
    if (state !== "closed") this.#owner.release(this);
    this.state = "closed";
  }
}
