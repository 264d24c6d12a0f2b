/**
 * Writes saved values under new versions. Each function takes an actor that is no replica's, so any node may create
 * them. `withReplacedPayloads` needs one that no state has yet, and `rewritten` one whose versions `held` all covers.
 *
 * `--overwrite` and `--undelete` write such versions, which preserve siblings and CRDTs. Deleted and expired siblings
 * are rewritten too, in order, because Redis clients read the newest sibling and would otherwise see an older value
 * return.
 */
import type { Actor } from "./actor.ts";
import { countOf, isList, newestOf, shownParts, shownValues } from "./fold.ts";
import { initialActorOf, isInitial, winnerOf } from "./initial-parts.ts";
import { SettledTotals, memoOfReplaced } from "./memos.ts";
import { type Part, encodeMemo, encodePart, isListMark } from "./parts.ts";
import { type Payload, plainValue, tombstone } from "./payload.ts";
import { type PlacedPart, piecesOf } from "./pieces.ts";
import type { Record } from "./record.ts";
import { type DottedValue, merge } from "./siblings.ts";

/**
 * The values of `saved` as new writes that supersede everything in `held`. Siblings keep their order, including deletes
 * and expired values, which hide older ones from Redis clients. A CRDT stays a CRDT of the same value. An empty `saved`
 * gives a tombstone.
 *
 * @param tick returns rising timestamps above all of both states, and above the counters of their replacements
 */
export function rewritten(held: Record, saved: Record, actor: Actor, tick: () => number): Record {
  const values: DottedValue<Payload>[] = [];
  const initial: DottedValue<Payload>[] = [];
  const add = (payloadAt: (counter: number) => Payload, to = values): void => {
    const counter = tick();
    to.push({ counter, payload: { ...payloadAt(counter), hlc: counter } });
  };
  // A concurrent increment, or a later backup, continues the old total of a replica; the memo subtracts that total.
  const replaced = merge(held, saved);
  const memo = memoOfReplaced(replaced, [], tick(), { settledHlc: 0 });
  if (memo.length > 0)
    add((hlc) => ({ ...tombstone(hlc), piece: "memo", value: encodeMemo(memo) }));
  if (saved.length === 0) add(tombstone);
  for (const { payload } of shownValues(saved).toReversed()) {
    const { isMerged, expiresAtMs } = payload;
    if (isMerged !== true) add(() => payload);
    else
      for (const own of fieldsOf(saved)) {
        const to = own.parts.every(isInitial) ? initial : values;
        for (const part of own.folded) add((since) => partPayload(part, since, expiresAtMs), to);
      }
  }
  const vector = replaced.map((entry) => ({ ...entry, values: [] }));
  // The vector names the actor itself in any case, which shows that this cluster has written the key.
  const own = { actor, counterMax: values.at(-1)?.counter ?? tick(), values };
  const state = merge(vector, [own]);
  const initialActor = initialActorOf(actor, winnerOf(saved) === undefined ? "fieldwise" : "whole");
  return initial.length === 0 ? state : withEntry(state, initialActor, initial);
}

function partPayload(part: Part, since: number, expiresAtMs: number): Payload {
  const value = encodePart(part.type === "count" ? { ...part, since } : part);
  return { ...plainValue(since, value), piece: "part", expiresAtMs };
}

/** The visible parts of each field of the CRDT, and what they fold to. */
function fieldsOf(record: Record): { parts: readonly PlacedPart[]; folded: readonly Part[] }[] {
  const { parts, memos } = piecesOf(record);
  const settled = new SettledTotals(memos);
  const fields = Map.groupBy(shownParts(parts), ({ part }) => part.field);
  return Array.from(fields.values(), (own) => ({ parts: own, folded: foldedParts(own, settled) }));
}

/** One part for a counter or a register, and one for each member of a set or a list. */
function foldedParts(own: readonly PlacedPart[], settled: SettledTotals): readonly Part[] {
  const { part } = newestOf(own)!; // a group is never empty
  if (part.type === "latest") return [part];
  if (isList(own)) return own.map((placed) => placed.part);
  if (part.type === "member") return distinctMembers(own.filter((one) => !isListMark(one.part)));
  return [
    { ...part, type: "count", since: 0, total: countOf(own, settled), settledTo: 0, settled: 0 },
  ];
}

function distinctMembers(members: readonly PlacedPart[]): readonly Part[] {
  return [...new Map(members.map(({ part }) => ["json" in part ? part.json : "", part])).values()];
}

/**
 * Replaces some payloads of `state`. These get new versions and keep their timestamps: one version must never have two
 * payloads, and the manifest of a large value differs with every upload.
 *
 * @param replacementOf returns `undefined` for a payload that stays
 */
export function withReplacedPayloads(
  state: Record,
  replacementOf: (payload: Payload) => Payload | undefined,
  actor: Actor,
  tick: () => number,
): Record {
  const moved: DottedValue<Payload>[] = [];
  const rest = state.map((entry) => ({
    ...entry,
    values: entry.values.filter((value) => {
      const payload = replacementOf(value.payload);
      if (payload !== undefined) moved.push({ counter: tick(), payload });
      return payload === undefined;
    }),
  }));
  return moved.length === 0 ? state : withEntry(rest, actor, moved);
}

function withEntry(state: Record, actor: Actor, values: readonly DottedValue<Payload>[]): Record {
  return merge(state, [{ actor, counterMax: values.at(-1)!.counter, values }]);
}
