/**
 * The causal contexts of one handle's reads, so that a write replaces exactly the versions that
 * were read.
 *
 *   get k            -> the context of the read is kept
 *   put k            -> is sent with it, and the response's context replaces it, so a chain of writes stays one
 *   put k, not read  -> is sent without a context, and none is kept
 *
 * A call that overlaps an earlier write of the handle continues from that write's context. The
 * handle's own writes therefore do not become siblings of each other.
 *
 * Beyond `CONTEXTS_MAX` the least recently used are evicted. A write of an evicted key has no
 * context, as if the key had not been read.
 */

export const CONTEXTS_MAX = 1024;

export class ContextMemory {
  /** The number of writes that have ended. A call notes it at its start. */
  writeCount = 0;
  readonly #contexts = new Map<string, string>();
  readonly #writes = new Map<string, readonly [number: number, context: string]>();

  get(key: string): string {
    return this.#contexts.get(key) ?? "";
  }

  /** @param since `writeCount` when the read began */
  set(key: string, context: string, since: number = this.writeCount): void {
    if (context === "") this.#contexts.delete(key);
    else keep(this.#contexts, key, this.continued(key, context, since));
  }

  /** Returns the context of the key's last write if that has ended `since` a count, and otherwise `context`. */
  continued(key: string, context: string, since: number): string {
    const last = this.#writes.get(key);
    return context !== "" && last !== undefined && last[0] > since ? last[1] : context;
  }

  /** @param since `writeCount` when a write was sent that may overlap others; neither context covers both writes */
  written(key: string, context: string, isKept: boolean, since: number = this.writeCount): void {
    if (this.continued(key, context, since) !== context) context = "";
    keep(this.#writes, key, [++this.writeCount, context]);
    this.set(key, isKept ? context : "");
  }
}

function keep<Value>(recent: Map<string, Value>, key: string, value: Value): void {
  recent.delete(key);
  recent.set(key, value);
  if (recent.size > CONTEXTS_MAX) recent.delete(recent.keys().next().value!);
}
