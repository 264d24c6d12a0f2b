/** What hashes, sets and sorted sets have in common: members with names, and perhaps something beside each. */
import type { Prng } from "../../base/prng.ts";
import { type Command, MANY, reads, writes } from "./command.ts";
import { matcherOf } from "../glob.ts";
import { CommandError, type Reply, Rows, Score } from "../reply.ts";
import { namesOf, wholeCountOf } from "../values/member-names.ts";
import type { ValueOf } from "../values/typed-value.ts";
import type { Room } from "../limits/room.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

type Kind = "hash" | "set" | "zset";
type Row = readonly [name: string, ...beside: Reply[]];
type RowsOf = (room: Room, words: Words) => readonly Row[];

/** The most members that a client may request with duplicates, which nothing else bounds. */
const REPEATED_MAX = 100_000;
const PICK_WORK = 4;
/** Redis reads an empty cursor as 0. */
const CURSOR = /^(?:[+-]?\d{1,20})?$/;

export function counts(name: string, kind: Kind): Command {
  return reads(name, 1, 1, (room, words) => {
    const value = room.value(words.text(0), kind);
    return value === undefined ? 0 : wholeCountOf(value.items);
  });
}

export function removes(name: string, kind: Kind): Command {
  return writes(name, 2, MANY, (room, words) => {
    const value = room.value(words.text(0), kind);
    const count = words.from(1).filter((member) => value?.items.delete(member)).length;
    if (count > 0) room.put(words.text(0), value!);
    return count;
  });
}

/**
 * `key cursor [MATCH pattern] [COUNT n]`. A collection is one value, so all of it comes at once, and the cursor that
 * goes back is always 0. Redis does the same with small ones.
 */
export function scans(name: string, rowsOf: RowsOf): Command {
  return reads(name, 2, MANY, (room, words) => {
    if (!CURSOR.test(words.text(1))) throw new CommandError("ERR invalid cursor");
    const rows = rowsOf(room, words);
    let pattern = "*";
    for (let at = 2; at < words.length; at += 2) {
      const option = words.upper(at);
      if (option === "MATCH") pattern = words.text(at + 1);
      else if (option !== "COUNT" || words.integer(at + 1) < 1)
        throw new CommandError(SYNTAX_ERROR);
    }
    const matches = matcherOf(pattern, room.meter);
    return ["0", rows.filter(([member]) => matches(member)).flat()];
  });
}

/** `key [count [option]]`: random members; with the option, also their values or scores. */
export function picks(name: string, kind: Kind, option?: string): Command {
  return reads(name, 1, option === undefined ? 2 : 3, (room, words) => {
    if (words.length === 3 && words.upper(2) !== option) throw new CommandError(SYNTAX_ERROR);
    const value = room.value(words.text(0), kind);
    const members = value === undefined ? [] : namesOf(value.items);
    if (words.length === 1) return picked(members, 1, room.chance)[0] ?? null;
    const count = words.integer(1);
    if (count < 0) room.meter.pay(PICK_WORK * Math.min(-count, REPEATED_MAX));
    const found = picked(members, count, room.chance);
    if (words.length < 3) return found;
    return new Rows(found.map((member) => [member, besideOf(value!, member)])); // a member has a collection
  });
}

function besideOf(value: ValueOf<Kind>, member: string): Reply {
  if (value.kind === "zset") return new Score(value.items.get(member)!);
  return value.kind === "hash" ? value.items.get(member)! : null;
}

/** `count` different ones, or all; a negative count may repeat them. */
export function picked<Item>(items: readonly Item[], count: number, chance: Prng): Item[] {
  if (items.length === 0) return [];
  if (count < 0) {
    if (-count > REPEATED_MAX) throw new CommandError("ERR value is out of range");
    return Array.from({ length: -count }, () => items[chance.below(items.length)]!);
  }
  // A Fisher-Yates shuffle that notes its swaps, instead of copying all items.
  const swapped = new Map<number, number>();
  return Array.from({ length: Math.min(count, items.length) }, (_, first) => {
    const at = first + chance.below(items.length - first);
    const index = swapped.get(at) ?? at;
    swapped.set(at, swapped.get(first) ?? first);
    return items[index]!;
  });
}
