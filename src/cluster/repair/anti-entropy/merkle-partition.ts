/**
 * The state of one partition's trees, relative to the store and to their saved form.
 *
 *   isReady    they were loaded or built once
 *   isTrusted  they match the store; false as soon as a rebuild is requested
 *   isExact    they are trusted, and no change of a replication factor is still being searched for its records
 *   mark       while they are not exact: must the batch of the next change mark the saved trees as stale?
 *     needed     yes: trees may be saved, and they have no mark
 *     sent       yes, again: a batch has the mark, but may still be rolled back
 *     kept       no: the mark is durable, or nothing is saved
 */
import { MerkleForest } from "../../../merkle/merkle-forest.ts";
import type { WriteBatch, Store } from "../../../storage/store.ts";
import { type LoadedForest, type SavedForest, isMarkDurable, markIn } from "./merkle-store.ts";

type Mark = "needed" | "sent" | "kept";

export class MerklePartition implements SavedForest {
  readonly partition: number;
  forest: MerkleForest;
  isReady = false;
  isTrusted = false;
  /** The changes of replication factors that may have affected the partition (`factor-changes.ts`). */
  doubtCount = 0;
  /** The saved trees lack changes from this sequence on: `Infinity` for none, 0 where that is unknown. */
  unsavedFrom = 0;
  /** The sequence number of the batch that last saved the trees. */
  savedSequence = 0;
  /** The last sequence of the store when the scan that built them ended, or when a shipped table was added. */
  builtSequence = 0;
  /** Unix ms, 0 for never. */
  builtAtMs = 0;
  mark: Mark;
  /** Is an SSTable of shipped records being installed, and was a rebuild requested since that began? */
  install: "none" | "pending" | "disturbed" = "none";
  /** From one build to the next, ms. */
  readonly lifetimeMs: number;

  constructor(partition: number, leafCount: number, lifetimeMs: number, mark: Mark) {
    this.partition = partition;
    this.forest = new MerkleForest(leafCount);
    this.lifetimeMs = lifetimeMs;
    this.mark = mark;
  }

  /** Adopts saved trees that, with the journal, match the store. */
  load({ forest, builtAtMs, isChanged }: LoadedForest): void {
    this.replace(forest, builtAtMs, 0);
    if (!isChanged) this.unsavedFrom = Infinity;
    this.mark = "needed";
  }

  replace(forest: MerkleForest, builtAtMs: number, builtSequence: number): void {
    this.forest = forest;
    this.builtAtMs = builtAtMs;
    this.builtSequence = builtSequence;
    this.isReady = true;
    this.isTrusted = true;
    this.unsavedFrom = 0;
  }

  /** A search begins. The caller lowers `doubtCount` at its end, and the trees are then saved again. */
  doubt(): void {
    this.doubtCount++;
    this.unsavedFrom = 0;
  }

  get isExact(): boolean {
    return this.isTrusted && this.doubtCount === 0;
  }

  /** Marks the saved trees as stale in `batch`, if that is needed. */
  markIn(batch: WriteBatch, store: Store): void {
    if (this.mark === "kept") return;
    if (this.mark === "sent" && isMarkDurable(store, this.partition)) {
      this.mark = "kept";
      return;
    }
    markIn(batch, this.partition);
    this.mark = "sent";
  }

  get isToBeSaved(): boolean {
    return this.isReady && this.isExact && this.unsavedFrom !== Infinity && this.install === "none";
  }

  /** The batch with that sequence saves them. */
  saving(sequence: number): void {
    this.unsavedFrom = Infinity;
    this.savedSequence = sequence;
    this.mark = "needed";
  }

  /** A wall clock that jumped back makes it due as well. */
  isDue(nowMs: number): boolean {
    return this.isReady && Math.abs(nowMs - this.builtAtMs) > this.lifetimeMs;
  }
}
