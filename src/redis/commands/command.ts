/** The definition of a command in the table. */
import { CommandError, type Reply } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

export interface Command {
  /** In capitals. */
  readonly name: string;
  /** The minimum and maximum number of arguments. */
  readonly words: readonly [least: number, most: number];
  /** From this word on they come in twos. */
  readonly pairsFrom?: number;
  /** Which words are keys; the first one is written, where one is. Left out: the first word. */
  readonly keys?: (words: Words) => readonly string[];
  readonly isWrite: boolean;
  run(room: Room, words: Words): Reply;
}

type Run = Command["run"];

/** Reads the key that is its first word. */
export function reads(name: string, least: number, most: number, run: Run): Command {
  return { name, words: [least, most], isWrite: false, run };
}

/** Writes the key that is its first word. */
export function writes(name: string, least: number, most: number, run: Run): Command {
  return { name, words: [least, most], isWrite: true, run };
}

/** All words are keys. */
export function allWords(words: Words): readonly string[] {
  return words.from(0);
}

/** `count key [key ...]` from the word `at` on, as in `ZUNION 2 a b`. */
export function countedKeys(words: Words, at: number): readonly string[] {
  const count = words.integer(at);
  if (count <= 0) throw new CommandError("ERR numkeys should be greater than 0");
  if (at + 1 + count > words.length) throw new CommandError(SYNTAX_ERROR);
  return words.from(at + 1).slice(0, count);
}

/** `key [count]`: how many members a client wants to take out. */
export function popCount(words: Words): number {
  const count = words.length === 1 ? 1 : words.integer(1);
  if (count < 0) throw new CommandError("ERR value is out of range, must be positive");
  return count;
}

/** From 0 to `length`: a negative index counts from the end. */
export function indexFrom(index: number, length: number): number {
  return Math.max(0, index < 0 ? index + length : index);
}

/** `start` to `stop`, both included, as Redis counts; `undefined` where nothing is between. */
export function rangeOf(
  start: number,
  stop: number,
  length: number,
): readonly [from: number, to: number] | undefined {
  const from = indexFrom(start, length);
  const to = Math.min(length, (stop < 0 ? stop + length : stop) + 1);
  return from < to ? [from, to] : undefined;
}

export const MANY = Infinity;
