/** Lists: strings in the order in which they were pushed. */
import { type Command, MANY, popCount, rangeOf, reads, writes } from "./command.ts";
import { CommandError, OK, type Reply } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import { EditedList } from "../values/edited-list.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

type Items = string[] | EditedList;

/** Returns a new list if there is none. */
function itemsOf(room: Room, words: Words): Items {
  return room.value(words.text(0), "list")?.items ?? [];
}

/** A change takes effect with `put`. */
function editedOf(room: Room, words: Words): EditedList {
  const items = itemsOf(room, words);
  return items instanceof EditedList ? items : new EditedList(items);
}

function put(room: Room, words: Words, items: Items): void {
  room.put(words.text(0), { kind: "list", items });
}

/** The index of an item, from either end; -1 for one that is not there. */
function placeOf(index: number, { length }: Items): number {
  const place = index < 0 ? index + length : index;
  return place >= 0 && place < length ? place : -1;
}

function push(name: string, isLeft: boolean, wantsList = false): Command {
  return writes(name, 2, MANY, (room, words) => {
    const items = editedOf(room, words);
    if (wantsList && items.length === 0) return 0;
    for (const item of words.from(1)) items.push(item, isLeft);
    put(room, words, items);
    return items.length;
  });
}

function pop(name: string, isLeft: boolean): Command {
  return writes(name, 1, 2, (room, words) => {
    const items = editedOf(room, words);
    const { length } = items;
    const count = Math.min(popCount(words), length);
    if (length === 0) return null;
    const taken = isLeft ? items.slice(0, count) : items.slice(length - count).reverse();
    if (isLeft) items.trim(count, length);
    else items.trim(0, length - count);
    if (count > 0) put(room, words, items);
    return words.length === 1 ? taken[0]! : taken;
  });
}

function trim(room: Room, words: Words): Reply {
  const items = editedOf(room, words);
  const { length } = items;
  items.trim(...(rangeOf(words.integer(1), words.integer(2), length) ?? [0, 0]));
  if (items.length < length) put(room, words, items);
  return OK;
}

function setItem(room: Room, words: Words): Reply {
  const items = editedOf(room, words);
  if (items.length === 0) throw new CommandError("ERR no such key");
  const place = placeOf(words.integer(1), items);
  if (place < 0) throw new CommandError("ERR index out of range");
  items.set(place, words.text(2));
  put(room, words, items);
  return OK;
}

/** `LINSERT key BEFORE | AFTER pivot text` */
function insert(room: Room, words: Words): Reply {
  const side = words.upper(1);
  if (side !== "BEFORE" && side !== "AFTER") throw new CommandError(SYNTAX_ERROR);
  const items = itemsOf(room, words).slice();
  if (items.length === 0) return 0;
  const pivot = items.indexOf(words.text(2));
  if (pivot < 0) return -1;
  items.splice(side === "BEFORE" ? pivot : pivot + 1, 0, words.text(3));
  put(room, words, items);
  return items.length;
}

/** `LREM key count text`: so many from the start, from the end where negative, all for 0. */
function removeItems(room: Room, words: Words): Reply {
  const items = itemsOf(room, words).slice();
  const count = words.integer(1);
  const unwanted = words.text(2);
  let left = count === 0 ? Infinity : Math.abs(count);
  const keep = (item: string): boolean => item !== unwanted || left-- <= 0;
  const after = count < 0 ? items.toReversed().filter(keep).toReversed() : items.filter(keep);
  if (after.length < items.length) put(room, words, after);
  return items.length - after.length;
}

/** `LPOS key text [RANK n] [COUNT n] [MAXLEN n]` */
function positions(room: Room, words: Words): Reply {
  let rank = 1;
  let count: number | undefined;
  let compared = 0;
  for (let at = 2; at < words.length; at += 2) {
    const amount = words.integer(at + 1);
    const option = words.upper(at);
    if (option === "RANK" && amount !== 0) rank = amount;
    else if (option === "COUNT" && amount >= 0) count = amount;
    else if (option === "MAXLEN" && amount >= 0) compared = amount;
    else throw new CommandError(SYNTAX_ERROR);
  }
  const items = itemsOf(room, words).slice();
  const places = items.flatMap((item, place) => (item === words.text(1) ? [place] : []));
  if (rank < 0) places.reverse();
  const near = places.filter((place) => {
    const distance = rank < 0 ? items.length - 1 - place : place;
    return compared === 0 || distance < compared;
  });
  const found = near.slice(Math.abs(rank) - 1);
  if (count === undefined) return found[0] ?? null;
  return count === 0 ? found : found.slice(0, count);
}

export const LIST_COMMANDS: readonly Command[] = [
  reads("LLEN", 1, 1, (room, words) => itemsOf(room, words).length),
  reads("LINDEX", 2, 2, (room, words) => {
    const items = itemsOf(room, words);
    const place = items.length === 0 ? -1 : placeOf(words.integer(1), items);
    return place < 0 ? null : items.at(place)!;
  }),
  reads("LRANGE", 3, 3, (room, words) => {
    const items = itemsOf(room, words);
    const range = rangeOf(words.integer(1), words.integer(2), items.length);
    return range === undefined ? [] : items.slice(...range);
  }),
  reads("LPOS", 2, 8, positions),
  push("LPUSH", true),
  push("RPUSH", false),
  push("LPUSHX", true, true),
  push("RPUSHX", false, true),
  pop("LPOP", true),
  pop("RPOP", false),
  writes("LSET", 3, 3, setItem),
  writes("LINSERT", 4, 4, insert),
  writes("LREM", 3, 3, removeItems),
  writes("LTRIM", 3, 3, trim),
];
