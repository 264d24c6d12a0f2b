/** Collects garbage after every few MiB that pass through the command. The runtime alone waits for hundreds. */

const COLLECT_EVERY_BYTES = 8 * 1024 * 1024;

export class GarbagePace {
  #bytes = 0;

  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < COLLECT_EVERY_BYTES) return;
    this.#bytes = 0;
    Bun.gc(true);
  }

  async *along(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.add(chunk.length);
      yield chunk;
    }
  }
}
