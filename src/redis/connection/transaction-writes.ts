/**
 * Decides, command by command, whether a transaction writes several keys and has to be refused (`cross-slot.ts`).
 *
 * Invariant: no later command lifts a refusal, so the Redis port can send it in place of `QUEUED`.
 */
import { isBatchExpiry, isBatchWrite, refusedTransaction } from "../cross-slot.ts";
import type { CommandQueue, Placed } from "./command-queue.ts";

/** A refusal names so many different commands. */
const NAMES_MAX = 5;

export class TransactionWrites {
  readonly #isWatching: boolean;
  readonly #names: string[] = [];
  #isBatch: boolean;
  #maySplit = true;
  /** A script is stopped at the second key that it writes. */
  #isOneScript = false;
  #firstKey: string | undefined;
  #hasSeveralKeys = false;

  constructor(isWatching: boolean) {
    this.#isWatching = isWatching;
    this.#isBatch = !isWatching;
  }

  /** @throws CrossSlot */
  add(queue: CommandQueue, { words, written }: Placed): void {
    if (written?.length === 0) return;
    const name = words[0]!.toUpperCase();
    if (this.#names.length < NAMES_MAX && !this.#names.includes(name)) this.#names.push(name);
    this.#isBatch &&= isBatchWrite(words);
    this.#maySplit &&= queue.maySplit;
    if (this.#isWatching || !isBatchExpiry(words)) this.#countKeys(queue, name, written);
    if (this.#hasSeveralKeys && !this.#isOneScript && !this.#isBatch && !this.#maySplit)
      throw refusedTransaction(queue.bucket, this.#names);
  }

  #countKeys({ bucket }: CommandQueue, name: string, written: Placed["written"]): void {
    const isFirst = this.#firstKey === undefined && !this.#hasSeveralKeys;
    this.#isOneScript = isFirst && name === "EVAL" && written !== undefined;
    this.#hasSeveralKeys ||= written === undefined;
    for (const key of written ?? []) {
      const place = `${bucket}/${key}`;
      this.#firstKey ??= place;
      this.#hasSeveralKeys ||= place !== this.#firstKey;
    }
  }
}
