/**
 * Returns the space of large values that small entries hide, such as the tombstones of expired values. The tables
 * cannot tell such an entry from any other put, so the writer reports it (`WriteBatch.noteShrunk`).
 *
 *   counting -> worth freeing: flush the memtable -> merge the tables of that moment into the last level -> counting
 *
 * A restart loses the count. A store that is mostly blobs then merges once, which moves only references.
 */
import { totalOf } from "../levels/level-sums.ts";
import { LAST_LEVEL, type Levels } from "../levels/levels.ts";
import type { ManifestState } from "../levels/manifest-edit.ts";
import type { TableSet } from "../table-set.ts";
import type { WritePath } from "../write-path.ts";
import type { Compaction } from "./compaction.ts";
import type { Compactor } from "./compactor.ts";
import { pickFullStep } from "./pick-full.ts";
import { isWorthFreeing } from "./pick-idle.ts";

/** The merge after a start rewrites at most this part of the store. */
const TABLE_SHARE_MAX = 0.1;

type Phase =
  | { readonly kind: "counting" }
  | { readonly kind: "flushing"; readonly walId: number }
  | { readonly kind: "merging"; readonly start: ManifestState };

export class ShrunkValues {
  readonly #tables: TableSet;
  readonly #writePath: WritePath;
  readonly #compactor: Compactor;
  #phase: Phase = { kind: "counting" };
  #hiddenBytes: number;
  /** The two running totals, as far as `#hiddenBytes` includes them. */
  #shrunkBytes = 0;
  #freedBytes = 0;

  constructor(tables: TableSet, writePath: WritePath, compactor: Compactor) {
    this.#tables = tables;
    this.#writePath = writePath;
    this.#compactor = compactor;
    this.#hiddenBytes = assumedAtStart(tables.manifest.state.levels);
  }

  /** Call this before each round of picks. */
  look(): void {
    const { manifest, views } = this.#tables;
    const { state } = manifest;
    const { active } = views.current;
    this.#count();
    if (this.#phase.kind === "merging" && this.pick(state.levels) === undefined)
      this.#phase = { kind: "counting" };
    if (this.#phase.kind === "counting" && this.#isWorthMerging) {
      this.#hiddenBytes = 0;
      this.#phase = { kind: "flushing", walId: active.walId };
    }
    if (this.#phase.kind !== "flushing") return;
    const { walId } = this.#phase;
    if (active.walId === walId && active.entryCount > 0) this.#writePath.tryFreeze();
    else if (views.current.frozen.every((memtable) => memtable.walId > walId))
      this.#phase = { kind: "merging", start: state };
  }

  pick(levels: Levels): Compaction | undefined {
    if (this.#phase.kind !== "merging") return undefined;
    return pickFullStep(levels, this.#tables.options, this.#phase.start);
  }

  /** The space that other compactions free is deducted, because a busy store needs no further merge. */
  #count(): void {
    const { shrunkBytes } = this.#writePath;
    const { bytesFreed } = this.#compactor;
    const deducted =
      this.#phase.kind === "counting" ? Math.max(0, bytesFreed - this.#freedBytes) : 0;
    this.#hiddenBytes = Math.max(0, this.#hiddenBytes - deducted) + shrunkBytes - this.#shrunkBytes;
    this.#shrunkBytes = shrunkBytes;
    this.#freedBytes = bytesFreed;
  }

  get #isWorthMerging(): boolean {
    const { manifest, options } = this.#tables;
    const dataBytes = totalOf(manifest.state.levels.tables, "dataBytes");
    return isWorthFreeing(this.#hiddenBytes, dataBytes + this.#writePath.log.currentBytes, options);
  }
}

function assumedAtStart({ tables }: Levels): number {
  const dataBytes = totalOf(tables, "dataBytes");
  const mayHide = totalOf(tables.slice(0, LAST_LEVEL), "fileBytes") > 0;
  return mayHide && totalOf(tables, "fileBytes") <= dataBytes * TABLE_SHARE_MAX ? dataBytes : 0;
}
