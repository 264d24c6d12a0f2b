/** `cmsgpack`: MessagePack as Redis reads and writes it, without the types `bin` and `ext`. */
import type { Meter } from "../limits/meter.ts";
import { type Arguments, library } from "./arguments.ts";
import {
  PACKING_WORK,
  packFloat,
  packInteger,
  unpackFloat,
  unpackInteger,
} from "./packed-numbers.ts";
import { LuaError, LuaTable, type LuaValue, TABLE_WORK, rawSet } from "./values.ts";
import { joinedText } from "../limits/joined-text.ts";

/** Redis packs a table that lies deeper as nil. */
const PACKED_DEPTH_MAX = 16;
const UNPACKED_DEPTH_MAX = 100;
const RESULTS_MAX = 8000;
const NIL = "\xc0";

export const MSGPACK_LIBRARY = library({
  pack: (args) => {
    if (args.all.length === 0) throw args.wrong(0, "MessagePack pack needs input.");
    const parts: string[] = [];
    for (const value of args.all) pack(value, 0, parts, args.meter);
    return [joinedText(parts, args.meter)];
  },
  unpack: (args) => unpack(args, Infinity, 0).slice(1),
  unpack_one: (args) => unpack(args, 1, args.integer(1, 0)),
  unpack_limit: (args) => unpack(args, args.integer(1), args.integer(2, 0)),
});

function pack(value: LuaValue, depth: number, parts: string[], meter: Meter): void {
  meter.pay(PACKING_WORK);
  if (typeof value === "boolean") parts.push(value ? "\xc3" : "\xc2");
  else if (typeof value === "number") parts.push(packedNumber(value));
  else if (typeof value === "string") {
    const { length } = value;
    meter.copy(length);
    const isShort = length >= 32 && length < 256;
    parts.push(isShort ? tagged(0xd9, length, 1) : header(length, 0xa0, 32, 0xda), value);
  } else if (value instanceof LuaTable && depth < PACKED_DEPTH_MAX) {
    const entries = value.entries(meter);
    const count = entries.length;
    const isList = count === value.length && !value.values().includes(undefined);
    parts.push(isList ? header(count, 0x90, 16, 0xdc) : header(count, 0x80, 16, 0xde));
    for (const [key, item] of entries) {
      if (!isList) pack(key, depth + 1, parts, meter);
      pack(item, depth + 1, parts, meter);
    }
  } else parts.push(NIL);
}

function tagged(tag: number, value: number, size: number): string {
  return String.fromCharCode(tag) + packInteger(value, size);
}

/** A count below `shortEnd` is part of the tag; others follow it in two or four bytes. */
function header(count: number, shortTag: number, shortEnd: number, longTag: number): string {
  if (count < shortEnd) return String.fromCharCode(shortTag + count);
  return count < 2 ** 16 ? tagged(longTag, count, 2) : tagged(longTag + 1, count, 4);
}

function packedNumber(value: number): string {
  if (!Number.isInteger(value) || value >= 2 ** 63 || value < -(2 ** 63))
    return Math.fround(value) === value
      ? `\xca${packFloat(value, 4)}`
      : `\xcb${packFloat(value, 8)}`;
  if (value >= -32 && value < 128) return packInteger(value, 1);
  const span = value < 0 ? -2 * value - 1 : value;
  const power = span < 2 ** 8 ? 0 : span < 2 ** 16 ? 1 : span < 2 ** 32 ? 2 : 3;
  return tagged((value < 0 ? 0xd0 : 0xcc) + power, value, 1 << power);
}

/** The offset after the values, or -1 at the end of the input; then the values. */
function unpack(args: Arguments, countMax: number, offset: number): readonly LuaValue[] {
  const text = args.unreadText(0);
  if (offset < 0 || countMax < 0 || offset > text.length)
    throw new LuaError(`Invalid request to unpack with offset of ${offset}.`);
  const reader = new Unpacker(text, offset, args.meter);
  const values: LuaValue[] = [];
  while (values.length < countMax && reader.at < text.length)
    if (values.push(reader.value(0)) > RESULTS_MAX)
      throw new LuaError("too many results to unpack");
  return [reader.at === text.length ? -1 : reader.at, ...values];
}

class Unpacker {
  at: number;
  readonly #text: string;
  readonly #meter: Meter;

  constructor(text: string, offset: number, meter: Meter) {
    this.at = offset;
    this.#text = text;
    this.#meter = meter;
  }

  value(depth: number): LuaValue {
    if (depth > UNPACKED_DEPTH_MAX) throw new LuaError("Found too many nested data structures");
    this.#meter.pay(PACKING_WORK);
    const tag = this.#take(1).charCodeAt(0);
    if (tag < 0x80) return tag;
    if (tag < 0x90) return this.#map(tag - 0x80, depth);
    if (tag < 0xa0) return this.#list(tag - 0x90, depth);
    if (tag < 0xc0) return this.#take(tag - 0xa0);
    if (tag >= 0xe0) return tag - 0x100;
    if (tag >= 0xde) return this.#map(this.#count(2 << (tag - 0xde)), depth);
    if (tag >= 0xdc) return this.#list(this.#count(2 << (tag - 0xdc)), depth);
    if (tag >= 0xd9) return this.#take(this.#count(1 << (tag - 0xd9)));
    if (tag >= 0xcc && tag <= 0xd3) return unpackInteger(this.#take(1 << (tag & 3)), tag >= 0xd0);
    if (tag === 0xca || tag === 0xcb) return unpackFloat(this.#take(tag === 0xca ? 4 : 8));
    if (tag === 0xc2 || tag === 0xc3) return tag === 0xc3;
    if (tag === 0xc0) return undefined;
    throw new LuaError("Bad data format in input.");
  }

  #take(length: number): string {
    if (this.at + length > this.#text.length) throw new LuaError("Missing bytes in input.");
    this.#meter.copy(length);
    return this.#text.slice(this.at, (this.at += length));
  }

  #count(size: number): number {
    return unpackInteger(this.#take(size), false);
  }

  #list(count: number, depth: number): LuaTable {
    this.#meter.pay(TABLE_WORK);
    const items: LuaValue[] = [];
    while (items.length < count) items.push(this.value(depth + 1));
    return new LuaTable(items);
  }

  #map(count: number, depth: number): LuaTable {
    this.#meter.pay(TABLE_WORK);
    const table = new LuaTable();
    for (let done = 0; done < count; done++)
      rawSet(table, this.value(depth + 1), this.value(depth + 1), this.#meter);
    return table;
  }
}
