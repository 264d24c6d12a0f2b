/**
 * Declarative message codecs. A table lists the fields of a message in order, each with its bounds, and defines both
 * the encoder and the decoder.
 *
 *   const COUNTS = message(struct({ bucket: text(63), counts: list(varint, 256) }), 1);
 *   COUNTS.encode({ bucket: "demo", counts: [7] })   ->   u8 1 | 4 "demo" | 1 7
 *
 * Tables serve infrequent messages, and small internal entries of a node. The messages of reads and writes have
 * hand-written codecs (`cluster/peers/peer-codec-requests.ts`).
 */
import { assert } from "../assert.ts";
import { ByteReader, DecodeError } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import {
  NODE_ID_BYTES,
  readBoolean,
  readChoice,
  readCount,
  readNodeId,
  readText,
  writeChoice,
  writeNodeId,
  writeText,
  writeWhole,
} from "./message-fields.ts";

export interface Field<Value> {
  /** The minimum encoded size, which bounds the length of a list by the size of its message. */
  readonly bytesMin: number;
  write(writer: ByteWriter, value: Value): void;
  /** Throws `DecodeError` for anything that `write` cannot produce. Returned bytes are views on the message. */
  read(reader: ByteReader): Value;
}

export type ValueOf<Of> = Of extends { read(reader: ByteReader): infer Value } ? Value : never;

const number = (
  name: "u8" | "u16" | "u32" | "u64" | "varint",
  bytesMin: number,
): Field<number> => ({
  bytesMin,
  write: (writer, value) => writer[name](value),
  read: (reader) => reader[name](),
});
export const u8 = number("u8", 1);
export const u16 = number("u16", 2);
export const u32 = number("u32", 4);
export const u64 = number("u64", 8);
export const varint = number("varint", 1);

/** A time or size that may be a fraction: it is rounded up, and never below 0. */
export const whole: Field<number> = { ...varint, write: writeWhole };

/** A number from `least` to `most`. */
export const between = (
  field: Field<number>,
  least: number,
  most: number,
  what: string,
): Field<number> => ({
  ...field,
  read: (reader) => {
    const value = field.read(reader);
    if (value >= least && value <= most) return value;
    throw new DecodeError(`Cannot read message: ${what} ${value} is not in ${least}..${most}`);
  },
});

/** Up to this limit, an integer survives being divided and multiplied again. */
const SCALED_MAX = 2 ** 50;

/** A fixed-point number, encoded as an integer `scale` times as large. Both sides clamp it to `max`. */
export const scaled = (field: Field<number>, scale: number, max = SCALED_MAX): Field<number> => ({
  ...field,
  write: (writer, value) => field.write(writer, Math.min(max, Math.round(value * scale))),
  read: (reader) => Math.min(max, field.read(reader)) / scale,
});

/** One byte. */
export const flag: Field<boolean> = {
  bytesMin: 1,
  write: (writer, value) => writer.u8(value ? 1 : 0),
  read: readBoolean,
};

export const node: Field<string> = {
  bytesMin: NODE_ID_BYTES,
  write: writeNodeId,
  read: readNodeId,
};

/** A varint length and the bytes. */
export const bytes: Field<Uint8Array> = {
  bytesMin: 1,
  write: (writer, value) => writer.bytes(value),
  read: (reader) => reader.view(),
};

export const bytesUpTo = (bytesMax: number): Field<Uint8Array> => ({
  ...bytes,
  write: (writer, value) => {
    assert(value.length <= bytesMax, "bytes in a message are no more than its table says");
    writer.bytes(value);
  },
  read: (reader) => {
    const value = reader.view();
    if (value.length <= bytesMax) return value;
    throw new DecodeError(`Cannot read ${value.length} bytes: want at most ${bytesMax}`);
  },
});

/** The remaining bytes of the message. */
export const rest: Field<Uint8Array> = {
  bytesMin: 0,
  write: (writer, value) => writer.raw(value),
  read: (reader) => reader.raw(reader.remaining),
};

/** Exactly `length` bytes. */
export const raw = (length: number): Field<Uint8Array> => ({
  bytesMin: length,
  write: (writer, value) => writer.raw(value),
  read: (reader) => reader.raw(length),
});

export const text = (bytesMax: number): Field<string> => ({
  bytesMin: 1,
  write: writeText,
  read: (reader) => readText(reader, bytesMax),
});

/** One of `choices`, encoded as its index in one byte. Indexes are frozen: append only. */
export const choice = <Choice>(choices: readonly Choice[], what: string): Field<Choice> => ({
  bytesMin: 1,
  write: (writer, value) => writeChoice(writer, choices, value),
  read: (reader) => readChoice(reader, choices, what),
});

/** One byte says whether the value is present. */
export const optional = <Value>(field: Field<Value>): Field<Value | undefined> => ({
  bytesMin: 1,
  write: (writer, value) => {
    writer.u8(value === undefined ? 0 : 1);
    if (value !== undefined) field.write(writer, value);
  },
  read: (reader) => (readBoolean(reader) ? field.read(reader) : undefined),
});

/** A varint count and the items. */
export const list = <Item>(item: Field<Item>, countMax: number): Field<readonly Item[]> => ({
  bytesMin: 1,
  write: (writer, items) => {
    assert(items.length <= countMax, "a list in a message is no longer than its table says");
    writer.varint(items.length);
    for (const one of items) item.write(writer, one);
  },
  read: (reader) => {
    const items: Item[] = [];
    for (let left = readCount(reader, countMax, item.bytesMin); left > 0; left--)
      items.push(item.read(reader));
    return items;
  },
});

/** A list at the end of a message. It takes no bytes if it is empty, so a reader that lacks the field accepts that. */
export const trailing = <Item>(items: Field<readonly Item[]>): Field<readonly Item[]> => ({
  bytesMin: 0,
  write(writer, value) {
    if (value.length > 0) items.write(writer, value);
  },
  read(reader) {
    if (reader.remaining === 0) return [];
    const value = items.read(reader);
    if (value.length === 0) throw new DecodeError("Cannot read the last list: it is empty");
    return value;
  },
});

/** A list that is sorted by `idOf`, without duplicates. */
export const ascending = <Item>(
  item: Field<Item>,
  countMax: number,
  idOf: (item: Item) => string,
): Field<readonly Item[]> => ({
  ...list(item, countMax),
  read: (reader) => {
    const items = list(item, countMax).read(reader);
    for (let at = 1; at < items.length; at++)
      if (idOf(items[at - 1]!) >= idOf(items[at]!))
        throw new DecodeError(`Cannot read message: "${idOf(items[at]!)}" is out of order`);
    return items;
  },
});

/** A list with one response for each of `count` requests. */
export const answers = <Item>(item: Field<Item>, count: number): Field<readonly Item[]> => ({
  ...list(item, count),
  read: (reader) => {
    const items = list(item, count).read(reader);
    if (items.length === count) return items;
    throw new DecodeError(`Cannot read ${items.length} responses: want ${count}`);
  },
});

/** The fields in the order in which they are named. */
export function struct<Value extends object>(fields: {
  readonly [Name in keyof Value]: Field<Value[Name]>;
}): Field<Readonly<Value>> {
  const named = Object.entries(fields) as [keyof Value, Field<Value[keyof Value]>][];
  return {
    bytesMin: named.reduce((sum, [, { bytesMin }]) => sum + bytesMin, 0),
    write: (writer, value) => {
      for (const [name, field] of named) field.write(writer, value[name]);
    },
    read: (reader) => {
      const value: Partial<Value> = {};
      for (const [name, field] of named) value[name] = field.read(reader);
      return value as Value; // it has all fields
    },
  };
}

type Variants = Readonly<Record<string, readonly [code: number, content: Field<object>]>>;
type VariantOf<Of extends Variants> = {
  [Kind in keyof Of]: { readonly kind: Kind } & ValueOf<Of[Kind][1]>;
}[keyof Of];

/** One of several contents; its code, one byte, comes first. Codes are frozen. */
export function variants<Of extends Variants>(kinds: Of, what: string): Field<VariantOf<Of>> {
  return {
    bytesMin: 1,
    write: (writer, value) => {
      const [code, content] = kinds[value.kind]!; // the type has no other kinds
      writer.u8(code);
      content.write(writer, value);
    },
    read: (reader) => {
      const code = reader.u8();
      const found = Object.entries(kinds).find(([, [own]]) => own === code);
      if (found === undefined) throw new DecodeError(`Cannot read ${what}: ${code} is unknown`);
      const [kind, [, content]] = found;
      return { kind, ...content.read(reader) } as VariantOf<Of>; // by its table
    },
  };
}

type Tables = Readonly<Record<string, Field<object>>>;
/** The messages of several kinds, each with its table. */
export type KindsOf<Of extends Tables> = {
  [Kind in keyof Of]: { readonly kind: Kind } & ValueOf<Of[Kind]>;
}[keyof Of];

/** Reads and writes messages of several kinds whose codes are transmitted separately. */
export function kinds<Of extends Tables>(
  codes: Readonly<Record<keyof Of, number>>,
  tables: Of,
): {
  write(writer: ByteWriter, value: KindsOf<Of>): void;
  /** Returns `undefined` for an unknown code. */
  read(code: number, reader: ByteReader): KindsOf<Of> | undefined;
} {
  const byCode = new Map(Object.keys(tables).map((kind) => [codes[kind as keyof Of], kind])); // its own keys
  return {
    write: (writer, value) => tables[value.kind]!.write(writer, value), // the type has no other kinds
    read: (code, reader) => {
      const kind = byCode.get(code);
      if (kind === undefined) return undefined;
      return { kind, ...tables[kind]!.read(reader) } as KindsOf<Of>; // by its table
    },
  };
}

export interface Message<Value> {
  encode(value: Value): Uint8Array;
  /** Returns views on `bytes`. Throws `DecodeError` for malformed input, including trailing bytes. */
  decode(bytes: Uint8Array): Value;
}

/** @param version the first byte, where the message has one */
export function message<Value>(content: Field<Value>, version?: number): Message<Value> {
  return {
    encode(value) {
      const writer = new ByteWriter();
      if (version !== undefined) writer.u8(version);
      content.write(writer, value);
      return writer.finish();
    },
    decode(body) {
      const reader = new ByteReader(body);
      const found = version === undefined ? undefined : reader.u8();
      if (found !== version)
        throw new DecodeError(`Cannot read message: version ${found}, want ${version}`);
      const value = content.read(reader);
      reader.expectEnd();
      return value;
    },
  };
}
