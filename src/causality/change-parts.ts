/**
 * Applies a PATCH to the state of a key. This is the counterpart of `write-decision.ts` for CRDTs (`parts.ts`).
 *
 *   increment     replaces only the coordinator's own part of the counter, because each total has one author
 *   add, set      replace the parts of the member or field that the coordinator sees
 *   remove        removes these parts
 *   delete        removes all parts of the field
 *   replace       is applied by `replace-parts.ts`
 *
 * - Each new part gets its own dot, with consecutive counters.
 * - A memo records the totals of removed counter parts (`memos.ts`). Every change stores its newest dot, if necessary
 *   as an empty memo, so a replica that knows this dot also knows the removals.
 * - A field that has only initial parts (`initial-parts.ts`) may become a register, and its list a set.
 * - The next change drops tombstones, expired values, and parts whose type differs from the visible one.
 */
import { assert } from "../base/assert.ts";
import { HutchError } from "../base/errors.ts";
import type { Actor } from "./actor.ts";
import { type CausalContext, covers } from "./causal-context.ts";
import type { Change, ChangeStep } from "./change.ts";
import { isDead } from "./distinct.ts";
import { countOf, expiryOf, isList, membersIn, shownParts } from "./fold.ts";
import { isInitial } from "./initial-parts.ts";
import { countWithRuns } from "./member-runs.ts";
import { SettledTotals, type Settlement, forgetSettled, joinMemos } from "./memos.ts";
import {
  type CountPart,
  LIST_MARK,
  type Memo,
  type Part,
  WHOLE_KEY,
  encodeMemo,
  encodePart,
} from "./parts.ts";
import { type Payload, plainValue, tombstone } from "./payload.ts";
import { type Pieces, type PlacedPart, piecesOf } from "./pieces.ts";
import type { Record } from "./record.ts";
import type { Entry } from "./siblings.ts";

/** The maximum number of parts that a key may have after a change. */
export const PARTS_MAX = 10_000;

/** The advice of the errors between plain values and CRDTs. */
export const WRITE_AS_CRDT =
  'write the whole value as a CRDT with the PATCH {"replace":VALUE}, or in an import with --crdt';

export interface ChangeSetting extends Settlement {
  readonly actor: Actor;
  /** The counter of the first new dot. The following counters are unused too. */
  readonly counter: number;
  /** The timestamp of all new payloads. */
  readonly hlc: number;
  readonly nowMs: number;
  /**
   * The writer's causal context: only the parts that it covers are removed. `undefined` removes all local parts.
   * Counters ignore the context, because a total cannot be split.
   */
  readonly context: CausalContext | undefined;
  /** The expiry of a key that this change creates, in Unix ms; 0 for never. */
  readonly newKeyExpiresAtMs: number;
  /** The key lives at least until this time, in Unix ms; 0 leaves the expiry unchanged. */
  readonly extendedToMs: number;
}

/** Throws `wrong-type`, and `value-too-large` beyond `PARTS_MAX` and 2^53. */
export function changeParts(before: Record, change: Change, setting: ChangeSetting): Record {
  const pieces = piecesOf(before);
  if (pieces.plain.some(({ payload }) => !isDead(payload, setting.nowMs)))
    throw wrongType(
      (pieces.parts.length === 0
        ? "it holds a plain value"
        : "it holds a plain value beside its CRDT, and GET shows both") + `; ${WRITE_AS_CRDT}`,
    );
  const draft = new Draft(pieces, namesIn(change), setting);
  for (const step of change) draft.do(step);
  return draft.finish(before);
}

/**
 * The targets of a change: for each field, some members of its set or the whole field. Only these are indexed, because
 * a set may have thousands of other members.
 */
type Names = ReadonlyMap<string, ReadonlySet<string> | "all">;

function namesIn(change: Change): Names {
  const names = new Map<string, Set<string> | "all">();
  for (const step of change) {
    const named = names.get(step.field) ?? new Set<string>();
    if (named === "all") continue;
    names.set(step.field, step.word === "delete" || step.word === "set" ? "all" : named);
    if (step.word === "add" || step.word === "remove") named.add(step.json).add(LIST_MARK);
  }
  return names;
}

/** The parts of one set member, one counter, or one register. */
interface Slot {
  /** The parts before the change. */
  placed: PlacedPart[];
  /** The part that this change writes. */
  fresh: Part | undefined;
}

/** All parts of a field have the same type. */
interface Field {
  readonly type: Part["type"];
  /** Indexed by member; the only key is "" if the field is not a set. */
  readonly slots: Map<string, Slot>;
  /** True if the set has members that the change does not name. */
  hasOthers: boolean;
}

/** The mutable state to which the steps of a change are applied. */
class Draft {
  readonly #setting: ChangeSetting;
  readonly #pieces: Pieces;
  readonly #settled: SettledTotals;
  /** The fields that the change names. */
  readonly #fields = new Map<string, Field>();
  /** The parts that the change does not name, and leaves unchanged. */
  readonly #others: PlacedPart[] = [];
  readonly #gone = new Set<Payload>();
  /** Counter parts that were removed, as opposed to replaced. */
  readonly #lost: PlacedPart[] = [];
  /** The key had a value, and it has not expired. */
  readonly #isThere: boolean;
  /** Unix ms, 0 for never. */
  readonly #expiresAtMs: number;

  constructor(pieces: Pieces, names: Names, setting: ChangeSetting) {
    const { nowMs, extendedToMs, newKeyExpiresAtMs } = setting;
    const { plain, parts, memos } = pieces;
    this.#setting = setting;
    this.#pieces = pieces;
    this.#settled = new SettledTotals(memos);
    const endsAtMs = expiryOf(parts, memos);
    this.#isThere = parts.length > 0 && (endsAtMs === 0 || endsAtMs > nowMs);
    const shown = this.#isThere ? shownParts(parts) : [];
    for (const { payload } of plain) this.#gone.add(payload);
    if (shown.length < parts.length) {
      const kept = new Set(shown);
      for (const placed of parts) if (!kept.has(placed)) this.#take(placed);
    }
    for (const placed of shown) this.#sortIn(placed, names.get(placed.part.field));
    const ownMs = this.#isThere ? endsAtMs : extendedToMs || newKeyExpiresAtMs;
    this.#expiresAtMs = ownMs === 0 ? 0 : Math.max(ownMs, extendedToMs);
  }

  #sortIn(placed: PlacedPart, named: ReadonlySet<string> | "all" | undefined): void {
    const { part } = placed;
    if (named === undefined) this.#others.push(placed);
    else if (part.type !== "member" || named === "all" || named.has(part.json))
      this.#slotOf(part).placed.push(placed);
    else {
      this.#others.push(placed);
      this.#fieldOf(part).hasOthers = true;
    }
  }

  do(step: ChangeStep): void {
    const { word, field } = step;
    assert(word !== "replace", "a replacement has no draft");
    this.#dropUnfitInitial(step);
    if (word === "add" || word === "remove") this.#turnIntoSet(field);
    switch (word) {
      case "delete":
        if (this.#isWhole === true) throw wrongType(HAS_NO_FIELDS);
        for (const name of [...(this.#fields.get(field)?.slots.keys() ?? [])])
          this.#clear(field, name);
        break;
      case "remove":
        this.#expectKind(field, "member");
        this.#clear(field, step.json);
        break;
      case "add":
        this.#write({ type: "member", field, json: step.json });
        break;
      case "set":
        this.#write({ type: "latest", field, json: step.json });
        break;
      case "increment":
        this.#increment(field, step.amount);
        break;
    }
  }

  /** The type that `replace` has guessed for a field gives way to that of its first change. */
  #dropUnfitInitial({ word, field }: ChangeStep): void {
    const own = this.#fields.get(field);
    if (own === undefined || word === "delete" || word === "increment") return;
    const isUnfit = ({ part }: PlacedPart): boolean =>
      part.type === "latest" ? word !== "set" && part.json === "[]" : word === "set";
    const isGuessed = ({ placed, fresh }: Slot): boolean =>
      fresh === undefined && placed.every((one) => isInitial(one) && isUnfit(one));
    if (!own.slots.values().every(isGuessed) || own.hasOthers) return;
    for (const { placed } of own.slots.values()) for (const one of placed) this.#take(one);
    this.#fields.delete(field);
  }

  /** Takes the mark of a list, whatever the writer's context. Throws if a set would lose some of its members. */
  #turnIntoSet(field: string): void {
    const own = this.#fields.get(field);
    const marks = own?.type === "member" ? own.slots.get(LIST_MARK) : undefined;
    if (own === undefined || marks === undefined) return;
    const parts = [
      ...this.#others.filter(({ part }) => part.field === field),
      ...own.slots.values().flatMap(({ placed }) => placed),
    ];
    const members = isList(parts) ? membersIn(parts) : [];
    if (new Set(members).size < members.length) throw wrongType(`${nameOf(field)} ${HAS_REPEATS}`);
    for (const mark of marks.placed) this.#take(mark);
    own.slots.delete(LIST_MARK);
    if (own.slots.size === 0 && !own.hasOthers) this.#fields.delete(field);
  }

  /** A key is either a single counter or set, or a map of fields, and each field has one type. */
  #expectKind(field: string, type: Part["type"]): void {
    const found = this.#fields.get(field);
    if (found !== undefined && found.type !== type)
      throw wrongType(
        `${nameOf(field)} is ${KINDS[found.type]}, not ${KINDS[type]}; ${wayOut(field, found)}`,
      );
    const isWhole = field === WHOLE_KEY;
    if (this.#isWhole === !isWhole) throw wrongType(isWhole ? HAS_FIELDS : HAS_NO_FIELDS);
  }

  /** True if the existing parts belong to the key itself and not to fields; `undefined` if there are no parts. */
  get #isWhole(): boolean | undefined {
    const field = this.#others[0]?.part.field ?? this.#fields.keys().next().value;
    return field === undefined ? undefined : field === WHOLE_KEY;
  }

  #write(part: Part & { readonly json: string }): void {
    this.#expectKind(part.field, part.type);
    this.#clear(part.field, slotNameOf(part));
    this.#slotOf(part).fresh = part;
  }

  #increment(field: string, amount: number): void {
    this.#expectKind(field, "count");
    const { actor } = this.#setting;
    // If this incarnation has no part yet, `finish` fills in the dot at which the new part begins.
    const begun = { type: "count", field, since: 0, total: 0, settledTo: 0, settled: 0 } as const;
    const slot = this.#slotOf(begun);
    const own = slot.placed.find((placed) => placed.actor === actor);
    const before = own?.part.type === "count" ? own.part : begun;
    const total = before.total + amount;
    this.#expectExact(slot.placed, { ...before, total }, amount);
    if (own === undefined) {
      slot.fresh = { ...begun, total };
      return;
    }
    slot.fresh = { ...before, total, ...this.#settled.of(actor, before) };
    slot.placed = slot.placed.filter((placed) => placed !== own);
    this.#gone.add(own.payload);
  }

  /** Throws unless the visible counter, which is the sum of all its parts, changes by exactly `amount`. */
  #expectExact(placed: readonly PlacedPart[], next: CountPart, amount: number): void {
    const { actor, counter, hlc } = this.#setting;
    const part = { ...next, since: next.since || counter };
    const own = { actor, counter, payload: tombstone(hlc), part };
    // Beyond 2^53, a sum depends on the order of its terms.
    const after = [...placed.filter((other) => other.actor !== actor), own].sort(byActor);
    const count = countOf(placed, this.#settled);
    const isExact = countOf(after, this.#settled) - count === amount;
    if (isExact && Number.isSafeInteger(next.total)) return;
    throw new HutchError(
      "value-too-large",
      `Cannot change the key: adding ${amount} to its count of ${count} needs a sum beyond 2^53 - 1; ` +
        'send a smaller amount, or write the count anew with "replace"',
    );
  }

  #fieldOf({ type, field }: Part): Field {
    const own = this.#fields.get(field) ?? { type, slots: new Map(), hasOthers: false };
    this.#fields.set(field, own);
    return own;
  }

  #slotOf(part: Part): Slot {
    const { slots } = this.#fieldOf(part);
    const name = slotNameOf(part);
    const slot = slots.get(name) ?? { placed: [], fresh: undefined };
    slots.set(name, slot);
    return slot;
  }

  #clear(field: string, name: string): void {
    const own = this.#fields.get(field);
    const slot = own?.slots.get(name);
    if (own === undefined || slot === undefined) return;
    slot.fresh = undefined;
    slot.placed = slot.placed.filter((placed) => !this.#isSeen(placed));
    if (slot.placed.length > 0) return;
    own.slots.delete(name);
    if (own.slots.size === 0 && !own.hasOthers) this.#fields.delete(field);
  }

  /** Returns whether the writer has seen the part, and removes the part if so. */
  #isSeen(placed: PlacedPart): boolean {
    const { context } = this.#setting;
    const { actor, counter, part } = placed;
    if (part.type !== "count" && context !== undefined && !covers(context, actor, counter))
      return false;
    this.#take(placed);
    return true;
  }

  #take(placed: PlacedPart): void {
    this.#gone.add(placed.payload);
    if (placed.part.type === "count") this.#lost.push(placed);
  }

  finish(before: Record): Record {
    const { counter } = this.#setting;
    const slots = [...this.#fields.values()].flatMap((field) => [...field.slots.values()]);
    const left = [...this.#others, ...slots.flatMap(({ placed }) => placed)];
    const fresh = slots.flatMap(({ fresh: part }) => part ?? []);
    this.#refuseTooMany(countWithRuns(left) + fresh.length);
    const payloads = fresh.map((part, i) => {
      const begun = part.type === "count" && part.since === 0;
      const bytes = encodePart(begun ? { ...part, since: counter + i } : part);
      return this.#payload("part", bytes, this.#expiresAtMs);
    });
    const memo = this.#memoAfter(left, payloads.length > 0);
    if (memo !== undefined) {
      for (const { payload } of this.#pieces.memos) this.#gone.add(payload);
      // If the change writes nothing else, the memo carries the expiry of the remaining parts.
      const expiresAtMs = payloads.length === 0 && left.length > 0 ? this.#expiresAtMs : 0;
      if (memo.length > 0 || payloads.length === 0)
        payloads.push(this.#payload("memo", encodeMemo(memo), expiresAtMs));
    }
    return this.#written(before, payloads);
  }

  #refuseTooMany(count: number): void {
    if (count > countWithRuns(this.#pieces.parts)) expectFewParts(count);
  }

  /** Returns `undefined` if the existing memos are complete and none belongs to a deleted or expired value. */
  #memoAfter(left: readonly PlacedPart[], isListed: boolean): Memo | undefined {
    const { hlc } = this.#setting;
    const { memos } = this.#pieces;
    const joined = joinMemos(memos, this.#lost, hlc);
    const memo = forgetSettled(joined, left, this.#setting);
    const isKept =
      isListed &&
      this.#isThere &&
      this.#lost.length === 0 &&
      memos.every((old) => old.memo.length > 0);
    return isKept && countsIn(memo) === countsIn(joined) ? undefined : memo;
  }

  #payload(piece: "part" | "memo", value: Uint8Array, expiresAtMs: number): Payload {
    const { hlc } = this.#setting;
    return { ...plainValue(hlc, value), isTombstone: piece === "memo", piece, expiresAtMs };
  }

  /** Returns `before` without the removed parts, and with `payloads` under the next dots. */
  #written(before: Record, payloads: readonly Payload[]): Record {
    const { actor, counter } = this.#setting;
    const gone = this.#gone;
    const left = before.map((entry) => ({
      ...entry,
      values: entry.values.filter(({ payload }) => !gone.has(payload)),
    }));
    const own = left.find((entry) => entry.actor === actor);
    const values = payloads.map((payload, i) => ({ counter: counter + i, payload }));
    const written: Entry<Payload> = {
      actor,
      counterMax: values.at(-1)!.counter,
      values: [...(own?.values ?? []), ...values],
    };
    const others = left.filter((entry) => entry !== own);
    return [...others, written].sort(byActor);
  }
}

export function expectFewParts(count: number): void {
  if (count <= PARTS_MAX) return;
  throw new HutchError(
    "value-too-large",
    `Cannot change the key: it would have ${count} counts, members and fields, want at most ${PARTS_MAX}`,
    { data: { partsMax: PARTS_MAX } },
  );
}

const HAS_FIELDS =
  'it has fields, want an object with their names, such as {"increment":{"tea":1}}';
const HAS_NO_FIELDS = "it is a count or a set as a whole, want a number or a list";

const HAS_REPEATS =
  'is a list with repeats, which a set cannot keep; write the whole list with "replace"';

const KINDS = { count: "a count", member: "a set", latest: "a field with one value" } as const;

/** The advice for a change that needs another type than `found` has. */
function wayOut(field: string, found: Field): string {
  if (found.slots.values().some(({ fresh }) => fresh !== undefined))
    return "this change uses it as both, so leave one operation out";
  const step =
    field === WHOLE_KEY
      ? 'write a new one with "replace"'
      : `add "delete":[${nameOf(field)}] to this change`;
  return `to drop its value and start again, ${step}`;
}

function nameOf(field: string): string {
  return field === WHOLE_KEY ? "it" : JSON.stringify(field);
}

function byActor(a: { readonly actor: Actor }, b: { readonly actor: Actor }): number {
  return a.actor < b.actor ? -1 : 1;
}

function slotNameOf(part: Part): string {
  return part.type === "member" ? part.json : "";
}

function countsIn(memo: Memo): number {
  return memo.reduce((sum, { counts }) => sum + counts.length, 0);
}

export function wrongType(why: string): HutchError {
  return new HutchError("wrong-type", `Cannot change the key: ${why}`);
}
