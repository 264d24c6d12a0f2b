/** The slots of admission control that one request, or one connection of the Redis port, holds. */
import type { Slots } from "../../quorum/rewrite-budget.ts";
import type { ConcurrencyLimit, Generation } from "./concurrency-limit.ts";

export class HeldSlots implements Slots {
  readonly #load: ConcurrencyLimit;
  /** Only two generations count for the limit. */
  #young: Generation | undefined = undefined;
  #old: Generation | undefined = undefined;
  #youngCount = 0;
  #oldCount = 0;

  constructor(load: ConcurrencyLimit) {
    this.#load = load;
  }

  /** Returns the argument for `end`. */
  begin(operations: number): Generation {
    const generation = this.#load.begin(operations);
    if (generation !== this.#young) {
      this.#old = this.#young;
      this.#oldCount = this.#youngCount;
      this.#young = generation;
      this.#youngCount = 0;
    }
    this.#youngCount += operations;
    return generation;
  }

  /** Frees no slot twice, also after `giveBack`. */
  end(operations: number, generation: Generation): void {
    let count = operations;
    if (generation === this.#young) {
      count = Math.min(count, this.#youngCount);
      this.#youngCount -= count;
    } else if (generation === this.#old) {
      count = Math.min(count, this.#oldCount);
      this.#oldCount -= count;
    }
    this.#load.end(count, generation);
  }

  giveBack(): void {
    if (this.#old !== undefined && this.#oldCount > 0) this.end(this.#oldCount, this.#old);
    if (this.#young !== undefined && this.#youngCount > 0) this.end(this.#youngCount, this.#young);
  }
}
