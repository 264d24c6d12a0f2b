/**
 * Chooses the blocks of one table that a forward scan reads, by their summaries (`block-summary.ts`).
 *
 * Invariant: no block that the selection wants is skipped. Other blocks may be read too, and two kinds are on purpose,
 * so that one move of the scan has a bounded cost: the first block after the selection's upper key, and, where keys are
 * selected by tag, the first block of every 16th run.
 *
 * A skipped block may hold a newer version of a key. Selection by sequence or hash also selects that version, but
 * selection by expiry does not.
 */
import type { CacheProbe } from "../cold/cache-probe.ts";
import type { Selection } from "./block-summary.ts";
import { RUN_BLOCKS } from "./run-directory.ts";
import { runOf } from "./sparse-index.ts";
import type { Table } from "./table.ts";

/** About 20 µs of searching summaries, for one more block in 1,024. */
const SKIPPED_RUNS_MAX = 16;

export class BlockSelector {
  readonly #table: Table;
  readonly #selection: Selection;
  readonly #probe: CacheProbe | undefined;
  /** The first run after the selection's upper key. */
  readonly #endRun: number;
  #run = -1;
  /** The selected blocks of `#run`. */
  #blocks: readonly number[] = [];

  constructor(table: Table, selection: Selection, probe: CacheProbe | undefined) {
    this.#table = table;
    this.#selection = selection;
    this.#probe = probe;
    const { runs, runCount } = table.index.directory;
    this.#endRun = selection.upper === undefined ? runCount : runs.findBefore(selection.upper) + 1;
  }

  /**
   * The first block from `block` on that is to be read. The table's block count means that there is none, or that the
   * probe has missed a summary. Throws `CorruptionError`.
   */
  from(block: number): number {
    const next = this.#search(block);
    if (next !== block) this.#probe?.resetReadAhead(true);
    return next;
  }

  #search(block: number): number {
    const { blockCount } = this.#table.index;
    for (let run = runOf(block); run < this.#endRun; run++) {
      const first = run * RUN_BLOCKS;
      const isMilestone = this.#selection.wantsTag !== undefined && run % SKIPPED_RUNS_MAX === 0;
      if (isMilestone && first >= block) return first;
      if (!this.#table.index.directory.maySelect(run, this.#selection)) continue;
      if (!this.#load(run)) return blockCount;
      const next = this.#blocks.find((selected) => selected >= block);
      if (next !== undefined) return next;
    }
    return Math.min(Math.max(block, this.#endRun * RUN_BLOCKS), blockCount);
  }

  /** False if the run's summaries are not in the page cache. */
  #load(run: number): boolean {
    if (run === this.#run) return true;
    const table = this.#table;
    const probe = this.#probe;
    if (
      probe?.isOn === true &&
      !table.isRangeCached(table.index.summaryPieceOf(run), probe.isCached)
    )
      return false;
    this.#blocks = table.index.selectedBlocks(run, this.#selection);
    this.#run = run;
    return true;
  }
}
