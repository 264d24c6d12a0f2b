/**
 * What this node knows of the trees of one partition: how they stand to the store, and to what is saved of them.
 *
 *   isReady    they were loaded or built once
 *   isTrusted  they are as the store is; false from the moment at which somebody asks for them to be built again
 *   mark       while they are not trusted: must the next change say in its batch that the saved trees are useless?
 *     needed     yes: something may be saved, and nothing says that it is behind
 *     sent       yes, once more: a batch said so, but the disk may still take that batch back
 *     kept       no: it is said for good, or nothing is saved
 */
import { MerkleForest } from "../../merkle/merkle-forest.ts";
import type { WriteBatch, Store } from "../../storage/store.ts";
import { type LoadedForest, type SavedForest, isMarkDurable, markIn } from "./merkle-store.ts";

type Mark = "needed" | "sent" | "kept";

export class MerklePartition implements SavedForest {
  readonly partition: number;
  forest: MerkleForest;
  isReady = false;
  isTrusted = false;
  /** The saved trees lack changes from this sequence on: `Infinity` for none, 0 where that is unknown. */
  unsavedFrom = 0;
  /** Of the batch that saved them last. */
  savedSequence = 0;
  /** The last sequence of the store when the scan that built them ended. */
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

  /** The saved trees and the journal are as the store is. */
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

  /** Says in `batch`, where that is needed, that what is saved is behind. */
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
    return (
      this.isReady && this.isTrusted && this.unsavedFrom !== Infinity && this.install === "none"
    );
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
