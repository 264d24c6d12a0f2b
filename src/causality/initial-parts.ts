/**
 * The initial parts of a CRDT are those that a `replace` has made of a whole JSON value (`replace-parts.ts`). They are
 * ordinary parts (`parts.ts`), but their dots belong to an actor of their own, which is derived from the writer's.
 *
 *   node id   ff ff ff fe | CRC-32 of the writer's node id            incarnation   the writer's
 *
 * Invariant (one replacement): of these entries, only the one with the greatest counter has values. The version vector
 * thus names the winner of concurrent replacements, also after all its parts were removed. The winner depends on the
 * vector alone and only moves forward, so a merge that drops the parts of the others is still a join.
 *
 * Up to 0.13.0 the node id began with ff ff ff ff. Such entries do not compete, and merge field by field.
 *
 * Invariant (counted once): of the initial parts of one counter, only the newest counts. No increment continues their
 * totals, so a value that two coordinators have written is not added up, and every increment is added to it.
 *
 * JSON does not tell whether a number is a counter, or a list is a set. A field that has only initial parts may
 * therefore still become a register (`change-parts.ts`).
 */
import { utf8 } from "../base/bytes.ts";
import { crc32 } from "../kernels/kernels.ts";
import { type Actor, incarnationOf, joinActor, nodeOf } from "./actor.ts";

/** Frozen. Both sort after every other node id. */
const MARKS = { whole: "fffffffe", fieldwise: "ffffffff" } as const;

/** How concurrent replacements merge. */
export type ReplacementForm = keyof typeof MARKS;

interface VectorEntry {
  readonly actor: Actor;
  readonly counterMax: number;
}

export function initialActorOf(writer: Actor, form: ReplacementForm): Actor {
  return joinActor(MARKS[form] + digestOf(nodeOf(writer)), incarnationOf(writer));
}

/** True for the actors of initial parts that the node `writer` has written. */
export function isInitialOf(actor: Actor, writer: string): boolean {
  return Object.values(MARKS).some((mark) => nodeOf(actor) === mark + digestOf(writer));
}

function digestOf(node: string): string {
  return (crc32(utf8(node)) >>> 0).toString(16).padStart(8, "0");
}

export function isInitial({ actor }: { readonly actor: Actor }): boolean {
  return actor >= MARKS.whole;
}

export function isWholeReplacement({ actor }: { readonly actor: Actor }): boolean {
  return actor.startsWith(MARKS.whole);
}

/** The entry of the replacement that has won. */
export function winnerOf<Entry extends VectorEntry>(state: readonly Entry[]): Entry | undefined {
  let winner: Entry | undefined;
  for (const entry of state)
    if (isWholeReplacement(entry) && entry.counterMax >= (winner?.counterMax ?? 0)) winner = entry;
  return winner;
}

/** Drops the parts of the replacements that have lost. It runs in every merge, and mostly compares one actor. */
export function withoutLosers<Entry extends VectorEntry & { readonly values: readonly unknown[] }>(
  state: readonly Entry[],
): readonly Entry[] {
  if (state.length < 2 || !isInitial(state[state.length - 2]!)) return state;
  const winner = winnerOf(state);
  return state.map((entry) =>
    entry !== winner && isWholeReplacement(entry) ? { ...entry, values: [] } : entry,
  );
}
