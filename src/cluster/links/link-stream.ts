/**
 * Streams writes to another cluster as soon as they are acknowledged here.
 *
 * The number of requests in flight is limited. Further writes wait, and are sent together in the next free slot. A
 * write that exceeds the queue or fails is dropped, because its record would grow stale, and a limited number of such
 * keys is remembered. These keys are read again when the other cluster responds (`catchUp`), and the check finds all
 * others (`link-check.ts`). Only a client that asked for `EACH_QUORUM` waits for the stream.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { HutchError } from "../../base/errors.ts";
import type { ClientRequests } from "../interface/clients/client-requests.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import { forEachConcurrently } from "../peers/pacing/for-each-concurrently.ts";
import { type FarCluster, FarFailure } from "./far-cluster.ts";
import { type LinkedState, type LinkOutcome, STATES_MAX } from "./link-messages.ts";

type NodeParts = NodeWith<"config" | "nowMs">;

const SLOTS = 16;
const BATCH_BYTES_MAX = 1024 * 1024;
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
/** The maximum number of remembered keys whose writes did not arrive. The check repairs the rest. */
const MISSED_MAX = 4096;
const READS_AT_ONCE = 16;
const READ_TIMEOUT_MS = 2000;

export interface ReadState extends LinkedState {
  /** The time at which the state was read, in Unix ms. */
  readonly readAtMs: number;
}

interface Waiting extends ReadState {
  /** `undefined` means that the outcome is unknown. */
  readonly settle: (outcome: LinkOutcome | undefined) => void;
}

export class LinkStream {
  readonly counters = { sent: 0, dropped: 0 };
  /** The Unix ms since which the other cluster may lack writes; 0 if it lacks none. */
  behindSinceMs = 0;
  readonly #node: NodeParts;
  readonly #clients: ClientRequests;
  readonly #far: FarCluster;
  #waiting: Waiting[] = [];
  #waitingBytes = 0;
  #inFlight = 0;
  #missed: Uint8Array[] = [];
  /** The Unix ms of the last missed write whose key is not remembered. */
  #forgotMs = 0;
  #isCatchingUp = false;

  constructor(node: NodeParts, clients: ClientRequests, far: FarCluster) {
    this.#node = node;
    this.#clients = clients;
    this.#far = far;
  }

  /** The stream takes ownership of the bytes. Resolves to `undefined` if it is unknown whether the state arrived. */
  deliver(state: ReadState): Promise<LinkOutcome | undefined> {
    return new Promise((settle) => this.#add({ ...state, settle }));
  }

  /** Sends the current states of the missed keys, once the other cluster responds again. Never rejects. */
  async catchUp(): Promise<void> {
    if (this.#missed.length === 0 || this.#isCatchingUp) return;
    this.#isCatchingUp = true;
    const missed = this.#missed;
    this.#missed = [];
    await forEachConcurrently(READS_AT_ONCE, missed, (key) => this.#sendAgain(key));
    this.#isCatchingUp = false;
    if (this.#missed.length === 0 && this.#forgotMs === 0) this.behindSinceMs = 0;
  }

  async #sendAgain(key: Uint8Array): Promise<void> {
    const readAtMs = this.#node.nowMs();
    try {
      const record = await this.#clients.keys.stateOf(this.#far.bucket, key, READ_TIMEOUT_MS);
      if (record !== undefined) await this.deliver({ key, record, readAtMs });
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      this.#miss(key, readAtMs);
    }
  }

  /** Records that a check which began at `beganMs` has completed. */
  checked(beganMs: number): void {
    if (this.#forgotMs >= beganMs) return;
    this.#forgotMs = 0;
    if (this.#missed.length === 0 && !this.#isCatchingUp) this.behindSinceMs = 0;
  }

  #add(item: Waiting): void {
    const isFull = this.#waitingBytes + item.record.length > WAITING_BYTES_MAX;
    if (!this.#far.isUp || (isFull && this.#waiting.length > 0)) return this.#drop([item]);
    this.#waiting.push(item);
    this.#waitingBytes += item.record.length;
    this.#next();
  }

  #next(): void {
    while (this.#inFlight < SLOTS && this.#waiting.length > 0) {
      this.#inFlight++;
      void this.#sendBatch(this.#takeBatch()).finally(() => {
        this.#inFlight--;
        this.#next();
      });
    }
  }

  #takeBatch(): readonly Waiting[] {
    let count = 0;
    let bytes = 0;
    while (count < this.#waiting.length && count < STATES_MAX) {
      const { length } = this.#waiting[count]!.record;
      if (count > 0 && bytes + length > BATCH_BYTES_MAX) break;
      bytes += length;
      count++;
    }
    this.#waitingBytes -= bytes;
    return this.#waiting.splice(0, count);
  }

  async #sendBatch(batch: readonly Waiting[]): Promise<void> {
    const { linkTimeoutMs } = this.#node.config;
    try {
      const readAtMs = Math.min(...batch.map((state) => state.readAtMs));
      const outcomes = await this.#far.store(batch, readAtMs, linkTimeoutMs);
      this.#drop(batch.filter((_, at) => outcomes[at] === "later"));
      this.counters.sent += outcomes.filter((outcome) => outcome === "stored").length;
      batch.forEach(({ settle }, at) => settle(outcomes[at]));
    } catch (thrown) {
      if (!(thrown instanceof FarFailure || thrown instanceof DecodeError)) throw thrown;
      this.#drop(batch);
    }
  }

  #drop(items: readonly Waiting[]): void {
    this.counters.dropped += items.length;
    for (const { key, readAtMs, settle } of items) {
      this.#miss(key, readAtMs);
      settle(undefined);
    }
  }

  #miss(key: Uint8Array, sinceMs: number): void {
    this.behindSinceMs ||= sinceMs;
    if (this.#missed.length < MISSED_MAX) this.#missed.push(key);
    else this.#forgotMs = this.#node.nowMs();
  }
}
