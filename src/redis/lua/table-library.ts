/** `table.*` */
import { type Arguments, library } from "./arguments.ts";
import { called, isLess } from "./operators.ts";
import { LuaError, type LuaValue, isText, isTrue, rawSet, textOf, typeOf } from "./values.ts";
import { joinedText } from "../limits/joined-text.ts";

/** Bytes that move with each item of a list, as the meter counts them. */
const ITEM_BYTES = 4;

function concat(args: Arguments): readonly LuaValue[] {
  const table = args.table(0);
  const separator = args.value(1) === undefined ? "" : args.unreadText(1);
  const last = args.integer(3, table.length);
  const parts: string[] = [];
  for (let at = args.integer(2, 1); at <= last; at++) {
    const value = table.get(at);
    if (!isText(value))
      throw new LuaError(`invalid value (${typeOf(value)}) at index ${at} in table for 'concat'`);
    const part = textOf(value, args.meter);
    args.meter.copy(64 + part.length + separator.length);
    parts.push(part);
  }
  return [joinedText(parts, args.meter, separator)];
}

function insert(args: Arguments): readonly LuaValue[] {
  const { meter, all } = args;
  const table = args.table(0);
  if (all.length < 2 || all.length > 3) throw new LuaError("wrong number of arguments to 'insert'");
  const place = all.length === 2 ? table.length + 1 : args.integer(1);
  if (place >= 1 && place <= table.length) {
    meter.copy(128 + ITEM_BYTES * table.length);
    table.insert(place, all.at(-1));
    return [];
  }
  for (let at = table.length + 1; at > place; at--) rawSet(table, at, table.get(at - 1), meter);
  rawSet(table, place, all.at(-1), meter);
  return [];
}

function remove(args: Arguments): readonly LuaValue[] {
  const table = args.table(0);
  const place = args.integer(1, table.length);
  if (place < 1 || place > table.length) return [];
  args.meter.copy(128 + ITEM_BYTES * (table.length - place));
  return [table.remove(place)];
}

/** Sorts a copy, because the function that compares may change the table. */
function sort(args: Arguments): readonly LuaValue[] {
  const { run, meter } = args;
  const table = args.table(0);
  const before = args.value(1);
  const isBefore = (a: LuaValue, b: LuaValue): boolean =>
    before === undefined ? isLess(a, b, run) : isTrue(called(before, [a, b], run)[0]);
  meter.pay(8 + 3 * table.length);
  if (table.values().includes(undefined)) throw new LuaError("attempt to compare nil with a value");
  const sorted = table.values().toSorted((a, b) => {
    meter.pay(3);
    return isBefore(a, b) ? -1 : Number(isBefore(b, a));
  });
  for (const [at, value] of sorted.entries()) table.set(at + 1, value);
  return [];
}

function greatestIndex(args: Arguments): readonly LuaValue[] {
  let greatest = 0;
  for (const [key] of args.table(0).entries(args.meter))
    if (typeof key === "number") greatest = Math.max(greatest, key);
  return [greatest];
}

export const TABLE_LIBRARY = library({
  getn: (args) => [args.table(0).length],
  maxn: greatestIndex,
  concat,
  insert,
  remove,
  sort,
});
