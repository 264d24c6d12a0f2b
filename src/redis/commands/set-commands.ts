/** Sets: members without an order. */
import { type Command, MANY, allWords, countedKeys, popCount, reads, writes } from "./command.ts";
import { counts, picked, picks, removes, scans } from "./collections.ts";
import { CommandError, type Reply } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

/** May change `a`. Its work grows with `b` only, so that many small sets do not each copy a large one. */
type Combine = (a: Set<string>, b: Set<string>) => Set<string>;

/** Returns a new set if there is none. A change takes effect with `room.put`. */
function membersOf(room: Room, key: string): Set<string> {
  return room.value(key, "set")?.items ?? new Set();
}

function rowsOf(room: Room, words: Words): readonly [member: string][] {
  return [...membersOf(room, words.text(0))].map((member) => [member]);
}

/** `SINTER key [key ...]` and `SINTERSTORE target key [key ...]` */
function combinations(name: string, combine: Combine): readonly Command[] {
  const of = (room: Room, keys: readonly string[]): Set<string> => {
    const [first, ...others] = keys.map((key) => membersOf(room, key));
    return others.reduce(combine, new Set(first));
  };
  const answer = reads(name, 1, MANY, (room, words) => [...of(room, words.from(0))]);
  const store = writes(`${name}STORE`, 2, MANY, (room, words) =>
    room.replace(words.text(0), { kind: "set", items: of(room, words.from(1)) }),
  );
  return [answer, store].map((command) => ({ ...command, keys: allWords }));
}

function pop(room: Room, words: Words): Reply {
  const members = membersOf(room, words.text(0));
  const taken = picked([...members], popCount(words), room.chance);
  for (const member of taken) members.delete(member);
  if (taken.length > 0) room.put(words.text(0), { kind: "set", items: members });
  return words.length === 1 ? (taken[0] ?? null) : taken;
}

/** `SINTERCARD count key [key ...] [LIMIT n]` */
function countCommon(room: Room, words: Words): Reply {
  const keys = countedKeys(words, 0);
  let limit = 0;
  for (let at = keys.length + 1; at < words.length; at += 2) {
    if (words.upper(at) !== "LIMIT") throw new CommandError(SYNTAX_ERROR);
    limit = words.integer(at + 1);
    if (limit < 0) throw new CommandError("ERR LIMIT can't be negative");
  }
  const { size } = keys.map((key) => membersOf(room, key)).reduce((a, b) => a.intersection(b));
  return limit === 0 ? size : Math.min(limit, size);
}

export const SET_COMMANDS: readonly Command[] = [
  reads("SMEMBERS", 1, 1, (room, words) => [...membersOf(room, words.text(0))]),
  counts("SCARD", "set"),
  reads("SISMEMBER", 2, 2, (room, words) =>
    Number(membersOf(room, words.text(0)).has(words.text(1))),
  ),
  reads("SMISMEMBER", 2, MANY, (room, words) => {
    const members = membersOf(room, words.text(0));
    return words.from(1).map((member) => Number(members.has(member)));
  }),
  picks("SRANDMEMBER", "set"),
  scans("SSCAN", rowsOf),
  { ...reads("SINTERCARD", 2, MANY, countCommon), keys: (words) => countedKeys(words, 0) },
  writes("SADD", 2, MANY, (room, words) => {
    const members = membersOf(room, words.text(0));
    const before = members.size;
    for (const member of words.from(1)) members.add(member);
    if (members.size > before) room.put(words.text(0), { kind: "set", items: members });
    return members.size - before;
  }),
  removes("SREM", "set"),
  writes("SPOP", 1, 2, pop),
  ...combinations("SINTER", (a, b) => a.intersection(b)),
  ...combinations("SUNION", (a, b) => {
    for (const member of b) a.add(member);
    return a;
  }),
  ...combinations("SDIFF", (a, b) => {
    for (const member of b) a.delete(member);
    return a;
  }),
];
