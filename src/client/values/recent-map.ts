/** A map of a limited size, which forgets the entries that were set longest ago. */

/** The entries of a map whose owner names no size. */
export const RECENT_COUNT_MAX = 1024;

export class RecentMap<Value> {
  readonly #entries = new Map<string, readonly [value: Value, size: number]>();
  #freeSize: number;

  constructor(sizeMax: number = RECENT_COUNT_MAX) {
    this.#freeSize = sizeMax;
  }

  get(key: string): Value | undefined {
    return this.#entries.get(key)?.[0];
  }

  /** @param size at most that of the map */
  set(key: string, value: Value, size: number = 1): void {
    this.delete(key);
    this.#entries.set(key, [value, size]);
    this.#freeSize -= size;
    while (this.#freeSize < 0) this.delete(this.#entries.keys().next().value!);
  }

  delete(key: string): void {
    this.#freeSize += this.#entries.get(key)?.[1] ?? 0;
    this.#entries.delete(key);
  }
}
