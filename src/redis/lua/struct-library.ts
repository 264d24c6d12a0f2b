/**
 * `struct.pack`, `struct.unpack` and `struct.size`. A format has these options, with the sizes of a 64-bit machine:
 *
 *   > <  big and little endian     !n  alignment      x  a zero byte     f d  floats
 *   b h i l, in, T  integers, unsigned in capitals    cn  n bytes        s  a string that ends with a zero byte
 */
import { type Arguments, library } from "./arguments.ts";
import {
  PACKING_WORK,
  packFloat,
  packInteger,
  unpackFloat,
  unpackInteger,
} from "./packed-numbers.ts";
import { LuaError, type LuaValue } from "./values.ts";
import { joinedText } from "../limits/joined-text.ts";

const SIZES: Readonly<Record<string, number>> = {
  ...{ b: 1, B: 1, h: 2, H: 2, i: 4, I: 4, l: 8, L: 8, T: 8 },
  ...{ f: 4, d: 8, x: 1, c: 1, s: 0 },
};
const INTEGER_BYTES_MAX = 32;
const OPTION = /([iIc!])(\d+)|./gs;

interface Field {
  readonly kind: string;
  readonly size: number;
  readonly alignment: number;
  readonly isLittleEndian: boolean;
}

function fieldsOf(args: Arguments): Field[] {
  const format = args.text(0);
  args.meter.pay(3 * PACKING_WORK * format.length);
  const fields: Field[] = [];
  let [alignment, isLittleEndian] = [1, true];
  for (const [option, counted, digits] of format.matchAll(OPTION)) {
    const kind = counted ?? option;
    const size = digits === undefined ? SIZES[kind] : Number(digits);
    if (kind === "<" || kind === ">") isLittleEndian = kind === "<";
    else if (kind === "!") {
      alignment = size ?? 8;
      if (!Number.isInteger(Math.log2(alignment)))
        throw new LuaError(`alignment ${alignment} is not a power of 2`);
    } else if (size !== undefined) {
      if (size > (kind === "c" ? 2 ** 31 : INTEGER_BYTES_MAX))
        throw new LuaError(`integral size ${size} is larger than its limit`);
      args.meter.pay(kind === "c" ? 0 : size);
      const own = kind === "c" ? 1 : Math.max(1, Math.min(size, alignment));
      fields.push({ kind, size, alignment: own, isLittleEndian });
    } else if (kind !== " ") throw args.wrong(0, `invalid format option '${kind}'`);
  }
  return fields;
}

function paddingAt(offset: number, { alignment }: Field): number {
  return (alignment - (offset & (alignment - 1))) & (alignment - 1);
}

/** From or to the order in which the most significant byte comes first. */
function ordered(bytes: string, { isLittleEndian }: Field): string {
  if (!isLittleEndian) return bytes;
  let reversed = "";
  for (const byte of bytes) reversed = byte + reversed;
  return reversed;
}

function packed(field: Field, args: Arguments, at: number): string {
  const { kind, size } = field;
  if (kind === "f" || kind === "d") return ordered(packFloat(args.number(at), size), field);
  if (kind !== "c" && kind !== "s") return ordered(packInteger(args.number(at), size), field);
  const text = args.text(at);
  if (text.length < size) throw args.wrong(at, "string too short");
  return kind === "s" ? joinedText([text, "\0"], args.meter) : text.slice(0, size || text.length);
}

function pack(args: Arguments): readonly LuaValue[] {
  const parts: string[] = [];
  let [at, length] = [1, 0];
  for (const field of fieldsOf(args)) {
    const padding = "\0".repeat(paddingAt(length, field));
    const text = field.kind === "x" ? "\0" : packed(field, args, at++);
    parts.push(padding, text);
    length += padding.length + text.length;
  }
  return [joinedText(parts, args.meter)];
}

/** `c0` takes its size from the value before it, which is then left out. */
function sizeAt(field: Field, text: string, offset: number, values: LuaValue[]): number {
  if (field.kind === "s") {
    const end = text.indexOf("\0", offset);
    if (end < 0) throw new LuaError("unfinished string in data");
    return end + 1 - offset;
  }
  if (field.kind !== "c" || field.size > 0) return field.size;
  const size = values.pop();
  if (typeof size === "number" && size >= 0) return Math.trunc(size);
  throw new LuaError("format 'c0' needs a previous size");
}

function unpack(args: Arguments): readonly LuaValue[] {
  const fields = fieldsOf(args);
  const text = args.unreadText(1);
  let offset = args.integer(2, 1) - 1;
  if (offset < 0) throw args.wrong(2, "offset must be 1 or greater");
  const values: LuaValue[] = [];
  for (const field of fields) {
    const { kind } = field;
    offset += paddingAt(offset, field);
    if (kind === "s") args.meter.copy(Math.max(0, text.length - offset) >> 2);
    const size = sizeAt(field, text, offset, values);
    if (offset + size > text.length) throw args.wrong(1, "data string too short");
    args.meter.copy(size);
    const bytes = text.slice(offset, (offset += size));
    if (kind === "c" || kind === "s") values.push(kind === "s" ? bytes.slice(0, -1) : bytes);
    else if (kind === "f" || kind === "d") values.push(unpackFloat(ordered(bytes, field)));
    else if (kind !== "x") values.push(unpackInteger(ordered(bytes, field), kind >= "a"));
  }
  return [...values, offset + 1];
}

function sizeOf(args: Arguments): readonly LuaValue[] {
  let size = 0;
  for (const field of fieldsOf(args)) {
    if (field.size === 0) throw args.wrong(0, "options 'c0' and 's' have no fixed size");
    size += paddingAt(size, field) + field.size;
  }
  return [size];
}

export const STRUCT_LIBRARY = library({ pack, unpack, size: sizeOf });
