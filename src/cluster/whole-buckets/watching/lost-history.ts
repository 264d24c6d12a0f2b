/**
 * Refuses a watcher that may have seen a change which the cluster has lost. No later change would take that one back.
 *
 *   sequence-clock/lost   u8 2 | ms varint     when the node recovered from its latest loss; 0 while it recovers
 *
 * A watcher gets states from `QUORUM` reads, and a node that went back in time fetches from the other replicas. A
 * change is therefore lost only if a quorum of its replicas went back. A node that is asked for its changes since a
 * time before its recovery asks the other replicas whether they have recovered since then too (the request `losses`).
 * A watcher's position at a node does not advance until that is known, so no marker skips the question.
 */
import { attempt, CorruptionError, HutchError } from "../../../base/errors.ts";
import { type Message, flag, message, varint } from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { hear, survey } from "../../peers/topics.ts";
import { type FeedPosition, exposedSinceMs } from "./changes-message.ts";
import { KnownStarts } from "./known-starts.ts";
import { HOURS, type SequenceClock } from "./sequence-clock.ts";

const KEY = HOURS.key("lost");
/** Its version differs from that of the hours, so their readers skip it. */
export const RECOVERED_AT: Message<number> = message(varint, 2);
/** Unix ms. The response says whether the receiver has recovered from a loss since then, or still recovers. */
export const LOSSES_QUESTION: Message<number> = message(varint, 1);
export const LOSSES_ANSWER: Message<boolean> = message(flag, 1);
const LOOK_EVERY_MS = 1000;

export class LostHistory {
  readonly #node: LocalNode;
  readonly #clock: SequenceClock;
  readonly #starts: KnownStarts;
  /** `Infinity` while the node recovers, and -1 if it has never lost anything. */
  #recoveredMs: number;
  /** Lower positions were reached before this process learned that it has to rebuild. */
  #lostSequence = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(node: LocalNode, clock: SequenceClock) {
    const { store } = node;
    const { state } = node.data;
    this.#node = node;
    this.#clock = clock;
    this.#starts = new KnownStarts(node);
    // A damaged entry did exist, and may have had any time.
    const stored = attempt(CorruptionError, () => ownEntry(store, KEY, RECOVERED_AT) ?? -1);
    this.#recoveredMs = stored || Infinity;
    if (this.#recoveredMs === Infinity) this.#lookLater();
    state.afterRestore(HOURS, () => this.#wentBack());
    state.serves.on(() => this.#look());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#starts.stop();
  }

  /**
   * Returns whether a position from a backup is missing in the store's history, and records that as a loss. A loss that
   * is known is not recorded again, because a later end would also refuse the backup that has replaced this one.
   */
  async check(position: FeedPosition): Promise<boolean> {
    if (this.#starts.includes(position)) return false;
    if (position.ms >= this.#recoveredMs) {
      this.#node.logger.error("rolled_back", { toldBy: "backup", generation: position.generation });
      await this.#wentBack();
    }
    return true;
  }

  async #wentBack(): Promise<void> {
    const { store } = this.#node;
    const { state } = this.#node.data;
    this.#recoveredMs = Infinity;
    if (state.phase === "rebuilding") this.#lostSequence = store.lastSequence + 1;
    const saved = this.#saved();
    this.#look();
    await saved;
  }

  /** The lost time ends at a time that the node believes, which is later than a step of its clock. */
  #look(): void {
    const { state } = this.#node.data;
    const { trusted } = this.#node.time;
    if (this.#recoveredMs !== Infinity || this.#isStopped) return;
    if (state.phase !== "serving" || trusted.isWrong) return this.#lookLater();
    this.#recoveredMs = this.#clock.nowMs();
    state.save({ saved: () => this.#saved() });
  }

  #lookLater(): void {
    this.#timer?.cancel();
    this.#timer = this.#node.clock.after(LOOK_EVERY_MS, () => this.#look());
  }

  async #saved(): Promise<void> {
    const ms = this.#recoveredMs === Infinity ? 0 : this.#recoveredMs;
    await this.#node.store.apply(new WriteBatch().put(KEY, RECOVERED_AT.encode(ms)));
  }

  /** For another node. Throws `DecodeError`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    return LOSSES_ANSWER.encode(LOSSES_QUESTION.decode(body) < this.#recoveredMs);
  }

  /** Whether this node has lost data that it held after the position. */
  follows(position: FeedPosition): boolean {
    const { generation, sequence } = position;
    if (generation === this.#node.identity.generation) return sequence < this.#lostSequence;
    const ms = exposedSinceMs(position);
    return ms < this.#recoveredMs;
  }

  /** For a position that a loss `follows`. Throws `too-old`, or `unavailable` if too few replicas respond to tell. */
  async expectHeldElsewhere(bucket: string, sinceMs: number): Promise<void> {
    const { view, buckets, id } = this.#node;
    const copies = view.copiesOf(buckets.get(bucket));
    const sets = view.held(copies).flatMap((partition) => view.ownerSets(partition, copies));
    const others = [...new Set(sets.flat())].filter((other) => other !== id);
    const words = await survey(others, (other) => this.#ask(other, sinceMs));
    const hasQuorum = (hasLost: (other: NodeId) => boolean): boolean =>
      sets.some(
        (set) => set.filter((one) => one === id || hasLost(one)).length >= quorumOf(set.length),
      );
    if (hasQuorum((other) => words.get(other) === true))
      throw new HutchError(
        "too-old",
        `Cannot watch bucket "${bucket}" since that time: its replicas have been restored or rolled back, ` +
          "and may have lost changes; use 0 for everything that is stored",
      );
    if (hasQuorum((other) => words.get(other) !== false))
      throw new HutchError(
        "unavailable",
        "Cannot report changes: this node has lost data, and too few other replicas respond",
      );
  }

  #ask(other: NodeId, sinceMs: number): Promise<boolean | undefined> {
    const { peers, config } = this.#node;
    const question = { topic: "losses", body: LOSSES_QUESTION.encode(sinceMs) } as const;
    return hear(peers, other, question, LOSSES_ANSWER, config.replicaTimeoutMs / 2, "client");
  }
}
