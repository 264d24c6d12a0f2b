/**
 * The Merkle trees of one node: one per partition that it holds and replication factor in use there. They always match
 * the store.
 *
 *   change    every change of a record is toggled into its tree and added to the journal, in the batch of the record;
 *             a batch that a full disk rolls back is toggled out again
 *   save      trees go to the store from time to time and at a clean stop, which empties the journal
 *   start     loads the saved trees and replays the journal; builds the others from their partitions while the node
 *             serves
 *   rebuild   builds trees again: on request, after damage, when records change their replication factor, and slowly
 *             every 14 to 18 days
 *
 * Nothing blocks on this work: a tree that is not ready is left out of comparisons. For repair, a tree only says where
 * to look for differences, so one that is wrong for a while costs work but no data.
 *
 * Invariant: a tree whose root `exactRootOf` returns matches the store, because linearizability depends on it
 * (`strong/up-to-date.ts`). Whatever loses a record, or writes one past the tree, withdraws the root first:
 *
 *   damage and healing           `damaged`, and no root while the partition has a lost range
 *   a dropped partition          `forget`; the node does not vote until the drop has ended (`left-over.ts`)
 *   a shipped table              `beginInstall` marks the saved trees, and `addTable` follows in the table's turn
 *   a rollback                   `takenBack`
 *   another replication factor   `bucketsChanged`; the root names the factors that it was computed for
 *   a copy, `hutch repair`       `load` takes no saved tree
 *   a crash                      the journal is in the batches of the records
 *
 * A change costs two entry hashes, a leaf, a toggle and one small entry in its batch.
 */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EntryHasher } from "../../../merkle/entry-hash.ts";
import type { MerkleForest } from "../../../merkle/merkle-forest.ts";
import { MerkleTree, leafCountFor } from "../../../merkle/merkle-tree.ts";
import type { Timer } from "../../../ports/clock.ts";
import { unattended } from "../../../ports/logger.ts";
import { type LostRange, WriteBatch } from "../../../storage/store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { TreeId } from "./exchange-codec.ts";
import { FactorChanges } from "./factor-changes.ts";
import { type LeafChange, MERKLE, MerkleJournal } from "./merkle-journal.ts";
import { MerklePartition } from "./merkle-partition.ts";
import { MerkleRebuilder } from "./merkle-rebuild.ts";
import { type HeldForests, MerkleSaver } from "./merkle-saver.ts";
import { forgetIn, loadForests, touchesPartition } from "./merkle-store.ts";
import type { RecordObserver } from "../../local/replica/record-writer.ts";

/** The interval between saves, unless the journal fills up earlier. */
export const SAVE_INTERVAL_MS = 10 * 60_000;
const DAY_MS = 86_400_000;
/** A tree is built again at this age and up to the spread later, so that not all are due at once. */
export const LIFETIME_MS = 14 * DAY_MS;
export const LIFETIME_SPREAD_MS = 4 * DAY_MS;

/** A change whose batch is still being built. It gets its sequence number when the batch is applied. */
interface OpenChange extends LeafChange {
  sequence: number;
  readonly internalKey: Uint8Array;
}

/** Never added to. */
const NO_CHANGES: OpenChange[] = [];

export class MerkleIndex implements RecordObserver, HeldForests {
  readonly leafCount: number;
  /** For the metrics. */
  readonly counters = { changes: 0, loaded: 0, saved: 0 };
  private readonly node: LocalNode;
  private readonly hasher: EntryHasher;
  readonly held = new Map<number, MerklePartition>();
  readonly journal: MerkleJournal;
  private readonly saver: MerkleSaver;
  readonly rebuilder: MerkleRebuilder;
  private readonly emptyTree: MerkleTree;
  private copiesVersion: number;
  private readonly factorChanges: FactorChanges;
  /** The batch that is being built, and its changes. */
  private openBatch: WriteBatch | undefined;
  private openChanges: OpenChange[] = [];
  /** The changes of batches that were interrupted by another one, or abandoned. */
  private interrupted: WeakMap<WriteBatch, OpenChange[]> | undefined;
  private saveTimer: Timer | undefined;
  /** A partition that is not held may have a saved tree that is wrong: after damage, and after `forget`. */
  private isAnythingSaved = false;

  /** Loads the trees and the journal that were saved before the restart. */
  constructor(node: LocalNode) {
    const { q, clusterSecret } = node.identity;
    this.node = node;
    this.leafCount = leafCountFor(q);
    this.hasher = new EntryHasher(clusterSecret, this.leafCount);
    this.emptyTree = new MerkleTree(this.leafCount);
    this.copiesVersion = node.cluster.copies.version();
    this.factorChanges = new FactorChanges(node, node.cluster.copies.unusual());
    this.rebuilder = new MerkleRebuilder(node, this.hasher, (partition, forest) =>
      this.built(partition, forest),
    );
    this.journal = new MerkleJournal(node.store);
    this.saver = new MerkleSaver(node, this);
    this.load();
    node.store.onRollback(() => {
      this.saver.rolledBack();
      this.takenBack();
    });
  }

  private load(): void {
    const { store } = this.node;
    const { state } = this.node.data;
    const loaded = loadForests(store, this.journal, this.leafCount, this.basis);
    const { forests, behind, unusable, isDamaged } = loaded;
    this.isAnythingSaved = isDamaged;
    for (const [partition, saved] of forests) {
      const held = this.add(partition);
      // A copy may have been through `hutch repair`, which drops records that the saved trees still count.
      if (state.hasStartedFromCopy) held.mark = "needed";
      else held.load(saved);
    }
    for (const partition of behind) this.add(partition);
    for (const partition of unusable) this.add(partition).mark = "needed";
    this.counters.loaded = state.hasStartedFromCopy ? 0 : forests.size;
  }

  get basis(): number {
    return (this.hasher.fingerprint ^ this.copiesVersion) >>> 0;
  }

  private add(partition: number): MerklePartition {
    const lifetimeMs = LIFETIME_MS + (this.node.ports.random.u32() / 2 ** 32) * LIFETIME_SPREAD_MS;
    const mark = this.isAnythingSaved ? "needed" : "kept";
    const held = new MerklePartition(partition, this.leafCount, lifetimeMs, mark);
    this.held.set(partition, held);
    return held;
  }

  /** Starts building and saving. @param partitions all that this node holds; the trees of others are dropped */
  start(partitions: readonly number[]): void {
    const wanted = new Set(partitions);
    for (const partition of [...this.held.keys()])
      if (!wanted.has(partition)) this.forget(partition);
    for (const partition of wanted) if (!this.held.has(partition)) this.add(partition);
    this.request(
      [...this.held.values()].filter(({ isReady }) => !isReady),
      "start",
    );
    this.rebuilder.start();
    this.scheduleSave();
  }

  /** Stops the background work and saves the unsaved trees. Changes are still tracked afterwards. */
  async close(): Promise<void> {
    this.saveTimer?.cancel();
    this.rebuilder.stop();
    this.factorChanges.stop();
    await this.save();
  }

  /** See `RecordObserver`. The trees change when `applying` is called for the batch. */
  changing(
    batch: WriteBatch,
    partition: number,
    n: number,
    internalKey: Uint8Array,
    before: Uint8Array | undefined,
    after: Uint8Array | undefined,
  ): void {
    const { hasher } = this;
    let low = 0;
    let high = 0;
    if (before !== undefined) {
      hasher.hash(internalKey, before);
      low = hasher.low;
      high = hasher.high;
    }
    if (after !== undefined) {
      hasher.hash(internalKey, after);
      low ^= hasher.low;
      high ^= hasher.high;
    }
    const leaf = hasher.leafOf(internalKey);
    this.changesOf(batch).push({ sequence: 0, partition, copies: n, leaf, low, high, internalKey });
  }

  private changesOf(batch: WriteBatch): OpenChange[] {
    if (batch === this.openBatch) return this.openChanges;
    if (this.openChanges.length > 0)
      (this.interrupted ??= new WeakMap()).set(this.openBatch!, this.openChanges);
    this.openBatch = batch;
    this.openChanges = this.interrupted?.get(batch) ?? [];
    return this.openChanges;
  }

  /** See `RecordObserver`. */
  applying(batch: WriteBatch): void {
    const changes = this.changesOf(batch);
    this.openBatch = undefined;
    this.openChanges = NO_CHANGES;
    if (changes.length === 0) return;
    // First, because adopting a partition may apply a batch of its own.
    this.prepare(batch, changes);
    const sequence = this.node.store.lastSequence + 1;
    for (const change of changes) {
      const { partition, copies, leaf, low, high } = change;
      const held = this.held.get(partition)!;
      change.sequence = sequence;
      held.forest.toggle(copies, leaf, low, high);
      held.unsavedFrom = Math.min(held.unsavedFrom, sequence);
      this.rebuilder.buildOf(partition)?.changing(change.internalKey, copies, leaf, low, high);
    }
    this.counters.changes += changes.length;
    this.journal.append(batch, changes);
    this.saver.saveIfJournalIsFull();
  }

  /** Holds every partition that changes, and marks those that are not trusted, once for each run of changes. */
  private prepare(batch: WriteBatch, changes: readonly LeafChange[]): void {
    let previous = -1;
    for (const { partition } of changes) {
      if (partition === previous) continue;
      previous = partition;
      const held = this.held.get(partition) ?? this.adopt(partition);
      if (!held.isExact) held.markIn(batch, this.node.store);
    }
  }

  /**
   * An SSTable of shipped records will be installed after `batch`. The journal will not have them, so the saved
   * trees count as behind from this batch on, and none is saved before `endInstall`.
   */
  beginInstall(batch: WriteBatch, partition: number): void {
    const held = this.held.get(partition) ?? this.adopt(partition);
    held.unsavedFrom = 0;
    held.markIn(batch, this.node.store);
    held.install = held.isTrusted ? "pending" : "disturbed";
  }

  /** The table has become visible in this turn. A rebuild that may have passed its keys has to begin anew. */
  addTable({ partition, n }: TreeId, hashes: MerkleTree): void {
    const held = this.held.get(partition) ?? this.add(partition);
    hashes.forEachLeaf((leaf, low, high) => held.forest.toggle(n, leaf, low, high));
    held.builtSequence = this.node.store.lastSequence;
    const isScanned = this.rebuilder.buildOf(partition) !== undefined;
    if (held.install !== "pending" || isScanned) this.request([held], "shipped table");
  }

  /** The table is installed, or will never be. A save now spares the partition a rebuild after a crash. */
  endInstall(partition: number): void {
    const held = this.held.get(partition);
    if (held === undefined) return;
    held.install = "none";
    void this.saver.saveOne(held);
  }

  /** Handles the first record of a partition for which `hold` was never called. */
  private adopt(partition: number): MerklePartition {
    const held = this.add(partition);
    this.request([held], "first record");
    return held;
  }

  /** Toggles out the changes of all batches that the store has refused or rolled back. */
  takenBack(): void {
    const scanned = new Set<MerklePartition>();
    for (const { sequence, partition, copies, leaf, low, high } of this.journal.rollBack()) {
      const held = this.held.get(partition);
      if (held === undefined) continue;
      held.forest.toggle(copies, leaf, low, high);
      // A scan has seen the record, perhaps with another replication factor or after damage.
      if (held.builtSequence >= sequence || this.rebuilder.buildOf(partition) !== undefined)
        scanned.add(held);
      // The write may have superseded a shipped record, which the table has and its hashes lack.
      if (held.install !== "none") scanned.add(held);
    }
    for (const held of scanned) void this.distrust(held, "batch taken back");
  }

  /** This node holds the partition from now on. */
  hold(partition: number): void {
    if (!this.held.has(partition)) this.request([this.add(partition)], "new partition");
  }

  /**
   * This node no longer holds the partition. Call this before its records are dropped, and again if one has arrived
   * meanwhile.
   */
  forget(partition: number): void {
    this.held.delete(partition);
    this.isAnythingSaved = true; // the disk may refuse the batch
    this.rebuilder.cancel(partition);
    const batch = new WriteBatch();
    forgetIn(batch, partition);
    this.applyQuietly(batch, "tree_not_forgotten");
  }

  /**
   * Resolves when the partition's trees have been built from a scan that began after this call. Rejects with the scan's
   * error, or with `shutting-down`.
   */
  rebuild(partition: number, reason: string): Promise<void> {
    const held = this.held.get(partition) ?? this.add(partition);
    this.mark([held]);
    return this.distrust(held, reason);
  }

  rebuildAll(reason: string): void {
    this.node.logger.info("trees_to_be_rebuilt", { reason, partitions: this.held.size });
    this.request([...this.held.values()], reason);
  }

  /** Part of the store was lost, or has been restored. */
  damaged(ranges: readonly LostRange[]): void {
    if (ranges.some((range) => MERKLE.meets(range))) {
      this.isAnythingSaved = true;
      for (const held of this.held.values()) held.mark = "needed";
      return this.rebuildAll("damage");
    }
    const touched = [...this.held.values()].filter(({ partition }) =>
      ranges.some((range) => touchesPartition(range, partition)),
    );
    this.request(touched, "damage");
  }

  /** Returns true if a bucket has a new replication factor. Its records then belong in other trees. */
  bucketsChanged(): boolean {
    const version = this.node.cluster.copies.version();
    if (version === this.copiesVersion) return false;
    this.copiesVersion = version;
    const doubted = new Map(this.held);
    this.mark([...doubted.values()]);
    for (const held of doubted.values()) held.doubt();
    void this.rebuildAffected(doubted);
    return true;
  }

  /**
   * No tree counts as exact until the search has ended. The others are then saved again, because their saved form has
   * the old `basis`, and a crash would cost their rebuild.
   */
  private async rebuildAffected(doubted: ReadonlyMap<number, MerklePartition>): Promise<void> {
    const { cluster, logger } = this.node;
    // The snapshot lacks the records of a table that is being installed, whose hashes have the old factor.
    const installing = [...doubted.values()].filter(({ install }) => install !== "none");
    // If the search fails, all of them count as affected.
    let partitions: readonly number[] = [...doubted.keys()];
    await unattended(logger, "trees_not_searched", async () => {
      partitions = await this.factorChanges.affected(cluster.copies.unusual(), partitions);
    });
    const found = new Set([...installing, ...partitions.flatMap((at) => doubted.get(at) ?? [])]);
    const affected = [...found].filter((held) => this.held.get(held.partition) === held);
    const reason = "copies of a bucket";
    if (affected.length > 0)
      logger.info("trees_to_be_rebuilt", { reason, partitions: affected.length });
    for (const held of affected) void this.distrust(held, reason);
    for (const held of doubted.values()) held.doubtCount--;
    if (!this.factorChanges.isStopped) await this.save();
  }

  /** The partitions whose trees wait to be built, or for a search that may find them wrong. */
  get pendingCount(): number {
    return this.factorChanges.searchCount > 0 ? this.held.size : this.rebuilder.pendingCount;
  }

  private request(partitions: readonly MerklePartition[], reason: string): void {
    this.mark(partitions);
    for (const held of partitions) void this.distrust(held, reason);
  }

  /** Invalidates the saved trees of these partitions. */
  private mark(partitions: readonly MerklePartition[]): void {
    const batch = new WriteBatch();
    for (const held of partitions) held.markIn(batch, this.node.store);
    if (batch.count > 0) this.applyQuietly(batch, "trees_not_marked");
  }

  private distrust(held: MerklePartition, reason: string): Promise<void> {
    held.isTrusted = false;
    if (held.install === "pending") held.install = "disturbed";
    return this.rebuilder.request(held.partition, reason);
  }

  /** A batch without which a crash costs at most a needless difference or a needless rebuild. */
  private applyQuietly(batch: WriteBatch, event: string): void {
    void unattended(this.node.logger, event, () => this.node.store.apply(batch));
  }

  private async built(partition: number, forest: MerkleForest): Promise<void> {
    const held = this.held.get(partition);
    if (held === undefined) return;
    held.replace(forest, this.node.clock.wallMs(), this.node.store.lastSequence);
    await this.saver.saveOne(held);
  }

  /** Resolves when every tree that can be saved has been. A failure is logged. */
  save(): Promise<void> {
    return this.saver.save();
  }

  /** Half to one and a half times the interval, so that nodes do not save together. */
  private scheduleSave(): void {
    const { clock } = this.node;
    const { random } = this.node.ports;
    const delayMs = SAVE_INTERVAL_MS * (0.5 + random.u32() / 2 ** 32);
    this.saveTimer = clock.after(delayMs, () => {
      this.scheduleSave();
      void this.save();
      this.rebuildOld();
    });
  }

  /** The old trees stay trusted and saved meanwhile: nothing is known to be wrong with them. */
  private rebuildOld(): void {
    const nowMs = this.node.clock.wallMs();
    for (const held of this.held.values())
      if (held.isTrusted && held.isDue(nowMs)) this.rebuilder.refresh(held.partition);
  }

  /** Every tree that has entries, of ready partitions and others. */
  trees(): TreeId[] {
    const names: TreeId[] = [];
    for (const [partition, { forest }] of this.held)
      for (const n of forest.trees.keys()) names.push({ partition, n });
    return names;
  }

  /** All trees of a partition become ready together, including empty ones. */
  isReady(partition: number): boolean {
    return this.held.get(partition)?.isReady ?? false;
  }

  /** The trees are ready and match the store: no rebuild is pending. */
  isTrusted(partition: number): boolean {
    const held = this.held.get(partition);
    return held !== undefined && held.isReady && held.isExact;
  }

  /** The `basis` and the root, as three u32. Returns `undefined` while the tree or the store may lack a record. */
  exactRootOf(partition: number, n: number): Uint8Array | undefined {
    const isLost = this.node.store.lostRanges.some((range) => touchesPartition(range, partition));
    if (isLost || !this.isTrusted(partition)) return undefined;
    const writer = new ByteWriter(12);
    for (const word of [this.basis, ...this.tree(partition, n).root()]) writer.u32(word);
    return writer.view();
  }

  /** The caller must not modify the tree. It is empty if the partition is not held. */
  tree(partition: number, n: number): MerkleTree {
    return this.held.get(partition)?.forest.trees.get(n) ?? this.emptyTree;
  }

  leafOf(internalKey: Uint8Array): number {
    return this.hasher.leafOf(internalKey);
  }

  /** @param record encoded */
  entryHash(internalKey: Uint8Array, record: Uint8Array): readonly [low: number, high: number] {
    this.hasher.hash(internalKey, record);
    return [this.hasher.low, this.hasher.high];
  }

  get memoryBytes(): number {
    let bytes = 0;
    for (const { forest } of this.held.values()) bytes += forest.memoryBytes;
    return bytes;
  }
}
