/** The arguments of one command, after its name. How many there are was checked before (`Command.words`). */
import { CommandError, scoreOf } from "./reply.ts";

const INTEGER = /^(0|-?[1-9]\d{0,18})$/;
const KEYWORD_LENGTH_MAX = 64;
const INT64_MAX = 2n ** 63n - 1n;

export const SYNTAX_ERROR = "ERR syntax error";
export const NO_INTEGER = "ERR value is not an integer or out of range";

export class Words {
  readonly #words: readonly string[];

  constructor(words: readonly string[]) {
    this.#words = words;
  }

  get length(): number {
    return this.#words.length;
  }

  text(at: number): string {
    const word = this.#words[at];
    if (word === undefined) throw new CommandError(SYNTAX_ERROR);
    return word;
  }

  /** For keywords, which may have any case; "" after the last word. */
  upper(at: number): string {
    const word = this.#words[at] ?? "";
    return word.length > KEYWORD_LENGTH_MAX ? word : word.toUpperCase();
  }

  /** For positions and counts. A value beyond any of them is rounded, and stays out of range. */
  integer(at: number): number {
    return Number(integerOf(this.text(at)));
  }

  float(at: number, mistake = "ERR value is not a valid float"): number {
    const value = scoreOf(this.text(at));
    if (value === undefined) throw new CommandError(mistake);
    return value;
  }

  from(at: number): readonly string[] {
    return this.#words.slice(at);
  }

  /** Returns pairs, from `at` on. */
  pairsFrom(at: number): [string, string][] {
    if ((this.length - at) % 2 !== 0) throw new CommandError(SYNTAX_ERROR);
    return pairsOf(this.from(at));
  }
}

/** Whether the words are `[ASYNC | SYNC]`, the options of every flush. */
export function isFlushMode(options: readonly string[]): boolean {
  return options.length <= 1 && /^a?sync$/i.test(options[0] ?? "SYNC");
}

export function expectFlushMode(options: readonly string[]): void {
  if (!isFlushMode(options)) throw new CommandError(SYNTAX_ERROR);
}

/** Of all words together. */
export function lengthOf(words: readonly string[]): number {
  let length = 0;
  for (const word of words) length += word.length;
  return length;
}

/** Two and two; one that is left over falls away. */
export function pairsOf(texts: readonly string[]): [string, string][] {
  const pairs: [string, string][] = [];
  for (let at = 1; at < texts.length; at += 2) pairs.push([texts[at - 1]!, texts[at]!]);
  return pairs;
}

/** Parses a 64-bit integer exactly. */
export function integerOf(text: string): bigint {
  if (!INTEGER.test(text)) throw new CommandError(NO_INTEGER);
  return checkInteger(BigInt(text));
}

export function checkInteger(value: bigint, mistake = NO_INTEGER): bigint {
  if (value > INT64_MAX || value < -INT64_MAX - 1n) throw new CommandError(mistake);
  return value;
}

/** A `number` wherever it is exact. */
export function plainInteger(value: bigint): number | bigint {
  const plain = Number(value);
  return Number.isSafeInteger(plain) ? plain : value;
}
