/**
 * The only bound on the version vector of a record. Entries without values are kept, or a delayed message could
 * resurrect a superseded value. A node that stops uncleanly a thousand times would leave a thousand of them in a hot
 * key, whose causal context would then fit no header.
 *
 * Above `RECORD_ENTRIES_MAX`, retired incarnations are pruned, smallest counter first.
 * An entry is retired if it has no values and the record has a newer incarnation of the same node.
 *
 * Only a new write prunes. A merge never does, so merging stays a join.
 *
 * If a replica misses all writes of a key during more than a hundred crashes of one node, a superseded value may
 * reappear as a sibling. One more write resolves it, and no data is lost. Pruning by age would create false siblings
 * and endless repair, and asking all replicas first would cost a round trip each time.
 */
import { incarnationOf, nodeOf } from "./actor.ts";
import type { Entry, Siblings } from "./siblings.ts";

export const RECORD_ENTRIES_MAX = 128;

export function boundEntries<P>(state: Siblings<P>): Siblings<P> {
  const surplus = state.length - RECORD_ENTRIES_MAX;
  if (surplus <= 0) return state;
  const retired = state.filter((entry, i) => entry.values.length === 0 && isRetired(state, i));
  retired.sort((a, b) => a.counterMax - b.counterMax);
  const folded = new Set<Entry<P>>(retired.slice(0, surplus));
  return state.filter((entry) => !folded.has(entry));
}

/** Entries are sorted, so a newer incarnation of the same node is the next entry. */
function isRetired<P>(state: Siblings<P>, index: number): boolean {
  const next = state[index + 1];
  const own = state[index]!;
  return (
    next !== undefined &&
    nodeOf(next.actor) === nodeOf(own.actor) &&
    incarnationOf(next.actor) > incarnationOf(own.actor)
  );
}
