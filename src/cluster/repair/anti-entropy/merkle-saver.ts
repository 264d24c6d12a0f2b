/**
 * Saves the trees that have changed, and then deletes the pages of the journal that they contain.
 *
 * Invariant: a page is deleted only in or after a batch that saves or marks each tree that lacks one of its changes.
 * A save that fails is logged and costs nothing but a longer journal.
 */
import { messageOf } from "../../../base/errors.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { MerkleJournal } from "./merkle-journal.ts";
import type { MerklePartition } from "./merkle-partition.ts";
import { saveIn } from "./merkle-store.ts";

type NodeParts = NodeWith<"logger" | "store">;

/**
 * A journal of this size starts a save; it grows on while that runs. It has a million changes, and twice the bytes of
 * the trees that the save writes.
 */
export const JOURNAL_BYTES_MAX = 16 * 1024 * 1024;

/** The trees of a node, as the saver sees them. */
export interface HeldForests {
  readonly held: ReadonlyMap<number, MerklePartition>;
  readonly journal: MerkleJournal;
  /** A fingerprint of everything that determines the hashes and their leaves. */
  readonly basis: number;
  readonly counters: { saved: number };
}

export class MerkleSaver {
  private readonly node: NodeParts;
  private readonly trees: HeldForests;
  private saving: Promise<void> = Promise.resolve();
  /** Saves that run or wait. */
  private saveCount = 0;
  /** The size of the journal after the last save, so that a failed save is not retried at every write. */
  private bytesLeft = 0;

  constructor(node: NodeParts, trees: HeldForests) {
    this.node = node;
    this.trees = trees;
  }

  /** Resolves when every tree that can be saved has been. The save begins in a later microtask. */
  save(): Promise<void> {
    this.saveCount++;
    this.saving = this.saving.then(async () => {
      await this.saveAll();
      this.bytesLeft = this.trees.journal.bytes;
      this.saveCount--;
    });
    return this.saving;
  }

  saveIfJournalIsFull(): void {
    const { bytes } = this.trees.journal;
    if (bytes >= JOURNAL_BYTES_MAX && bytes > this.bytesLeft && this.saveCount === 0)
      void this.save();
  }

  private async saveAll(): Promise<void> {
    const { store } = this.node;
    const sequence = store.lastSequence;
    for (const held of [...this.trees.held.values()])
      if (held.isToBeSaved && !(await this.saveOne(held))) return;
    // A rollback may have lowered the sequence meanwhile.
    await this.trim(Math.min(sequence, store.lastSequence));
  }

  /** Returns false if the store refused the write. */
  async saveOne(held: MerklePartition): Promise<boolean> {
    const { store, logger } = this.node;
    const { trees } = this;
    try {
      // A save lets the journal shrink, which deletes and collection keep adding to.
      for (let wait = store.admit("delete"); wait !== undefined; wait = store.admit("delete"))
        await wait;
      if (!held.isToBeSaved || trees.held.get(held.partition) !== held) return true;
      const batch = new WriteBatch();
      saveIn(batch, held.partition, trees.basis, held);
      held.saving(store.lastSequence + 1);
      await store.apply(batch);
      trees.counters.saved++;
      return true;
    } catch (thrown) {
      held.unsavedFrom = 0;
      logger.warn("tree_not_saved", { partition: held.partition, reason: messageOf(thrown) });
      return false;
    }
  }

  /** A full disk has rolled batches back, and saves may be among them. */
  rolledBack(): void {
    const { lastSequence } = this.node.store;
    for (const held of this.trees.held.values()) {
      if (held.savedSequence <= lastSequence) continue;
      held.savedSequence = 0;
      held.unsavedFrom = 0;
    }
  }

  private async trim(sequence: number): Promise<void> {
    const { store, logger } = this.node;
    const { held, journal } = this.trees;
    const batch = new WriteBatch();
    journal.trimIn(batch, sequence);
    if (batch.count === 0) return;
    try {
      for (const partition of held.values())
        if (partition.unsavedFrom <= sequence) partition.markIn(batch, store);
      await store.apply(batch);
      journal.trimmed(sequence);
    } catch (thrown) {
      logger.warn("tree_journal_not_trimmed", { reason: messageOf(thrown) });
    }
  }
}
