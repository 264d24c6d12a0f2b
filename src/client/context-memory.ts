/**
 * The causal contexts of one handle's reads, so that a write replaces exactly the versions that
 * were read.
 *
 *   get k            -> the context of the read is kept
 *   put k            -> is sent with it, and the response's context replaces it, so a chain of writes stays one
 *   put k, not read  -> is sent without a context, and none is kept
 *
 * Beyond `CONTEXTS_MAX` the least recently used are evicted. A write of an evicted key has no
 * context, as if the key had not been read.
 */

export const CONTEXTS_MAX = 1024;

export class ContextMemory {
  readonly #contexts = new Map<string, string>();

  get(key: string): string {
    return this.#contexts.get(key) ?? "";
  }

  set(key: string, context: string): void {
    this.#contexts.delete(key);
    if (context === "") return;
    this.#contexts.set(key, context);
    if (this.#contexts.size > CONTEXTS_MAX)
      this.#contexts.delete(this.#contexts.keys().next().value!);
  }
}
