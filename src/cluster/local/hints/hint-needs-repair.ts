/**
 * Marks the targets whose hints were dropped, refused or unreadable. Such a target has to be repaired before its
 * responses count, so the mark survives restarts.
 *
 * In memory, each mark counts its losses, so that a repair clears only the losses from before it began. There is at
 * most one entry for each node of the cluster.
 */
import { utf8Text } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import { type VisibleIterator, WriteBatch, type Store } from "../../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { ownEntry } from "../keyspace/replica-store.ts";
import type { HintAccounts } from "./hint-accounts.ts";
import { type Message, message, u64 } from "../../../base/encoding/message-table.ts";

/** By node id. */
export const MARKS = new OwnTable("needs-repair/", {
  afterDamage: "kept",
  afterRestore: "amended",
});
/** The Unix ms of the first loss, or of the oldest hint that was held then, which may be dropped later. */
const MARK: Message<number> = message(u64, 1);

/** The reason of a loss that this node repairs itself (`backlog-repair.ts`). */
export const BACKLOG_LOSS = "backlog";

export class NeedsRepair {
  private readonly store: Store;
  private readonly clock: Clock;
  private readonly accounts: HintAccounts;
  private readonly logger: Logger;
  /** The losses of each marked target since the start. A mark that was found at startup counts as one. */
  private readonly losses = new Map<NodeId, number>();
  /** Targets whose losses are all `BACKLOG_LOSS`, and happened in this process. */
  private readonly onlyBacklog = new Set<NodeId>();
  /** Marks that are stored, or are being stored. */
  private readonly written = new Set<NodeId>();
  /** Hints were lost for unknown targets, so all nodes are marked except those that have been repaired since. */
  private areAllMarked = false;
  private readonly repaired = new Set<NodeId>();
  /** Called when a mark could not be written; a later `saved` writes it. */
  onUnsaved: () => void = () => undefined;

  constructor(store: Store, clock: Clock, logger: Logger, accounts: HintAccounts) {
    this.accounts = accounts;
    this.store = store;
    this.clock = clock;
    this.logger = logger;
  }

  load(iterator: VisibleIterator): void {
    MARKS.visit(iterator, (rest) => {
      const target = utf8Text(rest) ?? "";
      this.losses.set(target, 1);
      this.written.add(target);
    });
  }

  markAnybody(): void {
    this.areAllMarked = true;
    this.repaired.clear();
  }

  has(target: NodeId): boolean {
    return this.losses.has(target) || (this.areAllMarked && !this.repaired.has(target));
  }

  /** The time in the target's mark; 0 without one. Throws `CorruptionError`. */
  async sinceMs(target: NodeId): Promise<number> {
    await this.store.whenCached(MARKS.key(target));
    return ownEntry(this.store, MARKS.key(target), MARK) ?? 0;
  }

  isOnlyBacklog(target: NodeId): boolean {
    return this.onlyBacklog.has(target) && !this.areAllMarked;
  }

  /** The number of losses, for `clear`. */
  lossesOf(target: NodeId): number {
    return this.losses.get(target) ?? 0;
  }

  /** Adds the mark to the batch that causes the loss. Call the returned function if the batch is not applied. */
  markIn(batch: WriteBatch, target: NodeId, reason: string): () => void {
    this.lose(target, reason);
    return this.putInto(batch, target);
  }

  private putInto(batch: WriteBatch, target: NodeId): () => void {
    if (this.written.has(target)) return () => undefined;
    const sinceMs = Math.min(this.clock.wallMs(), this.accounts.of(target).oldestMs);
    batch.put(MARKS.key(target), MARK.encode(sinceMs));
    this.written.add(target);
    return () => void this.written.delete(target);
  }

  /** A loss that changes nothing in the store. */
  mark(target: NodeId, reason: string): void {
    this.lose(target, reason);
    this.saved().catch((thrown: unknown) => {
      this.logger.warn("needs_repair_not_written", { reason: messageOf(thrown) });
      this.onUnsaved();
    });
  }

  /** A loss whose mark `saved` writes. */
  lose(target: NodeId, reason: string): void {
    const before = this.lossesOf(target);
    this.losses.set(target, before + 1);
    if (reason !== BACKLOG_LOSS) this.onlyBacklog.delete(target);
    else if (before === 0) this.onlyBacklog.add(target);
    if (before === 0) this.logger.warn("hints_lost", { target, reason });
  }

  /** Settles when all marks are stored. Rejects if the disk refuses them, and the next call then tries again. */
  async saved(): Promise<void> {
    for (;;) {
      const batch = new WriteBatch();
      const undos = [...this.losses.keys()].map((target) => this.putInto(batch, target));
      if (batch.count === 0) return;
      try {
        await this.store.apply(batch);
      } catch (thrown) {
        for (const undo of undos) undo();
        throw thrown;
      }
    }
  }

  /**
   * Records that the target has been repaired.
   *
   * @param losses the result of `lossesOf` when the repair began; later losses keep the mark
   */
  async clear(target: NodeId, losses: number): Promise<void> {
    if (this.lossesOf(target) !== losses) return;
    if (this.areAllMarked) this.repaired.add(target);
    if (!this.losses.delete(target)) return;
    this.onlyBacklog.delete(target);
    this.written.delete(target);
    await this.store.apply(new WriteBatch().delete(MARKS.key(target)));
  }
}
