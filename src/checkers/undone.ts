/**
 * Checks that a late or repeated write undoes nothing.
 *
 *   undone   an acknowledged put is missing at the end, although every other write of its key came before it
 *
 * A write comes before a put if it could not begin any more when the put was sent, or if the put has the context of a
 * read that showed it. Any other write is concurrent, and may replace the put.
 */
import type { Violation } from "./history.ts";

/** One request. The retry of a write is another one, with the same value. */
export interface SentWrite {
  /** `undefined` for a delete. */
  readonly value: string | undefined;
  readonly sentMs: number;
  /**
   * From then on it cannot begin: it has its final response, or its client has left before the node could read it.
   * `Infinity` if its outcome is unknown.
   */
  overMs: number;
  isAcknowledged: boolean;
  /** The write whose result it has read, and whose context it has sent. */
  readonly follows?: SentWrite | undefined;
  /** One line for the story of a violation. */
  told: string;
}

/**
 * Judges the last write of a key. Returns `undefined` if nothing is promised, because it is no acknowledged put, or
 * because a concurrent write may have replaced it.
 *
 * @param shown the live values of the key at rest
 */
export function checkUndone(
  key: string,
  writes: readonly SentWrite[],
  shown: readonly (string | undefined)[],
): Violation[] | undefined {
  const last = writes.at(-1);
  if (last?.value === undefined || !last.isAcknowledged) return undefined;
  if (shown.includes(last.value)) return [];
  const isConcurrent = (write: SentWrite): boolean =>
    write !== last && write !== last.follows && write.overMs > last.sentMs;
  const explains = ({ value }: SentWrite): boolean => value === undefined || shown.includes(value);
  if (writes.some((write) => isConcurrent(write) && explains(write))) return undefined;
  const instead = shown.length === 0 ? "no value" : shown.map((value) => `"${value}"`).join(", ");
  const lines = [`the acknowledged "${last.value}" is gone, and the key has ${instead}`];
  const message = [...lines, ...writes.map(({ told }) => told)].join("\n  ");
  return [{ invariant: "undone", message, key }];
}
