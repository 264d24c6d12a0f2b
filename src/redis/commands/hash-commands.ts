/** Hashes: fields with string values. */
import { attempt } from "../../base/errors.ts";
import { type Command, MANY, reads, writes } from "./command.ts";
import { counts, picks, removes, scans } from "./collections.ts";
import { addDecimals } from "./decimal.ts";
import { CommandError, OK, Pairs, type Reply } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import type { ValueOf } from "../values/typed-value.ts";
import { type Words, checkInteger, integerOf, plainInteger } from "../words.ts";

/** Returns a new hash if there is none. A change takes effect with `room.put`. */
function hashOf(room: Room, words: Words): ValueOf<"hash"> {
  return room.value(words.text(0), "hash") ?? { kind: "hash", items: new Map() };
}

function rowsOf(room: Room, words: Words): readonly [field: string, text: string][] {
  return [...hashOf(room, words).items];
}

function setFields(room: Room, words: Words): number {
  const hash = hashOf(room, words);
  const before = hash.items.size;
  for (const [field, text] of words.pairsFrom(1)) hash.items.set(field, text);
  room.put(words.text(0), hash);
  return hash.items.size - before;
}

function setAllFields(room: Room, words: Words): Reply {
  setFields(room, words);
  return OK;
}

function setField(room: Room, words: Words, hash: ValueOf<"hash">, text: string): void {
  hash.items.set(words.text(1), text);
  room.put(words.text(0), hash);
}

export const HASH_COMMANDS: readonly Command[] = [
  reads("HGET", 2, 2, (room, words) => hashOf(room, words).items.get(words.text(1)) ?? null),
  reads("HMGET", 2, MANY, (room, words) => {
    const { items } = hashOf(room, words);
    return words.from(1).map((field) => items.get(field) ?? null);
  }),
  reads("HGETALL", 1, 1, (room, words) => new Pairs(rowsOf(room, words).flat())),
  reads("HKEYS", 1, 1, (room, words) => [...hashOf(room, words).items.keys()]),
  reads("HVALS", 1, 1, (room, words) => [...hashOf(room, words).items.values()]),
  counts("HLEN", "hash"),
  reads("HEXISTS", 2, 2, (room, words) => Number(hashOf(room, words).items.has(words.text(1)))),
  reads(
    "HSTRLEN",
    2,
    2,
    (room, words) => hashOf(room, words).items.get(words.text(1))?.length ?? 0,
  ),
  picks("HRANDFIELD", "hash", "WITHVALUES"),
  scans("HSCAN", rowsOf),
  { ...writes("HSET", 3, MANY, setFields), pairsFrom: 1 },
  { ...writes("HMSET", 3, MANY, setAllFields), pairsFrom: 1 },
  writes("HSETNX", 3, 3, (room, words) => {
    const hash = hashOf(room, words);
    if (hash.items.has(words.text(1))) return 0;
    setField(room, words, hash, words.text(2));
    return 1;
  }),
  removes("HDEL", "hash"),
  writes("HINCRBY", 3, 3, (room, words) => {
    const hash = hashOf(room, words);
    const text = hash.items.get(words.text(1)) ?? "0";
    const amount = integerOf(words.text(2));
    const sum = checkInteger(
      hashInteger(text) + amount,
      "ERR increment or decrement would overflow",
    );
    setField(room, words, hash, String(sum));
    return plainInteger(sum);
  }),
  writes("HINCRBYFLOAT", 3, 3, (room, words) => {
    const hash = hashOf(room, words);
    const sum = addDecimals(hash.items.get(words.text(1)) ?? "0", words.text(2), room.meter);
    setField(room, words, hash, sum);
    return sum;
  }),
];

function hashInteger(text: string): bigint {
  const value = attempt(CommandError, () => integerOf(text));
  if (value === undefined) throw new CommandError("ERR hash value is not an integer");
  return value;
}
