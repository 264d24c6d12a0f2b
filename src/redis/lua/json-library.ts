/** `cjson.encode` and `cjson.decode`. */
import { byteTextOfJson, jsonTextOf } from "../byte-text.ts";
import type { Meter } from "../limits/meter.ts";
import { library } from "./arguments.ts";
import { LuaError, LuaTable, type LuaValue, NULL, isText, typeOf } from "./values.ts";
import { joinedText } from "../limits/joined-text.ts";

const DEPTH_MAX = 100;
/** A list with holes may be this long, or twice as long as it has items, as in Redis. */
const SPARSE_LENGTH_MAX = 10;
/** Units of work for a value, and in addition for a table or a member, and for a string that needs escapes. */
const VALUE_WORK = 8;
const PART_WORK = 30;
const CONVERSION_WORK = 100;

export const JSON_LIBRARY = library(
  {
    encode: (args) => [encoded(args.value(0), 0, args.meter)],
    decode: (args) => [decoded(args.text(0), args.meter)],
  },
  { null: NULL },
);

function decoded(text: string, meter: Meter): LuaValue {
  meter.pay(parsingWorkOf(text));
  let value: unknown;
  try {
    value = JSON.parse(jsonTextOf(text));
  } catch {
    throw new LuaError("Expected value but found invalid JSON text");
  }
  return luaOf(value, 0);
}

/** By the characters that may begin a value, and by the strings that need a conversion. */
function parsingWorkOf(text: string): number {
  let work = PART_WORK + (text.length >> 2);
  let isInString = false;
  let isAscii = true;
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!;
    if (character === '"') {
      isInString = !isInString;
      isAscii = true;
    } else if (character === "\\" || character > "\x7f") {
      work += isAscii ? 2 * PART_WORK : 1;
      isAscii = false;
      if (character === "\\") at++;
    } else if (isInString) continue;
    else if (character === ",") work += VALUE_WORK;
    else if (character === ":" || character === "[" || character === "{") work += PART_WORK;
  }
  return work;
}

function luaOf(value: unknown, depth: number): LuaValue {
  if (depth > DEPTH_MAX) throw new LuaError("Found too many nested data structures");
  if (value === null) return NULL;
  if (typeof value === "string") return byteTextOfJson(value);
  if (typeof value === "number" || typeof value === "boolean") return value;
  if (Array.isArray(value)) return new LuaTable(value.map((item) => luaOf(item, depth + 1)));
  const table = new LuaTable();
  for (const [name, member] of Object.entries(value as object))
    table.set(byteTextOfJson(name), luaOf(member, depth + 1));
  return table;
}

function encoded(value: LuaValue, depth: number, meter: Meter): string {
  if (depth > DEPTH_MAX) throw new LuaError("Cannot serialise, excessive nesting");
  meter.pay(VALUE_WORK);
  if (value === NULL || value === undefined) return "null";
  if (typeof value === "string") return quoted(value, meter);
  if (typeof value === "number" && !Number.isFinite(value))
    throw new LuaError("Cannot serialise number: must not be NaN or Inf");
  if (typeof value === "boolean" || typeof value === "number") return String(value);
  if (!(value instanceof LuaTable))
    throw new LuaError(`Cannot serialise ${typeOf(value)}: type not supported`);
  const entries = value.entries(meter);
  const length = listLengthOf(entries.map(([key]) => key));
  meter.pay(PART_WORK);
  const parts = [length > 0 ? "[" : "{"];
  for (let at = 0; at < (length || entries.length); at++) {
    const name = length > 0 ? "" : joinedText([nameOf(entries[at]![0], meter), ":"], meter);
    const item = encoded(length > 0 ? value.get(at + 1) : entries[at]![1], depth + 1, meter);
    meter.copy(name.length + item.length);
    parts.push(at > 0 ? "," : "", name, item);
  }
  parts.push(length > 0 ? "]" : "}");
  return joinedText(parts, meter);
}

/** 0 for the keys of an object. */
function listLengthOf(keys: readonly LuaValue[]): number {
  let length = 0;
  for (const key of keys) {
    if (typeof key !== "number" || !Number.isInteger(key) || key < 1) return 0;
    length = Math.max(length, key);
  }
  if (length > Math.max(SPARSE_LENGTH_MAX, 2 * keys.length))
    throw new LuaError("Cannot serialise table: excessively sparse array");
  return length;
}

function nameOf(key: LuaValue, meter: Meter): string {
  if (isText(key)) return quoted(String(key), meter);
  throw new LuaError("Cannot serialise table: table key must be a number or string");
}

function quoted(text: string, meter: Meter): string {
  meter.scan(16 + text.length);
  if (/^[ !#-[\]-~]*$/.test(text)) return joinedText(['"', text, '"'], meter);
  // An escape has up to six bytes.
  meter.pay(CONVERSION_WORK + text.length);
  return byteTextOfJson(JSON.stringify(jsonTextOf(text)));
}
