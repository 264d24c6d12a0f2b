/**
 * Keeps the causal context of an old key small enough for a header. Its version vector has an entry for each actor that
 * has ever written it, so a node that stops uncleanly a thousand times leaves a thousand of them in a hot key.
 *
 * Above `CONTEXT_ENTRIES_MAX`, a context omits the actors that have no value, smallest counter first. Their versions
 * are superseded already, and the records of the replicas still say so.
 *
 * A record is never pruned (docs/internals/decisions/writes.md#old-keys).
 */
import type { CausalContext } from "./causal-context.ts";
import { type Siblings, entryOf } from "./siblings.ts";

export const CONTEXT_ENTRIES_MAX = 128;

/** @param state the state that the receiver of `context` has read or written */
export function boundContext<P>(context: CausalContext, state: Siblings<P>): CausalContext {
  const { entries, dots } = context;
  const surplus = entries.length - CONTEXT_ENTRIES_MAX;
  if (surplus <= 0) return context;
  const superseded = entries.filter(({ actor }) => entryOf(state, actor)?.values.length === 0);
  const omitted = new Set(superseded.sort((a, b) => a.counter - b.counter).slice(0, surplus));
  return { entries: entries.filter((entry) => !omitted.has(entry)), dots };
}
