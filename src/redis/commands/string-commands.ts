/** Strings, the counts and the bits in them. */
import { byteText, bytesOfText } from "../byte-text.ts";
import { type Command, MANY, allWords, rangeOf, reads, writes } from "./command.ts";
import { addDecimals } from "./decimal.ts";
import { expiryAt, isExpiryUnit, readExpiryOption } from "./expiry.ts";
import { CommandError, OK, type Reply } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import { SYNTAX_ERROR, type Words, checkInteger, integerOf, plainInteger } from "../words.ts";
import { appendedText } from "../limits/joined-text.ts";

const OVERFLOW = "ERR increment or decrement would overflow";
/** Bits beyond the longest string of Redis are a mistake, and not only too many. */
const BIT_OFFSET_MAX = 512 * 1024 * 1024 * 8;
/** How many bits each byte has. */
const BIT_COUNTS = Uint8Array.from({ length: 256 }, (_, byte) =>
  [...byte.toString(2)].reduce((count, bit) => count + Number(bit), 0),
);

function textOf(room: Room, key: string): string | undefined {
  return room.value(key, "string")?.text;
}

function putText(room: Room, key: string, text: string, expiresAtMs?: number): void {
  room.put(key, { kind: "string", text }, expiresAtMs);
}

/** `SET key value [NX | XX] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]` */
function set(room: Room, words: Words): Reply {
  const key = words.text(0);
  let only = "";
  let isGetting = false;
  let expiresAtMs: number | undefined = 0;
  let hasExpiry = false;
  for (let at = 2; at < words.length; at++) {
    const option = words.upper(at);
    if ((option === "NX" || option === "XX") && only === "") only = option;
    else if (option === "GET") isGetting = true;
    else if (hasExpiry) throw new CommandError(SYNTAX_ERROR);
    else if (option === "KEEPTTL") [hasExpiry, expiresAtMs] = [true, undefined];
    else [hasExpiry, expiresAtMs] = [true, readExpiryOption(words, at++, "set", room.nowMs)];
  }
  const before = room.entry(key);
  const old = isGetting ? (textOf(room, key) ?? null) : null;
  if (only !== "" && (only === "XX") === (before === undefined)) return old;
  const value = { kind: "string", text: words.text(1) } as const;
  if (expiresAtMs !== undefined || before === undefined) room.put(key, value, expiresAtMs ?? 0);
  else {
    const { expiresAtMs, takesDefaultTtl } = before;
    room.store(key, { value, expiresAtMs, takesDefaultTtl });
  }
  return isGetting ? old : OK;
}

function setWithExpiry(unit: "EX" | "PX", name: string): Command {
  return writes(name, 3, 3, (room, words) => {
    const expiresAtMs = expiryAt(unit, words.text(1), name.toLowerCase(), room.nowMs);
    putText(room, words.text(0), words.text(2), expiresAtMs);
    return OK;
  });
}

function getWithExpiry(room: Room, words: Words): Reply {
  const key = words.text(0);
  const isForever = words.length === 2 && words.upper(1) === "PERSIST";
  if (words.length > 1 && !isForever && !(words.length === 3 && isExpiryUnit(words.upper(1))))
    throw new CommandError(SYNTAX_ERROR);
  const text = textOf(room, key);
  if (text === undefined || words.length === 1) return text ?? null;
  const expiresAtMs = isForever ? 0 : readExpiryOption(words, 1, "getex", room.nowMs);
  room.expire(key, room.entry(key)!, expiresAtMs);
  return text;
}

function increment(room: Room, key: string, amount: bigint): Reply {
  const sum = checkInteger(integerOf(textOf(room, key) ?? "0") + amount, OVERFLOW);
  putText(room, key, String(sum));
  return plainInteger(sum);
}

function setRange(room: Room, words: Words): Reply {
  const offset = words.integer(1);
  if (offset < 0) throw new CommandError("ERR offset is out of range");
  const text = textOf(room, words.text(0)) ?? "";
  const part = words.text(2);
  if (part === "") return text.length;
  room.expectRoomFor(offset + part.length);
  const written = text.slice(0, offset).padEnd(offset, "\0") + part;
  const whole = appendedText(written, text.slice(offset + part.length), room.meter);
  putText(room, words.text(0), whole);
  return whole.length;
}

function getRange(room: Room, words: Words): Reply {
  const text = textOf(room, words.text(0)) ?? "";
  const range = partOf(words.integer(1), words.integer(2), text.length);
  return isTurned(words) || range === undefined ? "" : text.slice(...range);
}

/** Unlike elsewhere, an end before the first position is the first position ... */
function partOf(start: number, stop: number, length: number): ReturnType<typeof rangeOf> {
  return rangeOf(start, Math.max(stop, -length), length);
}

/**
 * ... but for two positions from the end, the later one first: nothing is between them, however
 * short the string is.
 */
function isTurned(words: Words): boolean {
  return words.length > 2 && words.integer(1) < 0 && words.integer(2) < words.integer(1);
}

function bitAt(text: string, offset: number): number {
  return ((text.charCodeAt(offset >> 3) || 0) >> (7 - (offset & 7))) & 1;
}

function bitOffset(words: Words): number {
  const offset = words.integer(1);
  if (offset < 0 || offset >= BIT_OFFSET_MAX)
    throw new CommandError("ERR bit offset is not an integer or out of range");
  return offset;
}

function setBit(room: Room, words: Words): Reply {
  const offset = bitOffset(words);
  const bit = words.text(2);
  if (bit !== "0" && bit !== "1")
    throw new CommandError("ERR bit is not an integer or out of range");
  const at = Math.floor(offset / 8);
  room.expectRoomFor(at + 1);
  const text = (textOf(room, words.text(0)) ?? "").padEnd(at + 1, "\0");
  const mask = 1 << (7 - (offset & 7));
  const byte = text.charCodeAt(at);
  const changed = bit === "1" ? byte | mask : byte & ~mask;
  putText(
    room,
    words.text(0),
    appendedText(text.slice(0, at) + String.fromCharCode(changed), text.slice(at + 1), room.meter),
  );
  return (byte & mask) === 0 ? 0 : 1;
}

/** The bits between two positions, which are counted in bytes unless the last word is BIT. */
function bitsBetween(text: string, words: Words, at: number): readonly [number, number] {
  const unit = words.upper(at + 2);
  if (words.length > at + 2 && unit !== "BYTE" && unit !== "BIT")
    throw new CommandError(SYNTAX_ERROR);
  const scale = unit === "BIT" ? 1 : 8;
  const start = words.length > at ? words.integer(at) : 0;
  const stop = words.length > at + 1 ? words.integer(at + 1) : -1;
  const range = partOf(start, stop, (text.length * 8) / scale);
  return range === undefined ? [0, 0] : [range[0] * scale, range[1] * scale];
}

function bitCount(room: Room, words: Words): Reply {
  if (words.length === 2) throw new CommandError(SYNTAX_ERROR);
  const text = textOf(room, words.text(0));
  if (text === undefined) return 0;
  const [from, to] = bitsBetween(text, words, 1);
  if (isTurned(words)) return 0;
  let count = 0;
  for (let at = from; at < to;) {
    const isWholeByte = (at & 7) === 0 && at + 8 <= to;
    count += isWholeByte ? BIT_COUNTS[text.charCodeAt(at >> 3)]! : bitAt(text, at);
    at += isWholeByte ? 8 : 1;
  }
  return count;
}

function bitPosition(room: Room, words: Words): Reply {
  const wanted = words.integer(1);
  if (wanted !== 0 && wanted !== 1) throw new CommandError("ERR The bit argument must be 1 or 0.");
  const text = textOf(room, words.text(0));
  if (text === undefined) return wanted === 1 ? -1 : 0;
  const [from, to] = bitsBetween(text, words, 2);
  const full = wanted === 1 ? 0x00 : 0xff;
  for (let at = from; at < to;) {
    const isWithout = (at & 7) === 0 && at + 8 <= to && text.charCodeAt(at >> 3) === full;
    if (!isWithout && bitAt(text, at) === wanted) return at;
    at += isWithout ? 8 : 1;
  }
  // Zeros follow the end of the string, if the client gave no end position.
  return wanted === 0 && words.length < 4 && from < to ? to : -1;
}

/** `BITOP AND | OR | XOR | NOT target source [source ...]` */
function bitOperation(room: Room, words: Words): Reply {
  const operation = words.upper(0);
  const sources = words.from(2).map((key) => textOf(room, key) ?? "");
  if (!["AND", "OR", "XOR", "NOT"].includes(operation)) throw new CommandError(SYNTAX_ERROR);
  if (operation === "NOT" && sources.length !== 1)
    throw new CommandError("ERR BITOP NOT must be called with a single source key.");
  const length = sources.reduce((longest, text) => Math.max(longest, text.length), 0);
  room.meter.scan(length * sources.length);
  const combined = new Uint8Array(length);
  combined.set(bytesOfText(sources[0]!));
  for (const source of sources.slice(1))
    for (let at = 0; at < length; at++) {
      const byte = source.charCodeAt(at) || 0;
      if (operation === "AND") combined[at]! &= byte;
      else if (operation === "OR") combined[at]! |= byte;
      else combined[at]! ^= byte;
    }
  const text = byteText(operation === "NOT" ? combined.map((byte) => ~byte) : combined);
  return room.replace(words.text(1), { kind: "string", text });
}

export const STRING_COMMANDS: readonly Command[] = [
  reads("GET", 1, 1, (room, words) => textOf(room, words.text(0)) ?? null),
  {
    ...reads("MGET", 1, MANY, (room, words) =>
      words.from(0).map((key) => {
        const value = room.entry(key)?.value;
        return value?.kind === "string" ? value.text : null;
      }),
    ),
    keys: allWords,
  },
  writes("SET", 2, MANY, set),
  writes("SETNX", 2, 2, (room, words) => {
    if (room.entry(words.text(0)) !== undefined) return 0;
    putText(room, words.text(0), words.text(1));
    return 1;
  }),
  setWithExpiry("EX", "SETEX"),
  setWithExpiry("PX", "PSETEX"),
  writes("GETSET", 2, 2, (room, words) => {
    const old = textOf(room, words.text(0)) ?? null;
    putText(room, words.text(0), words.text(1), 0);
    return old;
  }),
  writes("GETDEL", 1, 1, (room, words) => {
    const old = textOf(room, words.text(0)) ?? null;
    room.remove(words.text(0));
    return old;
  }),
  writes("GETEX", 1, 3, getWithExpiry),
  reads("STRLEN", 1, 1, (room, words) => textOf(room, words.text(0))?.length ?? 0),
  writes("APPEND", 2, 2, (room, words) => {
    const text = appendedText(textOf(room, words.text(0)) ?? "", words.text(1), room.meter);
    putText(room, words.text(0), text);
    return text.length;
  }),
  reads("GETRANGE", 3, 3, getRange),
  reads("SUBSTR", 3, 3, getRange),
  writes("SETRANGE", 3, 3, setRange),
  writes("INCR", 1, 1, (room, words) => increment(room, words.text(0), 1n)),
  writes("DECR", 1, 1, (room, words) => increment(room, words.text(0), -1n)),
  writes("INCRBY", 2, 2, (room, words) => increment(room, words.text(0), integerOf(words.text(1)))),
  writes("DECRBY", 2, 2, (room, words) =>
    increment(room, words.text(0), -integerOf(words.text(1))),
  ),
  writes("INCRBYFLOAT", 2, 2, (room, words) => {
    const sum = addDecimals(textOf(room, words.text(0)) ?? "0", words.text(1), room.meter);
    putText(room, words.text(0), sum);
    return sum;
  }),
  reads("GETBIT", 2, 2, (room, words) =>
    bitAt(textOf(room, words.text(0)) ?? "", bitOffset(words)),
  ),
  writes("SETBIT", 3, 3, setBit),
  reads("BITCOUNT", 1, 4, bitCount),
  reads("BITPOS", 2, 5, bitPosition),
  { ...writes("BITOP", 3, MANY, bitOperation), keys: (words) => words.from(1) },
];
