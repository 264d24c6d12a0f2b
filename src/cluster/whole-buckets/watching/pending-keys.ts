/**
 * The queue of one watch: the names of the changed keys that its client has yet to receive, each once.
 *
 *   waiting -> in the round that is being read -> delivered, or waiting again, or postponed until the next tick
 */
import { isExpiredEtag } from "../../local/node/expiry-events.ts";
import { NODE_PARAMETERS } from "../../local/node/node-parameters.ts";
import type { Marker } from "./marker.ts";
import type { ChangedName } from "./watched-nodes.ts";

/** Beyond this many keys in all queues of a node, each takes only `KEYS_MIN`. */
const NODE_KEYS_MAX = 200_000;
const KEYS_MIN = 16;

export interface PendingKey {
  readonly name: ChangedName;
  /** The nodes have reported different states. */
  isDisputed: boolean;
  isReportedExpired: boolean;
  /** Rises with the time of the report. */
  readonly number: number;
  /** The latest marker from before the report. */
  marker: Marker;
}

export class PendingKeys {
  lastNumber = 0;
  readonly #node: { pendingCount: number };
  readonly #keysMax: number;
  readonly #waiting = new Map<string, PendingKey>();
  #round: PendingKey[] = [];
  #postponed: PendingKey[] = [];
  /** This queue's part of the node's count. */
  #count = 0;

  constructor(node: { pendingCount: number }, keysMax = NODE_PARAMETERS.watchQueueKeys) {
    this.#node = node;
    this.#keysMax = keysMax;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  get hasPostponed(): boolean {
    return this.#postponed.length > 0;
  }

  get isFull(): boolean {
    return this.#count >= (this.#node.pendingCount < NODE_KEYS_MAX ? this.#keysMax : KEYS_MIN);
  }

  /** A catch-up fills only half of the room, and leaves the rest to new changes. */
  get wantsBatch(): boolean {
    return this.#count < this.#keysMax / 2 && this.#node.pendingCount < NODE_KEYS_MAX / 2;
  }

  /** It holds room that the catch-ups of other watches may need. */
  get isInTheWay(): boolean {
    return this.#count > 0 && this.#node.pendingCount >= NODE_KEYS_MAX / 4;
  }

  get oldest(): PendingKey | undefined {
    if (this.#count === 0) return undefined;
    let oldest: PendingKey | undefined;
    for (const keys of [this.#waiting.values(), this.#round, this.#postponed])
      for (const key of keys) if (key.number < (oldest?.number ?? Infinity)) oldest = key;
    return oldest;
  }

  /** A key of the current round waits again, because its read may miss this change. */
  add(name: ChangedName, marker: Marker): void {
    const isReportedExpired = isExpiredEtag(name.etag);
    this.#merge({ name, isDisputed: false, isReportedExpired, number: ++this.lastNumber, marker });
    this.#recount();
  }

  beginRound(countMax: number): readonly PendingKey[] {
    for (const [text, key] of this.#waiting) {
      this.#waiting.delete(text);
      if (this.#round.push(key) === countMax) break;
    }
    return this.#round;
  }

  /** The other keys of the round count as delivered. */
  endRound(again: readonly PendingKey[], unreadable: readonly PendingKey[]): void {
    this.#round = [];
    for (const key of again) this.#merge(key);
    this.#postponed.push(...unreadable);
    this.#recount();
  }

  retry(): void {
    if (!this.hasPostponed) return;
    for (const key of this.#postponed.splice(0)) this.#merge(key);
    this.#recount();
  }

  /** Drops all keys but those of the round. The caller has to catch up from `marker`. */
  rewind(marker: Marker): void {
    this.#waiting.clear();
    this.#postponed = [];
    for (const key of this.#round) key.marker = marker;
    this.#recount();
  }

  clear(): void {
    this.#waiting.clear();
    this.#postponed = [];
    this.endRound([], []);
  }

  #merge(key: PendingKey): void {
    const other = this.#waiting.getOrInsert(key.name.text, key);
    if (other === key) return;
    const older = key.number < other.number ? key : other;
    older.isDisputed = key.isDisputed || other.isDisputed || key.name.etag !== other.name.etag;
    older.isReportedExpired = key.isReportedExpired || other.isReportedExpired;
    this.#waiting.set(key.name.text, older);
  }

  #recount(): void {
    const count = this.#waiting.size + this.#round.length + this.#postponed.length;
    this.#node.pendingCount += count - this.#count;
    this.#count = count;
  }
}
