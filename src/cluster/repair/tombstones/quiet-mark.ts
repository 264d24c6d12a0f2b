/**
 * Tells for how long this process has held a record. A record is quiet when no message that was in flight between
 * clusters at its arrival can still be delivered.
 *
 * The store's sequence number is sampled periodically. A record at or below a sufficiently old sample is quiet. A new
 * process has no samples, so nothing is quiet at first.
 *
 * A record becomes quiet after `3 x link-timeout + 2 x drift-max + 3 s`, about two minutes: a receiver rejects states
 * that were read more than `link-timeout` plus `drift-max` ago, and merges the others within `link-timeout`. When the
 * last cluster drops a tombstone, the old value can therefore arrive from nowhere.
 */
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"config" | "clock" | "store">;

/** An age is underestimated by a second, or by this share of it. A year then takes about 500 samples. */
const PRECISION = 1 / 16;
/** Extra clock skew to allow for, because the handshake cannot measure it more precisely. */
const MEASURE_MS = 3000;

interface Sample {
  readonly monoMs: number;
  readonly sequence: number;
}

export class QuietMark {
  readonly #node: NodeParts;
  readonly #quietMs: number;
  /** In order of time. */
  readonly #notes: Sample[] = [];

  constructor(node: NodeParts) {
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
    const sequence = store.lastSequence;
    if (this.#notes.at(-1)?.sequence === sequence) return;
    await store.whenComplete(sequence);
    const monoMs = clock.monoMs();
    const notes = this.#notes;
    notes.push({ monoMs, sequence });
    for (let at = notes.length - 2; at > 0; at--) {
      const laterMs = notes[at + 1]!.monoMs;
      if (laterMs - notes[at - 1]!.monoMs <= PRECISION * (monoMs - laterMs)) notes.splice(at, 1);
    }
  }

  /** A lower bound, by the monotonic clock. */
  heldMs(sequence: number): number {
    const first = this.#notes.find((sample) => sample.sequence >= sequence);
    return first === undefined ? 0 : this.#node.clock.monoMs() - first.monoMs;
  }

  isQuiet(sequence: number): boolean {
    return this.heldMs(sequence) >= this.#quietMs;
  }
}
