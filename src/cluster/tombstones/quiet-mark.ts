/**
 * Tells whether a record is quiet: it has been stored here for so long that no message which was in flight between
 * clusters at its arrival can still be delivered.
 *
 * The store's sequence number is sampled periodically. A record at or below a sufficiently old sample is quiet. A new
 * process has no samples, so nothing is quiet at first.
 */
import type { LocalNode } from "../node/local-node.ts";

/** Samples per quiet period. */
const NOTES = 8;
/** Extra clock skew to allow for, because the handshake cannot measure it more precisely. */
const MEASURE_MS = 3000;

interface Sample {
  readonly monoMs: number;
  readonly sequence: number;
}

export class QuietMark {
  readonly #node: LocalNode;
  readonly #quietMs: number;
  /** In order of time. The first is the newest sample that is old enough, once there is one. */
  #notes: Sample[] = [];

  constructor(node: LocalNode) {
    const { linkTimeoutMs, driftMaxMs } = node.config;
    this.#node = node;
    // One timeout each for transit, for merging or forwarding to the replicas, and as a margin; plus two clock drifts.
    this.#quietMs = 3 * linkTimeoutMs + 2 * driftMaxMs + MEASURE_MS;
  }

  /**
   * Call this about once a second. It waits for the disk, because a full disk may roll back and reuse a sequence
   * number.
   */
  async note(): Promise<void> {
    const { clock, store } = this.#node;
    const last = this.#notes.at(-1);
    if (last !== undefined && clock.monoMs() - last.monoMs < this.#quietMs / NOTES) return;
    const sequence = store.lastSequence;
    await store.whenComplete(sequence);
    const monoMs = clock.monoMs();
    this.#notes.push({ monoMs, sequence });
    while (this.#notes.length > 1 && monoMs - this.#notes[1]!.monoMs >= this.#quietMs)
      this.#notes.shift();
  }

  isQuiet(sequence: number): boolean {
    const [oldest] = this.#notes;
    if (oldest === undefined || sequence > oldest.sequence) return false;
    return this.#node.clock.monoMs() - oldest.monoMs >= this.#quietMs;
  }
}
