/** A limited number of slots for long responses, whose data has to fit into memory. */
import { HutchError } from "../../base/errors.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import { LARGE_BYTES_MIN } from "./large-answers.ts";

export const STREAMS_MAX = 16;
/**
 * The limit per token, so that a client that opens streams without reading them cannot lock out all
 * others.
 */
export const STREAMS_OF_TOKEN_MAX = STREAMS_MAX / 2;

/** Counts the slots in use, in total and per token. */
export class AnswerPlaces {
  readonly #memory: MemoryPressure | undefined;
  readonly #count: number;
  #taken = 0;
  /** By token id. Tokens without slots have no entry. */
  readonly #held = new Map<string, number>();

  /** @param count the number of slots, of which one token may hold half */
  constructor(memory?: MemoryPressure, count = STREAMS_MAX) {
    this.#memory = memory;
    this.#count = count;
  }

  /**
   * Throws `overloaded` where too many slots are taken, or the token (its id, if there are any)
   * holds its share.
   *
   * @returns a function that releases them, to be called once
   */
  take(token: string | undefined, count = 1): () => void {
    this.requireMemory();
    if (this.#taken + count > this.#count)
      throw overloaded(`Cannot begin another long response: ${this.#taken} places are taken`);
    if (token !== undefined) {
      const held = this.#held.get(token) ?? 0;
      if (held + count > this.#count / 2)
        throw overloaded(`Cannot begin another long response for token "${token}": it has ${held}`);
      this.#held.set(token, held + count);
    }
    this.#taken += count;
    return () => this.#release(token, count);
  }

  #release(token: string | undefined, count: number): void {
    this.#taken -= count;
    if (token === undefined) return;
    const held = this.#held.get(token)! - count;
    if (held === 0) this.#held.delete(token);
    else this.#held.set(token, held);
  }

  /** Throws `overloaded` where the node has no memory left for a response with so many bytes of values. */
  requireMemory(bytes = Infinity): void {
    if (bytes >= LARGE_BYTES_MIN && this.#memory?.isOver === true)
      throw overloaded("Cannot begin a long response: the node is near its memory limit");
  }
}

function overloaded(message: string): HutchError {
  return new HutchError("overloaded", message);
}
