/** The two wire types of Protocol Buffers that etcd's messages use: varints, and length-delimited fields. */

const VARINT = 0;
const LENGTH_DELIMITED = 2;

/** The fields of a message, by their numbers. A string is sent as UTF-8. */
export function encode(fields: Readonly<Record<number, Buffer | string | number>>): Buffer {
  const pieces = Object.entries(fields).flatMap(([number, value]) => {
    const tag = Number(number) << 3;
    if (typeof value === "number") return Buffer.from([tag | VARINT, ...varint(value)]);
    const bytes = typeof value === "string" ? Buffer.from(value) : value;
    return [Buffer.from([tag | LENGTH_DELIMITED, ...varint(bytes.length)]), bytes];
  });
  return Buffer.concat(pieces);
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) | 128, ...varint(Math.floor(value / 128))];
}

/** An absent field is 0. Numbers above 2^53 are rounded. */
export function numberIn(message: Buffer | undefined, number: number): number {
  return valuesIn(message, number).find((value) => typeof value === "number") ?? 0;
}

/** Follows the numbers through nested messages, taking the first of a repeated field. */
export function bytesIn(message: Buffer | undefined, ...numbers: number[]): Buffer | undefined {
  return numbers.reduce((outer, number) => repeatedIn(outer, number)[0], message);
}

export function repeatedIn(message: Buffer | undefined, number: number): Buffer[] {
  return valuesIn(message, number).filter((value) => typeof value !== "number");
}

function valuesIn(message: Buffer | undefined, number: number): (Buffer | number)[] {
  if (message === undefined) return [];
  const values: (Buffer | number)[] = [];
  let at = 0;
  const readVarint = (): number => {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = message.readUInt8(at++);
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  while (at < message.length) {
    const tag = readVarint();
    const type = tag & 7;
    if (type !== VARINT && type !== LENGTH_DELIMITED)
      throw new Error(`Cannot read field ${tag >> 3}: it has wire type ${type}`);
    const value = readVarint();
    if (tag >> 3 === number)
      values.push(type === VARINT ? value : message.subarray(at, at + value));
    if (type === LENGTH_DELIMITED) at += value;
  }
  return values;
}
