/**
 * The durable upper bound of the node's hybrid logical clock. A write gets a tick above it only if the same batch
 * raises it, so after a restart the clock starts above every dot assigned before.
 */
import { CorruptionError } from "../../../base/errors.ts";
import type { Logger } from "../../../ports/logger.ts";
import { WriteBatch, type Store } from "../../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { ownEntry } from "../keyspace/replica-store.ts";
import { type Message, message, u64 } from "../../../base/encoding/message-table.ts";

export const CEILING = new OwnTable("hlc-ceiling", {
  afterDamage: "rewritten",
  afterRestore: "kept",
});
const FORMAT: Message<number> = message(u64, 1);
/**
 * How far ahead the ceiling is set: about half a second of ticks. A smaller value means more writes of it, and a larger
 * one a bigger jump at restart.
 */
const LEASE = 1_000_000;

export class ClockCeiling {
  stored: number;

  constructor(store: Store, logger: Logger) {
    this.stored = readCeiling(store, logger);
  }

  /** Raises the ceiling in `batch` if `tick` has passed it. */
  raiseIn(batch: WriteBatch, tick: number): void {
    if (tick <= this.stored) return;
    this.stored = tick + LEASE;
    batch.put(CEILING.start, FORMAT.encode(this.stored));
  }

  /** Replaces the ceiling, even by a lower one. Resolves when it is durable. */
  async rewrite(store: Store, tick: number): Promise<void> {
    const batch = new WriteBatch();
    this.stored = 0;
    this.raiseIn(batch, Math.max(1, tick));
    await store.apply(batch);
  }

  /** The store has rolled back a batch that raised the ceiling. Storing the ceiling again is harmless. */
  takenBack(before: number): void {
    this.stored = Math.min(this.stored, before);
  }
}

/**
 * If the ceiling is lost with a corrupt SSTable, the clock starts afresh. That is safe: the node then has a new
 * incarnation, so no dot is reused, and a write is always stamped above all versions of its key.
 */
function readCeiling(store: Store, logger: Logger): number {
  try {
    return ownEntry(store, CEILING.start, FORMAT) ?? 0;
  } catch (thrown) {
    if (!(thrown instanceof CorruptionError)) throw thrown;
    logger.error("clock_ceiling_lost", { reason: thrown.message });
    return 0;
  }
}
