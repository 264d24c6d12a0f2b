/**
 * What has lain in this node's store for so long that nothing which was under way between clusters when it came can
 * still arrive.
 *
 * The sequence of the store is noted now and then; what is at or below a note of that age has been here since then. A
 * new process has no notes, and so nothing is quiet at first.
 */
import type { LocalNode } from "../node/local-node.ts";

/** Notes within the time that has to pass. */
const NOTES = 8;
/** What two clocks may be apart besides, as a greeting cannot measure it better. */
const MEASURE_MS = 3000;

interface Note {
  readonly monoMs: number;
  readonly sequence: number;
}

export class QuietMark {
  readonly #node: LocalNode;
  readonly #quietMs: number;
  /** In order; the first is the youngest that is old enough, once there is one. */
  #notes: Note[] = [];

  constructor(node: LocalNode) {
    const { linkTimeoutMs, driftMaxMs } = node.config;
    this.#node = node;
    // Read, and under way; then merged, or handed to the owners; and as long again, to be sure. Two clocks have a say.
    this.#quietMs = 3 * linkTimeoutMs + 2 * driftMaxMs + MEASURE_MS;
  }

  /** To be called every second or so. What is not on disk yet a full one may take back, and use its sequence again. */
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
