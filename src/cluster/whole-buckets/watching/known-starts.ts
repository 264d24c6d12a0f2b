/**
 * The starts of this node that its store knows. They tell whether a position of its feed is in the store's history.
 * The disk of a single node, or those of a whole cluster, can be reverted in place without any member noticing, and
 * then the positions in a backup are the only evidence.
 *
 *   sequence-clock/starts   u8 2 | list: generation varint, sequence varint     the oldest first
 *
 * A position is durable before it is told, so the next start finds at least its sequence number. After a revert, either
 * that start has found less, or the position's generation is missing. Later writes and starts change neither.
 */
import { CorruptionError, attempt, messageOf } from "../../../base/errors.ts";
import {
  type ValueOf,
  list,
  message,
  struct,
  varint,
} from "../../../base/encoding/message-table.ts";
import type { Timer } from "../../../ports/clock.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { FeedPosition } from "./changes-message.ts";
import { HOURS } from "./sequence-clock.ts";

const KEY = HOURS.key("starts");
/** A position from before these starts counts as lost. */
const STARTS_MAX = 1024;
const RETRY_MS = 1000;

/** `sequence` is the last one that the store had when the generation began. */
const start = struct({ generation: varint, sequence: varint });
/** Its version differs from that of the hours, so their readers skip it. */
const STARTS = message(list(start, STARTS_MAX), 2);

export class KnownStarts {
  readonly #node: LocalNode;
  readonly #starts: readonly ValueOf<typeof start>[];
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(node: LocalNode) {
    const { store, identity } = node;
    const { previousGeneration } = node.ports.directory;
    const stored = attempt(CorruptionError, () => ownEntry(store, KEY, STARTS)) ?? [];
    const starts = stored.filter(({ generation }) => generation < identity.generation);
    const sequence = store.openedSequence;
    // That start was the first, was cut short, or was one of a release without this entry.
    if (previousGeneration > (starts.at(-1)?.generation ?? 0))
      starts.push({ generation: previousGeneration, sequence });
    this.#node = node;
    this.#starts = [...starts, { generation: identity.generation, sequence }].slice(-STARTS_MAX);
    if (starts.length > 0) void this.#save();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Whether the store has been at this position. One that is only a time, or older than the entry, is believed. */
  includes({ generation, sequence }: FeedPosition): boolean {
    const starts = this.#starts;
    if (generation === 0) return true;
    if (generation < starts[0]!.generation) return starts.length < STARTS_MAX;
    const at = starts.findIndex((one) => one.generation === generation);
    return at >= 0 && sequence <= (starts[at + 1]?.sequence ?? Infinity);
  }

  async #save(): Promise<void> {
    const { store, clock, logger } = this.#node;
    try {
      await store.apply(new WriteBatch().put(KEY, STARTS.encode(this.#starts)));
    } catch (thrown) {
      logger.debug("start_not_stored", { reason: messageOf(thrown) });
      if (!this.#isStopped) this.#timer = clock.after(RETRY_MS, () => void this.#save());
    }
  }
}
