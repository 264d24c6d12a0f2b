/**
 * Keeps tombstones for recovery points. An import, a restore or a linked cluster may delete a key with a tombstone that
 * is already older than gc-delay. It could be collected before the next point, which would then keep the deleted value.
 *
 *   sequence-clock/hold   u8 2 | ms varint     the end of the hold
 *
 * Invariant: while a marker of this node is valid, a record is collected only after it has been stored here for
 * gc-delay.
 */
import { CorruptionError, HutchError, attempt } from "../../../base/errors.ts";
import { type Message, message, varint } from "../../../base/encoding/message-table.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { HOURS, type SequenceClock } from "../watching/sequence-clock.ts";

type NodeParts = NodeWith<"config" | "store" | "time">;

const KEY = HOURS.key("hold");
/** Its version differs from that of the hours, so their readers skip it. */
const HELD_UNTIL: Message<number> = message(varint, 2);
/** The hold lasts this many times gc-delay, so that few points have to store it. */
const DELAYS = 1.125;

export class TombstoneHold {
  readonly #node: NodeParts;
  readonly #clock: SequenceClock;
  #untilMs: number;
  #storedMs = 0;

  constructor(node: NodeParts, clock: SequenceClock) {
    this.#node = node;
    this.#clock = clock;
    const stored = attempt(CorruptionError, () => ownEntry(node.store, KEY, HELD_UNTIL) ?? 0);
    // The entry may be damaged, or have been written under a wrong clock.
    this.#untilMs = Math.min(stored ?? Infinity, this.#endMs());
    node.time.horizon.hold = this;
  }

  keeps(sequence: number): boolean {
    if (this.#untilMs === 0) return false;
    const nowMs = this.#clock.nowMs();
    if (nowMs > this.#untilMs) return false;
    return sequence > this.#clock.sequenceAt(nowMs - this.#node.config.gcDelayMs);
  }

  async renew(): Promise<void> {
    const untilMs = (this.#untilMs = this.#endMs());
    if (this.#storedMs > this.#clock.nowMs() + this.#node.config.gcDelayMs) return;
    try {
      await this.#node.store.apply(new WriteBatch().put(KEY, HELD_UNTIL.encode(untilMs)));
      this.#storedMs = untilMs;
    } catch (thrown) {
      // A full disk must not stop backups. The hold is in memory, and the next point stores it.
      if (!(thrown instanceof HutchError) || thrown.code !== "disk-full") throw thrown;
    }
  }

  #endMs(): number {
    return Math.ceil(this.#clock.nowMs() + DELAYS * this.#node.config.gcDelayMs);
  }
}
